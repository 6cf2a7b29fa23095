/* Files that clients write, and ghosts.
 *
 * NFSv3 has no open. But a virtual machine that was started elsewhere, while this site was cut off, must not be
 * joined by its ghost once the link is back (trap A9). Where a program keeps a file open, the volume sees to
 * it: the handle is lost when another server takes the file over. So the first write of a client opens the file
 * here, and the handle stays until nobody has written for a while. Version 4 tells when it is closed:
 * without an open that allows writing the handle only reads. The locks of clients that only read go through a
 * second handle, as these lose the file to less than a writer does.
 *
 *   open --another server took the file over--> lost: all who wrote or locked it are refused (STALE), for good,
 *                                                     unless they had closed it (version 4)
 *
 * What a refused client looks up again gets a handle of a new *era*, and is served. Linux keeps what it had
 * open on the old one. Eras are seconds, so any server knows which handle is older.
 *
 * This is remembered here only. What other access servers know of a ghost is in returning.c, and of its locks
 * in locks.c. */
#include "access-server/nfs/shared.h"
#include "access-server/volume/meter.h"

#define WRITTEN_MAX 65536
#define IDLE_FOR (300 * NSEC_SEC)

struct writer {
	struct writer *next;
	uint8_t ip[16];
	uint32_t era; /* not 0: it is refused, unless by a handle of that era or a later one */
	uint32_t era_told; /* the part of it that writers_refuse() asked for */
	uint32_t lock_era, lock_era_told; /* the same for its readers with a lock; never later than `era` */
	nsec_t wrote; /* 0: not since it was refused */
	unsigned holds;    /* its share of written.holds */
	bool without_open; /* it has written by version 3 */
	bool writes;       /* it has used written.handle since it was last `closed` */
	bool closed;       /* it has given up its last lock and open for writing, so it has nothing to lose */
};

struct written {
	UT_hash_handle hh;
	struct written *prev, *next; /* in n->fence.kept, or with an era in n->fence.lost */
	uint64_t ino, handle;        /* handle 0: not open */
	uint64_t read_handle;        /* for the locks of readers */
	bool lost;                   /* at least once, for one of them */
	unsigned holds, write_holds; /* opens and lock owners of version 4; opens that allow writing */
	bool without_open;           /* written by version 3 */
	nsec_t used;
	uint64_t epoch, mtime;       /* after the last write */
	nsec_t shared;               /* when another server was found to have written it meanwhile; 0: never */
	struct writer *writers;
};

static void close_handle(struct nfs *n, uint64_t ino, uint64_t handle)
{
	struct vol_req *req;

	if (!handle)
		return;
	req = background_new(n, VOL_CLOSE, ino);
	req->handle = handle;
	background_submit(n, req);
}

static struct written *find(const struct nfs *n, uint64_t ino)
{
	struct written *w;

	HASH_FIND(hh, n->fence.written, &ino, sizeof(ino), w);
	return w;
}

static struct writer *find_writer(const struct written *w, const struct nfs_client_addr *client)
{
	struct writer *r = w->writers;

	while (r && memcmp(r->ip, client->ip, sizeof(r->ip)) != 0)
		r = r->next;
	return r;
}

static struct written **list_of(struct nfs *n, const struct written *w)
{
	return w->lost ? &n->fence.lost : &n->fence.kept;
}

static void forget(struct nfs *n, struct written *w)
{
	close_handle(n, w->ino, w->handle);
	close_handle(n, w->ino, w->read_handle);
	while (w->writers) {
		struct writer *r = w->writers;

		w->writers = r->next;
		mem_free(r);
	}
	HASH_DEL(n->fence.written, w);
	DL_DELETE(*list_of(n, w), w);
	mem_free(w);
}

static uint32_t new_era(const struct nfs *n, const struct writer *r)
{
	return MAX((uint32_t)(n->env->wall(n->env) / NSEC_SEC), r->era + 1);
}

static void refuse(const struct nfs *n, struct writer *r, uint32_t era, enum loss loss)
{
	r->era = MAX(r->era, era);
	if (loss_at_level(n->env->levels.cluster, loss) == LOSS_OF_ALL)
		r->lock_era = MAX(r->lock_era, era);
	r->wrote = 0;
}

static void note_lost(struct nfs *n, struct written *w)
{
	DL_DELETE(*list_of(n, w), w);
	w->lost = true;
	DL_APPEND(n->fence.lost, w);
}

static bool close_if_lost(struct nfs *n, uint64_t ino, uint64_t *handle)
{
	if (!*handle || !vol_handle_lost(n->v, *handle))
		return false;
	close_handle(n, ino, *handle);
	*handle = 0;
	return true;
}

/* Was it taken over meanwhile? */
static void see_loss(struct nfs *n, struct written *w)
{
	const bool writers = close_if_lost(n, w->ino, &w->handle);
	const bool all = close_if_lost(n, w->ino, &w->read_handle);

	if (!writers && !all)
		return;
	note_lost(n, w);
	for (struct writer *r = w->writers; r; r = r->next)
		if (!r->closed && (all || r->writes))
			refuse(n, r, new_era(n, r), all || !r->writes ? LOSS_OF_ALL : LOSS_OF_WRITERS);
}

/* Who was refused is forgotten last. What a client has open stays: its locks would go with it. */
static void make_room(struct nfs *n, const struct written *but)
{
	struct written *w, *next;

	if (HASH_COUNT(n->fence.written) <= WRITTEN_MAX)
		return;
	DL_FOREACH_SAFE(n->fence.kept, w, next) {
		if (w == but || w->holds > 0)
			continue;
		see_loss(n, w);
		if (!w->lost) {
			forget(n, w);
			return;
		}
	}
	DL_FOREACH_SAFE(n->fence.lost, w, next) {
		if (w != but && w->holds == 0) {
			forget(n, w);
			return;
		}
	}
}

static struct written *used_by(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino)
{
	struct written *w = find(n, ino);
	struct writer *r;

	if (!w) {
		w = mem_new(sizeof(*w));
		w->ino = ino;
		HASH_ADD(hh, n->fence.written, ino, sizeof(ino), w);
	} else {
		DL_DELETE(*list_of(n, w), w);
	}
	DL_APPEND(*list_of(n, w), w);
	w->used = n->env->now(n->env);
	r = find_writer(w, client);
	if (!r) {
		r = mem_new(sizeof(*r));
		memcpy(r->ip, client->ip, sizeof(r->ip));
		r->next = w->writers;
		w->writers = r;
	}
	r->writes &= !r->closed;
	r->closed = false;
	make_room(n, w);
	return w;
}

/* --- for the procedures --- */

bool writers_admit(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era)
{
	struct written *w = find(n, ino);
	const struct writer *r;

	if (!w)
		return true;
	see_loss(n, w);
	r = find_writer(w, client);
	return !r || era >= r->era;
}

void writers_refuse(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era,
                    enum loss loss)
{
	struct written *w = find(n, ino);
	struct writer *r = w ? find_writer(w, client) : NULL;

	if (!r || !era || r->era < era) {
		w = used_by(n, client, ino);
		r = find_writer(w, client);
		note_lost(n, w);
		era = era ? era : new_era(n, r);
		refuse(n, r, era, loss);
		vol_note_fenced(n->v, ino);
	}
	r->era_told = MAX(r->era_told, era);
	if (loss_at_level(n->env->levels.cluster, loss) == LOSS_OF_ALL) {
		r->lock_era = MAX(r->lock_era, era);
		r->lock_era_told = MAX(r->lock_era_told, era);
	}
}

void writers_forgive(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era)
{
	struct written *w = find(n, ino);
	struct writer *r = w ? find_writer(w, client) : NULL;

	if (!r || r->without_open)
		return;
	see_loss(n, w);
	r->era = MIN(r->era, MAX(r->era_told, era));
	r->lock_era = MIN(r->lock_era, MAX(r->lock_era_told, era));
}

uint32_t writers_era_after(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, enum loss loss)
{
	struct written *w = find(n, ino);
	const struct writer *r = NULL;

	if (w) {
		see_loss(n, w);
		r = find_writer(w, client);
	}
	return !r ? 0 : loss == LOSS_OF_ALL ? r->lock_era : r->era;
}

uint32_t writers_era(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino)
{
	return writers_era_after(n, client, ino, LOSS_OF_WRITERS);
}

struct nfs3_fh writers_handle(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino)
{
	inode_lru_touch(n, ino);
	return handle_make(n, ino, writers_era(n, client, ino));
}

void writers_adopt(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint64_t handle)
{
	const bool writes = vol_handle_writes(n->v, handle);
	struct written *w = used_by(n, client, ino);
	uint64_t *kept = writes ? &w->handle : &w->read_handle;

	find_writer(w, client)->writes |= writes;
	if (!*kept) {
		*kept = handle;
		return;
	}
	if (writes)
		vol_handle_set_writes(n->v, w->handle, true);
	close_handle(n, ino, handle);
}

static void on_opened(struct op *op, int rc)
{
	if (rc == 0)
		writers_adopt(op->n, &op->c->from, op->req.ino, op->req.out_handle);
	op->fence.opened(op, rc);
}

static void open_for(struct op *op, uint64_t ino, bool writes, void (*then)(struct op *op, int rc))
{
	struct written *w = used_by(op->n, &op->c->from, ino);
	struct writer *r = find_writer(w, &op->c->from);

	w->without_open |= !op->of;
	r->without_open |= !op->of;
	r->writes |= writes;
	if (w->handle && writes)
		vol_handle_set_writes(op->n->v, w->handle, true);
	if (writes ? w->handle : w->read_handle) {
		then(op, 0);
		return;
	}
	op->fence.opened = then;
	serve_start(op, VOL_OPEN, ino, on_opened);
	op->req.flags = writes ? 0 : VOL_F_READ_ONLY;
	serve_submit(op);
}

void writers_open(struct op *op, uint64_t ino, void (*then)(struct op *op, int rc))
{
	open_for(op, ino, true, then);
}

void writers_open_to_lock(struct op *op, uint64_t ino, void (*then)(struct op *op, int rc))
{
	open_for(op, ino, op->open.writes, then);
}

void writers_closed(struct nfs *n, uint64_t ino)
{
	const struct written *w = find(n, ino);

	if (w && w->handle && w->write_holds == 0 && !w->without_open)
		vol_handle_set_writes(n->v, w->handle, false);
}

/* --- who writes alone --- */

/* Each exclusive lease has the next epoch. If another server had one since the last write, it is not the next
 * one here. */
void writers_wrote(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino)
{
	const nsec_t now = n->env->now(n->env);
	struct written *w = find(n, ino);
	struct writer *r = w ? find_writer(w, client) : NULL;
	struct vol_file_stats file;

	if (!r)
		return;
	r->wrote = now;
	if (!vol_get_held(n->v, ino, &file))
		return;
	if (w->epoch && file.epoch > w->epoch + 1)
		w->shared = now;
	w->epoch = file.epoch;
	w->mtime = file.mtime;
}

static bool others_wrote(const struct written *w, const struct writer *by, nsec_t since)
{
	for (const struct writer *r = w->writers; r; r = r->next)
		if (r != by && r->wrote && r->wrote > since)
			return true;
	return false;
}

bool writers_others_wrote(const struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, nsec_t since)
{
	const struct written *w = find(n, ino);

	return w && others_wrote(w, find_writer(w, client), since);
}

static bool is_shared(const struct nfs *n, const struct written *w, const struct writer *by)
{
	const nsec_t since = n->env->now(n->env) - n->config.shared_for;

	return (w->shared && w->shared > since) || others_wrote(w, by, since);
}

static void add_written(struct nfs *n, struct written *all, const struct nfs_client_addr *client,
                        struct away *a)
{
	struct written *w;

	DL_FOREACH(all, w) {
		const struct writer *r = find_writer(w, client);

		if (r && r->wrote && !r->closed && w->mtime && !is_shared(n, w, r))
			away_add(a, w->ino, w->mtime, new_era(n, r));
	}
}

void writers_alone(struct nfs *n, const struct nfs_client_addr *client, struct away *a)
{
	struct written *w, *next;

	DL_FOREACH_SAFE(n->fence.kept, w, next)
		see_loss(n, w);
	add_written(n, n->fence.lost, client, a);
	add_written(n, n->fence.kept, client, a);
}

void writers_hold(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino)
{
	struct written *w = find(n, ino);
	struct writer *r = w ? find_writer(w, client) : NULL;

	if (w)
		w->holds++;
	if (!r)
		return;
	r->holds++;
	r->closed = false;
}

void writers_unhold(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, bool by_client)
{
	struct written *w = find(n, ino);
	struct writer *r = w ? find_writer(w, client) : NULL;

	if (w && w->holds > 0)
		w->holds--;
	if (!r || r->holds == 0)
		return;
	r->holds--;
	r->closed = by_client && r->holds == 0 && !r->without_open;
}

/* Another open may have been closed since writers_open(). */
void writers_hold_to_write(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, bool on)
{
	struct written *w = find(n, ino);
	struct writer *r = w ? find_writer(w, client) : NULL;

	if (r && on)
		r->writes = true;
	if (w && on && w->handle)
		vol_handle_set_writes(n->v, w->handle, true);
	if (w && on)
		w->write_holds++;
	else if (w && w->write_holds > 0)
		w->write_holds--;
}

uint64_t writers_find(const struct nfs *n, uint64_t ino)
{
	const struct written *w = find(n, ino);

	return w ? w->handle : 0;
}

uint64_t writers_find_to_lock(const struct nfs *n, uint64_t ino, bool by_writer)
{
	const struct written *w = find(n, ino);

	return !w ? 0 : by_writer ? w->handle : w->read_handle;
}

void writers_deleted(struct nfs *n, uint64_t ino)
{
	struct written *w = find(n, ino);

	if (w)
		forget(n, w);
}

/* --- life --- */

/* While this site is cut off nobody can write, and whether a file was taken over is known only later. */
static void keep_all(struct nfs *n, nsec_t now)
{
	struct written *w;

	DL_FOREACH(n->fence.kept, w)
		w->used = now;
	DL_FOREACH(n->fence.lost, w)
		w->used = now;
}

/* Who was refused stays so: a ghost may come late. */
void writers_tick(struct nfs *n, nsec_t now)
{
	struct written *w, *next;

	if (!session_valid(n->session)) {
		keep_all(n, now);
		return;
	}
	DL_FOREACH_SAFE(n->fence.kept, w, next) {
		if (now < w->used + IDLE_FOR)
			break;
		see_loss(n, w);
		if (w->lost)
			continue;
		if (w->holds == 0) {
			forget(n, w);
			continue;
		}
		w->used = now;
		DL_DELETE(n->fence.kept, w);
		DL_APPEND(n->fence.kept, w);
	}
	DL_FOREACH_SAFE(n->fence.lost, w, next) {
		if (now < w->used + IDLE_FOR)
			break;
		see_loss(n, w);
		if (w->holds > 0)
			continue;
		close_handle(n, w->ino, w->handle);
		close_handle(n, w->ino, w->read_handle);
		w->handle = w->read_handle = 0;
	}
}

unsigned writers_count(const struct nfs *n)
{
	return HASH_COUNT(n->fence.written);
}

void writers_free(struct nfs *n)
{
	while (n->fence.written) {
		n->fence.written->handle = n->fence.written->read_handle = 0; /* they ended with the volume */
		forget(n, n->fence.written);
	}
}

bool writers_have_open(struct front *front, uint64_t ino)
{
	const struct written *w = find(container_of(front, struct nfs, serve.front), ino);

	return w && w->holds > 0;
}
