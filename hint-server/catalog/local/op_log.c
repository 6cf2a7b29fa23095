/* Which files have an intent log, and which slots confirm flushes by it.
 *
 * Only the holder lists a log, and it confirms by it only after the answer. So each later grant tells a
 * recovery that it has to meet the home (trap L2). The log goes when its holder says that it is empty, or with
 * a clean release. A takeover keeps it, and strikes only the home. */
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/records/db.h"
#include "common/base/record.h"

#include <sys/stat.h>

RECORD_CODEC(catalog_log, LOG_RECORD)

bool catalog_log(struct catalog *c, uint64_t ino, struct catalog_log *out)
{
	const struct key k = key1('L', ino);
	struct kv_span v;
	struct cursor cur;

	if (!db_get(c, &k, &v))
		return false;
	cur = (struct cursor){v.p, v.len, false};
	take_catalog_log(out, &cur);
	if (cursor_done(&cur) && out->ino == ino)
		return true;
	db_corrupt(c);
	return false;
}

bool catalog_log_next(struct catalog *c, uint64_t group, uint64_t after, struct catalog_log *out)
{
	uint64_t ino;

	return db_next2(c, 'H', group, after, &ino) && catalog_log(c, ino, out);
}

bool catalog_any_log_next(struct catalog *c, uint64_t after, struct catalog_log *out)
{
	uint64_t ino;

	return db_next(c, 'L', after, &ino) && catalog_log(c, ino, out);
}

void log_store(struct catalog *c, struct inode *i, const struct catalog_log *log)
{
	const struct key k = key1('L', i->ino), index = key2('H', log->group, i->ino);
	uint8_t bytes[RECORD_BYTES_MAX];

	db_put(c, &k, bytes, (size_t)(put_catalog_log(log, bytes) - bytes));
	db_mark(c, &index);
	i->flags |= INO_LOG;
}

void log_remove(struct catalog *c, struct inode *i)
{
	struct key k = key1('L', i->ino);
	struct catalog_group g;
	struct catalog_log log;

	if (!(i->flags & INO_LOG) || !catalog_log(c, i->ino, &log))
		return;
	db_del(c, &k);
	k = key2('H', log.group, i->ino);
	db_del(c, &k);
	i->flags &= (uint16_t)~INO_LOG;
	if (catalog_group(c, log.group, &g) && (!g.lag_ms || g.bound_ms != g.lag_ms))
		group_store(c, &g);
}

/* --- answers --- */

static void tell(struct catalog *c, const struct inode *i, struct msg_r_durability *r)
{
	struct catalog_log log = {0};
	struct catalog_group g;

	(void)group_to_tell(c, i, &g);
	r->settings = c->settings;
	r->group = g.ino;
	r->lag_ms = g.lag_ms;
	r->log = i->flags & INO_LOG && catalog_log(c, i->ino, &log);
	r->home = log.home;
}

void log_tell(struct catalog *c, const struct inode *i, struct msg_r_lease *r)
{
	struct msg_r_durability told;

	tell(c, i, &told);
#define X(kind, name, ...) r->name = told.name;
	DURABILITY_FIELDS(X)
#undef X
}

enum status q_durability(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct inode i;

	reply->m.r_durability.settings = c->settings;
	if (!inode_load(c, q->q_durability.ino, &i))
		return STATUS_STALE;
	tell(c, &i, &reply->m.r_durability);
	return STATUS_OK;
}

/* --- the holder's changes --- */

static bool count_log(void *ctx, struct kv_span key UNUSED, struct kv_span value UNUSED)
{
	unsigned *n = ctx;

	return ++*n < GROUP_LOGS_MAX;
}

static enum status list(struct catalog *c, struct inode *i, unsigned home)
{
	const uint16_t *sites = INODE_SLOTS(map_cached(c, i->map), i);
	struct catalog_group g;
	unsigned logs = 0;
	struct key first;
	uint16_t site;

	if (home > SLOTS_ALL || i->flags & INO_LOG)
		return STATUS_INVALID;
	site = sites[__builtin_ctz(home)];
	if (!site || home != slots_in_site(sites, site))
		return STATUS_INVALID;
	if (!group_find(c, i, &g) || !g.lag_ms)
		return STATUS_NOT_FOUND;
	first = key1('H', g.ino);
	db_walk(c, &first, first.len, count_log, &logs);
	if (logs >= GROUP_LOGS_MAX)
		return STATUS_NO_SPACE;
	log_store(c, i, &(struct catalog_log){i->ino, g.ino, i->epoch, site, (uint8_t)home});
	return STATUS_OK;
}

enum status op_log(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_log *op = &m->op_log;
	enum status status = STATUS_OK;
	struct inode i;

	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	if (!inode_is(&i, S_IFREG) || i.holder != op->session || i.epoch != op->epoch)
		return STATUS_LOST;
	if (op->home)
		status = list(c, &i, op->home);
	else
		log_remove(c, &i);
	if (status == STATUS_OK)
		inode_store(c, &i);
	tell(c, &i, &reply->m.r_durability);
	return status;
}

/* --- takeovers --- */

/* The consent is for the log of one epoch, and for no later one (trap L8). Its writer must not be able to
 * confirm any more, nor to return (trap L6). */
static bool take_over(struct catalog *c, struct catalog_group *g, uint64_t ino, uint64_t epoch)
{
	struct catalog_log log;
	struct inode i;

	if (!inode_load(c, ino, &i) || !catalog_log(c, ino, &log) || log.group != g->ino || !log.home ||
	    log.epoch != epoch || (i.holder && i.epoch == log.epoch))
		return false;
	g->taken_site = log.site;
	log.home = 0;
	log_store(c, &i, &log);
	i.lost_by = 0;
	i.generation++;
	inode_store(c, &i);
	return true;
}

enum status op_takeover(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_takeover *op = &m->op_takeover;
	struct catalog_group g = {.ino = op->group};
	const bool exists = catalog_group(c, op->group, &g);
	uint64_t first[3] = {0};
	uint32_t files = 0;

	if (op->files.len % TAKEOVER_FILE_BYTES != 0 || op->files.len > GROUP_LOGS_MAX * TAKEOVER_FILE_BYTES)
		return STATUS_INVALID;
	for (uint32_t at = 0; at < op->files.len; at += TAKEOVER_FILE_BYTES) {
		const uint64_t ino = get_u64le(op->files.p + at);

		if (take_over(c, &g, ino, get_u64le(op->files.p + at + 8)) && files++ < ARRAY_LEN(first))
			first[files - 1] = ino;
	}
	if (!files)
		return STATUS_NOT_FOUND;
	if (!exists) { /* its files were moved out, and it was removed: the first of them keeps the record */
		const uint16_t site = g.taken_site;

		g.ino = first[0];
		(void)catalog_group(c, g.ino, &g);
		g.taken_site = site;
	}
	g.taken_index = c->index;
	g.taken_wall = op->wall;
	g.taken_files = files;
	g.taken_ino0 = first[0];
	g.taken_ino1 = first[1];
	g.taken_ino2 = first[2];
	g.taken_bound_ms = exists ? g.bound_ms : GROUP_LAG_MS_MAX;
	g.taken_timed = op->timed;
	group_store(c, &g);
	return STATUS_OK;
}
