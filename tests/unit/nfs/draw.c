#include "tests/unit/nfs/draw.h"

#include "access-server/nfs/wire/rpc.h"
#include "tests/support/chance.h"

#define BYTES 4096
#define DATA3_BYTES 1500
#define DRAW(kind, name) draw_##kind(r, &f->name);

static uint8_t some[BYTES], list[BYTES], sec[64];
static size_t some_bytes; /* that data and names are taken from */

static void draw_some(struct random *r, size_t bytes)
{
	some_bytes = bytes;
	for (size_t i = 0; i < bytes; i++)
		some[i] = (uint8_t)random_u64(r);
}

static void draw_u32(struct random *r, uint32_t *v)
{
	*v = (uint32_t)(random_u64(r) >> random_below(r, 64));
}

static void draw_u64(struct random *r, uint64_t *v)
{
	*v = random_u64(r) >> random_below(r, 64);
}

static void draw_flag(struct random *r, bool *v)
{
	*v = random_chance(r, 500);
}

static void draw_stable(struct random *r, enum nfs3_stable *v)
{
	*v = random_below(r, 3);
}

static void draw_data(struct random *r, struct span *s)
{
	size_t from = random_below(r, some_bytes);

	*s = (struct span){some + from, (uint32_t)random_below(r, some_bytes - from + 1)};
}

static void draw_name(struct random *r, struct span *s)
{
	draw_data(r, s);
	s->len %= 300;
}

/* --- version 3 --- */

static void draw_fh(struct random *r, struct nfs3_fh *fh)
{
	*fh = (struct nfs3_fh){.len = (uint32_t)random_below(r, NFS3_FH_BYTES_MAX + 1)};
	for (uint32_t i = 0; i < fh->len; i++)
		fh->data[i] = (uint8_t)random_u64(r);
}

static void draw_time(struct random *r, struct nfs3_time *t)
{
	draw_u32(r, &t->sec);
	draw_u32(r, &t->nsec);
}

static void draw_attr(struct random *r, struct nfs3_attr *a)
{
	*a = (struct nfs3_attr){.type = 1 + (uint32_t)random_below(r, 7), .nlink = 1, .uid = 2, .gid = 3,
	                        .rdev_major = 4, .rdev_minor = 5, .fsid = 6};
	draw_u32(r, &a->mode);
	draw_u64(r, &a->size);
	draw_u64(r, &a->used);
	draw_u64(r, &a->fileid);
	draw_time(r, &a->atime);
	draw_time(r, &a->mtime);
	draw_time(r, &a->ctime);
}

static void draw_post_attr(struct random *r, struct nfs3_post_attr *a)
{
	*a = (struct nfs3_post_attr){0};
	draw_flag(r, &a->known);
	if (a->known)
		draw_attr(r, &a->attr);
}

static void draw_post_fh(struct random *r, struct nfs3_post_fh *f)
{
	*f = (struct nfs3_post_fh){0};
	draw_flag(r, &f->known);
	if (f->known)
		draw_fh(r, &f->fh);
}

static void draw_wcc(struct random *r, struct nfs3_wcc *w)
{
	*w = (struct nfs3_wcc){0};
	draw_flag(r, &w->before_known);
	if (w->before_known) {
		draw_u64(r, &w->size);
		draw_time(r, &w->mtime);
		draw_time(r, &w->ctime);
	}
	draw_post_attr(r, &w->after);
}

static void draw_sattr(struct random *r, struct nfs3_sattr *a)
{
	*a = (struct nfs3_sattr){.set_mode = random_chance(r, 500), .set_uid = random_chance(r, 500),
	                         .set_gid = random_chance(r, 500), .set_size = random_chance(r, 500)};
	a->mode = a->set_mode ? 0644 : 0;
	a->uid = a->set_uid ? 36 : 0;
	a->gid = a->set_gid ? 37 : 0;
	if (a->set_size)
		draw_u64(r, &a->size);
	a->set_atime = random_below(r, 3);
	a->set_mtime = random_below(r, 3);
	if (a->set_atime == NFS3_TIME_CLIENT)
		draw_time(r, &a->atime);
	if (a->set_mtime == NFS3_TIME_CLIENT)
		draw_time(r, &a->mtime);
}

static void draw_guard(struct random *r, struct nfs3_guard *g)
{
	*g = (struct nfs3_guard){0};
	draw_flag(r, &g->check);
	if (g->check)
		draw_time(r, &g->ctime);
}

static void draw_how(struct random *r, struct nfs3_how *h)
{
	*h = (struct nfs3_how){.mode = random_below(r, 3)};
	if (h->mode == NFS3_EXCLUSIVE)
		draw_u64(r, &h->verifier);
	else
		draw_sattr(r, &h->attr);
}

static void draw_node(struct random *r, struct nfs3_node *n)
{
	*n = (struct nfs3_node){.type = 1 + (uint32_t)random_below(r, 7)};
	if (n->type == NFS3_BLK || n->type == NFS3_CHR || n->type == NFS3_SOCK || n->type == NFS3_FIFO)
		draw_sattr(r, &n->attr);
	if (n->type == NFS3_BLK || n->type == NFS3_CHR) {
		draw_u32(r, &n->major);
		draw_u32(r, &n->minor);
	}
}

static void draw_entries(struct random *r, struct span *s, bool plus)
{
	struct xdr_out x = xdr_out(list, random_below(r, sizeof(list)));
	struct nfs3_entry e = {0};

	do {
		draw_u64(r, &e.fileid);
		draw_name(r, &e.name);
		draw_u64(r, &e.cookie);
		if (plus) {
			draw_post_attr(r, &e.attr);
			draw_post_fh(r, &e.fh);
		}
	} while (nfs3_put_entry(&x, &e, plus));
	*s = (struct span){list, (uint32_t)x.len};
}

static void draw_list(struct random *r, struct span *s)
{
	draw_entries(r, s, false);
}

static void draw_list_plus(struct random *r, struct span *s)
{
	draw_entries(r, s, true);
}

void draw_args(struct random *r, enum nfs3_proc proc, union nfs3_args *a)
{
	draw_some(r, DATA3_BYTES);
	memset(a, 0, sizeof(*a));
	switch (proc) {
#define P(name, number, args, ok, no) \
	case NFS3_PROC_##name: { \
		__typeof__(a->name) *f = &a->name; \
		args(DRAW) \
		break; \
	}
		NFS3_PROCS(P)
#undef P
	case NFS3_PROC_null:
	case NFS3_PROC_MAX:
		break;
	}
}

void draw_res(struct random *r, enum nfs3_proc proc, struct nfs3_res *res)
{
	draw_some(r, DATA3_BYTES);
	memset(res, 0, sizeof(*res));
	res->status = proc == NFS3_PROC_null || random_chance(r, 700) ? NFS3_OK : NFS3_JUKEBOX;
	switch (proc) {
#define P(name, number, args, ok, no) \
	case NFS3_PROC_##name: { \
		__typeof__(res->name) *f = &res->name; \
		if (res->status == NFS3_OK) { \
			ok(DRAW) \
		} else { \
			no(DRAW) \
		} \
		(void)f; \
		break; \
	}
		NFS3_PROCS(P)
#undef P
	case NFS3_PROC_null:
	case NFS3_PROC_MAX:
		break;
	}
}

/* --- version 4 --- */

static void draw_stateids(struct random *r, struct span *s)
{
	*s = (struct span){some, 16 * (uint32_t)random_below(r, 20)};
}

static void draw_words(struct random *r, struct span *s)
{
	*s = (struct span){some, 4 * (uint32_t)random_below(r, 20)};
}

/* A client that takes calls back with AUTH_SYS, and with none. */
static void draw_sec(struct random *r, struct span *s)
{
	struct xdr_out x = xdr_out(sec, sizeof(sec));

	xdr_put_u32(&x, 2);
	xdr_put_u32(&x, RPC_AUTH_SYS);
	xdr_put_u32(&x, (uint32_t)random_u64(r));
	xdr_put_text(&x, "guest");
	xdr_put_u64(&x, 0);
	xdr_put_u32(&x, 1);
	xdr_put_u32(&x, 7);
	xdr_put_u32(&x, RPC_AUTH_NONE);
	*s = (struct span){sec, (uint32_t)x.len};
}

static void draw_bitmap(struct random *r, struct nfs4_bitmap *b)
{
	*b = (struct nfs4_bitmap){0};
	for (unsigned i = 0; i < random_below(r, 4); i++)
		b->word[i] = (uint32_t)random_u64(r);
}

static void draw_fattr(struct random *r, struct nfs4_fattr *f)
{
	draw_bitmap(r, &f->mask);
	draw_name(r, &f->values);
}

static void draw_fh4(struct random *r, struct nfs4_fh *fh)
{
	*fh = (struct nfs4_fh){.len = (uint32_t)random_below(r, NFS4_FH_BYTES_MAX + 1)};
	memcpy(fh->data, some, fh->len);
}

static void draw_stateid(struct random *r, struct nfs4_stateid *s)
{
	draw_u32(r, &s->seqid);
	memcpy(s->other, some + random_below(r, 100), sizeof(s->other));
}

static void draw_session(struct random *r, struct nfs4_session_id *s)
{
	memcpy(s->data, some + random_below(r, 100), sizeof(s->data));
}

static void draw_change(struct random *r, struct nfs4_change *c)
{
	draw_flag(r, &c->atomic);
	draw_u64(r, &c->before);
	draw_u64(r, &c->after);
}

static void draw_owner(struct random *r, struct nfs4_owner *o)
{
	draw_u64(r, &o->client);
	draw_name(r, &o->owner);
}

static void draw_how4(struct random *r, struct nfs4_how *h)
{
	*h = (struct nfs4_how){.mode = random_below(r, 5)};
	if (h->mode >= NFS4_CREATE_EXCLUSIVE)
		draw_u64(r, &h->verifier);
	if (h->mode != NFS4_CREATE_NO && h->mode != NFS4_CREATE_EXCLUSIVE)
		draw_fattr(r, &h->attr);
}

static void draw_claim(struct random *r, struct nfs4_claim *c)
{
	*c = (struct nfs4_claim){.type = random_below(r, 7)};
	draw_stateid(r, &c->stateid);
	draw_name(r, &c->name);
}

static void draw_no_delegation(struct random *r, uint32_t *none)
{
	(void)r;
	*none = 0;
}

static void draw_node4(struct random *r, struct nfs4_node *n)
{
	*n = (struct nfs4_node){.type = 1 + (uint32_t)random_below(r, 7), .major = 3, .minor = 4};
	draw_name(r, &n->target);
}

static void draw_locker(struct random *r, struct nfs4_locker *l)
{
	*l = (struct nfs4_locker){.open_seqid = 3, .lock_seqid = 4};
	draw_flag(r, &l->first);
	draw_stateid(r, &l->stateid);
	draw_owner(r, &l->owner);
}

static void draw_denied(struct random *r, struct nfs4_denied *d)
{
	draw_u64(r, &d->offset);
	draw_u64(r, &d->length);
	draw_u32(r, &d->type);
	draw_owner(r, &d->owner);
}

static void draw_channel(struct random *r, struct nfs4_channel *c)
{
	*c = (struct nfs4_channel){0, 1 << 20, 1 << 20, 8192, 8, 64, false, 0};
	draw_flag(r, &c->rdma);
	draw_u32(r, &c->rdma_ird);
}

static void draw_program(struct random *r, struct nfs4_program *p)
{
	*p = (struct nfs4_program){.sec = 5, .nsec = 6};
	draw_flag(r, &p->known);
	draw_name(r, &p->domain);
	draw_name(r, &p->name);
}

static void draw_protect(struct random *r, enum nfs4_protect *p)
{
	*p = random_below(r, 3);
}

static void draw_flavors(struct random *r, struct nfs4_flavors *f)
{
	f->n = (uint32_t)random_below(r, NFS4_FLAVORS_MAX + 1);
	for (uint32_t i = 0; i < f->n; i++)
		draw_u32(r, &f->flavor[i]);
}

static void draw_list4(struct random *r, struct span *s)
{
	struct xdr_out x = xdr_out(list, random_below(r, sizeof(list)));
	struct nfs4_entry e;

	do {
		draw_u64(r, &e.cookie);
		draw_name(r, &e.name);
		draw_fattr(r, &e.attr);
	} while (nfs4_put_entry(&x, &e));
	*s = (struct span){list, (uint32_t)x.len};
}

/* --- what only attributes have --- */

static void draw_fsid(struct random *r, struct nfs4_pair *p)
{
	draw_u64(r, &p->major);
	draw_u64(r, &p->minor);
}

static void draw_device(struct random *r, struct nfs4_pair *p)
{
	p->major = random_below(r, 1u << 12);
	p->minor = random_below(r, 1u << 20);
}

static void draw_time4(struct random *r, struct nfs4_time *t)
{
	t->sec = (int64_t)random_u64(r);
	draw_u32(r, &t->nsec);
}

static void draw_set_time(struct random *r, struct nfs4_set_time *t)
{
	draw_flag(r, &t->client);
	draw_time4(r, &t->time);
}

static void draw_layouts(struct random *r, uint8_t *none)
{
	(void)r;
	*none = 0;
}

static void draw_mode_umask(struct random *r, struct nfs4_mode_umask *m)
{
	draw_u32(r, &m->mode);
	draw_u32(r, &m->umask);
}

void draw4_args(struct random *r, enum nfs4_op op, union nfs4_args *a)
{
	draw_some(r, BYTES);
	memset(a, 0, sizeof(*a));
	switch (op) {
#define P(name, number, args, ok, no) \
	case NFS4_OP_##name: { \
		__typeof__(a->name) *f = &a->name; \
		(void)f; \
		args(DRAW) \
		break; \
	}
		NFS4_OPS(P)
#undef P
	case NFS4_OP_ILLEGAL:
		break;
	}
}

void draw4_res(struct random *r, enum nfs4_op op, struct nfs4_res *res)
{
	static const enum nfs4_status statuses[] = {NFS4_OK, NFS4_OK, NFS4_DELAY, NFS4_DENIED};

	draw_some(r, BYTES);
	memset(res, 0, sizeof(*res));
	res->status = statuses[random_below(r, ARRAY_LEN(statuses))];
	switch (op) {
#define P(name, number, args, ok, no) \
	case NFS4_OP_##name: { \
		__typeof__(res->name) *f = &res->name; \
		(void)f; \
		ok(DRAW) \
		no(DRAW) \
		break; \
	}
		NFS4_OPS(P)
#undef P
	case NFS4_OP_ILLEGAL:
		break;
	}
}

void draw4_attrs(struct random *r, struct nfs4_attrs *a)
{
	draw_some(r, BYTES);
	memset(a, 0, sizeof(*a));
#define A(name, number, kind) \
	if (random_chance(r, 500)) { \
		nfs4_add(&a->mask, number); \
		draw_##kind(r, &a->name); \
	}
	NFS4_ATTRS(A)
#undef A
}
