/* Operations on names, and the client that does nothing else. */

#include "tests/sim/clients/client.h"

#include <sys/stat.h>

#include "common/base/mem.h"

#define SHORT(c) {(const uint8_t *)(c), 1}
#define TEN(c) c c c c c c c c c c
#define LONG(c) {(const uint8_t *)TEN(TEN(c)), 100}

static const struct span short_names[CLIENT_NAMES_N] = {
	SHORT("a"), SHORT("b"), SHORT("c"), SHORT("d"), SHORT("e"), SHORT("f"), SHORT("g"), SHORT("h")};
static const struct span long_names[CLIENT_NAMES_N] = {
	LONG("a"), LONG("b"), LONG("c"), LONG("d"), LONG("e"), LONG("f"), LONG("g"), LONG("h")};

const struct span *client_names(const struct cluster *c)
{
	return c->shape.long_names ? long_names : short_names;
}

static uint64_t *unknown_since(struct client *cl)
{
	return &cl->c->unknown_since[cl->n->index];
}

void client_standing(struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		const struct node *n = &c->node[i];
		bool up = n->kind == SERVER_ACCESS && n->alive && n->session;
		bool loose = !up || check_fence_over(c, n);
		session_id_t id = up ? session_id(n->session) : 0;

		if (n->kind != SERVER_ACCESS)
			continue;
		if (!c->standing[i].loose) {
			if (!loose && id == c->standing[i].id && n->life == c->standing[i].life)
				continue;
			history_name_event(&c->hist, NAME_LOOSE, i);
		}
		if (!loose)
			history_name_event(&c->hist, NAME_FIRM, i);
		c->standing[i].id = id;
		c->standing[i].life = n->life;
		c->standing[i].loose = loose;
	}
}

static bool outcome_known(const struct client *cl, struct name_op *op)
{
	if (cl->rc == 0) {
		op->outcome = NAME_OK;
		if (op->type == NAME_CREATE || op->type == NAME_LOOKUP || op->type == NAME_RENAME)
			op->ino = cl->req.attr.ino;
		return true;
	}
	op->outcome = cl->rc == -EEXIST ? NAME_EXISTS : NAME_ABSENT;
	return cl->rc == -ENOENT || cl->rc == -EEXIST;
}

static void name_closed(struct client *cl)
{
	cl->rc = 0;
	cl->next(cl);
}

static void name_done(struct client *cl);

static void begin(struct client *cl, const struct name_op *op)
{
	client_standing(cl->c);
	cl->naming = true;
	cl->name_begun = cl->c->hist.name_events;
	cl->op = history_name_begin(&cl->c->hist, op);
}

static void written_new(struct client *cl);

/* Sometimes the file is synced: then it is there for good, and all that its mount made before. */
static void sync_new(struct client *cl)
{
	struct vol_req sync = {.op = VOL_FSYNC, .ino = cl->req.ino, .handle = cl->req.handle};
	struct name_op op = {.type = NAME_SYNC, .mount = cl->n->index, .life = cl->n->life, .ino = cl->req.ino};

	if (cl->rc < 0 || cl->kind == CLIENT_SCRIPT || random_below(&cl->c->w.stream[STREAM_CLIENT], 3)) {
		written_new(cl);
		return;
	}
	cl->req = sync;
	begin(cl, &op);
	client_submit(cl, name_done);
}

/* Files of names have a page with something in it, so that their deletion frees something. Nobody reads
 * it, and it may well fail. */
static void written_new(struct client *cl)
{
	struct vol_req close = {.op = VOL_CLOSE, .ino = cl->req.ino, .handle = cl->req.handle};

	cl->req = close;
	client_submit(cl, name_closed);
}

static void write_new(struct client *cl)
{
	struct vol_req write = {.op = VOL_WRITE, .ino = cl->req.attr.ino, .handle = cl->req.out_handle,
	                        .len = PAGE_BYTES};

	cl->data = iobuf_new_reserve(PAGE_BYTES);
	memset(cl->data->data, 'n', PAGE_BYTES);
	write.data = (struct slice){cl->data, 0, PAGE_BYTES};
	cl->req = write;
	client_submit(cl, sync_new);
}

static void name_done(struct client *cl)
{
	struct history *h = &cl->c->hist;
	struct name_op *op = &h->name_op[cl->op];

	client_standing(cl->c);
	cl->naming = false;
	if (!outcome_known(cl, op)) {
		op->outcome = NAME_OK; /* if it happened at all */
		history_name_event(h, NAME_UNKNOWN, cl->op);
		*unknown_since(cl) = h->name_events;
		client_failed(cl, "operation on a name");
		if (op->type == NAME_SYNC && cl->req.handle)
			written_new(cl);
		else
			cl->next(cl);
		return;
	}
	cl->errors = 0;
	history_name_event(h, NAME_RETURN, cl->op);
	if (*unknown_since(cl) && cl->name_begun >= *unknown_since(cl)) {
		history_name_event(h, NAME_RETIRE, op->mount);
		*unknown_since(cl) = 0;
	}
	if (op->type == NAME_CREATE && cl->rc == 0 && cl->req.out_handle)
		write_new(cl);
	else if (op->type == NAME_SYNC && cl->req.handle)
		written_new(cl);
	else
		cl->next(cl);
}

/* A file that got no name is closed, and has to go. */
static void nameless_closed(struct client *cl)
{
	cl->rc = cl->link_rc;
	name_done(cl);
}

static void linked(struct client *cl)
{
	struct vol_req close = {.op = VOL_CLOSE, .ino = cl->req.new_ino, .handle = cl->nameless};

	cl->req.out_handle = cl->nameless;
	if (cl->rc == 0) {
		name_done(cl);
		return;
	}
	cl->link_rc = cl->rc;
	cl->req = close;
	client_submit(cl, nameless_closed);
}

static void made_nameless(struct client *cl)
{
	struct vol_req link = {.op = VOL_LINK, .ino = cl->c->dir, .new_ino = cl->req.attr.ino};

	if (cl->rc < 0) {
		name_done(cl);
		return;
	}
	cl->nameless = cl->req.out_handle;
	link.name = client_names(cl->c)[cl->linking];
	cl->req = link;
	client_submit(cl, linked);
}

void client_name(struct client *cl, enum name_op_type type, unsigned name, unsigned to,
                 void (*after)(struct client *cl))
{
	static const enum vol_op ops[] = {VOL_CREATE, VOL_UNLINK, VOL_RENAME, VOL_LOOKUP, VOL_FSYNC};
	const struct span *names = client_names(cl->c);
	const bool dirs = cl->c->shape.name_dirs;
	struct name_op op = {.type = type, .mount = cl->n->index, .life = cl->n->life,
	                     .name = (uint8_t)name, .to = (uint8_t)to};
	struct vol_req *req = &cl->req;

	CHECK(name < CLIENT_NAMES_N && to < CLIENT_NAMES_N);
	memset(req, 0, sizeof(*req));
	req->op = type == NAME_UNLINK && dirs ? VOL_RMDIR : ops[type];
	req->ino = cl->c->dir;
	req->name = names[name];
	req->new_ino = cl->c->dir;
	req->new_name = names[to];
	req->mode = dirs ? S_IFDIR | 0755 : S_IFREG | 0644;
	req->flags = type == NAME_CREATE ? VOL_F_EXCL : 0;
	cl->next = after;
	cl->linking = name;
	begin(cl, &op);
	world_trace(&cl->c->w, "client %u: name op %d %c %c", cl->id, (int)type, names[name].p[0],
	            type == NAME_RENAME ? names[to].p[0] : ' ');
	if (type != NAME_CREATE || !cl->c->shape.nameless || dirs) {
		client_submit(cl, name_done);
		return;
	}
	req->name.len = 0;
	client_submit(cl, made_nameless);
}

/* Often the next one follows at once, as when a program fills a directory. */
static void stepped(struct client *cl)
{
	if (!cl->errors && (cl->c->shape.names_turn || random_below(&cl->c->w.stream[STREAM_CLIENT], 3)))
		client_wake(cl, world_between(&cl->c->w, STREAM_CLIENT, 100 * 1000, 5 * NSEC_MSEC));
	else
		client_rest(cl);
}

/* Kernels look before they make a file: mostly that is what it was for. */
static void looked(struct client *cl)
{
	const struct name_op *op = &cl->c->hist.name_op[cl->op];

	if (op->outcome == NAME_ABSENT && random_below(&cl->c->w.stream[STREAM_CLIENT], 5))
		client_name(cl, NAME_CREATE, op->name, 0, stepped);
	else
		stepped(cl);
}

static void stated(struct client *cl)
{
	if (cl->rc < 0)
		client_failed(cl, "stat of the directory");
	stepped(cl);
}

/* As kernels do, which want to know whether they may. */
static void stat_dir(struct client *cl)
{
	memset(&cl->req, 0, sizeof(cl->req));
	cl->req.op = VOL_GETATTR;
	cl->req.ino = cl->c->dir;
	client_submit(cl, stated);
}

/* Mounts take turns with the directory, so that each has it for itself for a while; others look in rarely. */
static bool has_turn(struct client *cl)
{
	const struct shape *s = &cl->c->shape;

	return !s->names_turn || (uint64_t)(cl->c->w.now / s->names_turn) % s->sites + 1 == cl->n->site ||
	       random_below(&cl->c->w.stream[STREAM_CLIENT], 40) == 0;
}

void client_step_names(struct client *cl)
{
	struct random *r = &cl->c->w.stream[STREAM_CLIENT];
	uint64_t dice = random_below(r, 100);
	unsigned n = cl->c->shape.names_turn ? CLIENT_NAMES_N : CLIENT_NAMES_N / 2;
	unsigned name = (unsigned)random_below(r, n);
	unsigned to = (name + 1 + (unsigned)random_below(r, n - 1)) % n;

	if (!has_turn(cl)) {
		client_rest(cl);
		return;
	}
	if (random_below(r, 8) == 0) {
		stat_dir(cl);
		return;
	}
	client_name(cl, dice < 20 ? NAME_CREATE : dice < 32 ? NAME_UNLINK : dice < 40 ? NAME_RENAME
	            : dice < 46 ? NAME_SYNC : NAME_LOOKUP, name, to, dice < 46 ? stepped : looked);
}
