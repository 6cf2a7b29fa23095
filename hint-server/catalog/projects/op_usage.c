/* What a project uses, and its quotas (trap J3).
 *
 *   X number           u64 pages, u64 files, then u64 for each site up to the last that has files
 *   Y number session   u64 pages that are lent
 *   Y 0 ino            its holder has died, so it may store more than its inode says
 *
 * The usage is the sum over the project's inodes. A holder's files may grow beyond what the inodes say only by
 * its loan, and op_usage reports that growth and renews the loan in one entry. Usage and loans together stay
 * within the quota, and a new leader needs to learn nothing. A dead holder may have used its loan, so that
 * stays lent until its files are recovered or reclaimed, and reported.
 *
 * Ids that a session was given for new files are its loan of files. */
#include "hint-server/catalog/loans.h"

#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/projects/usage.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/snapshots/snapshots.h"

#include <sys/stat.h>

#define MIB_PAGES ((uint64_t)256)
#define LOAN_SMALL (32 * MIB_PAGES) /* the most for one session: this, or a part of the quota, ... */
#define LOAN_OF_QUOTA 200
#define LOAN_LARGE (256 * MIB_PAGES) /* ... up to this */
#define LOAN_OF_ROOM 8
#define IDS_OF_ROOM 64
#define IDS_LEAST 8

/* --- usage --- */

void catalog_usage(struct catalog *c, project_t number, struct project_usage *out)
{
	const struct key k = key1('X', number);
	struct kv_span v;

	*out = (struct project_usage){0};
	if (!db_get(c, &k, &v))
		return;
	struct cursor cur = {v.p, v.len, false};

	out->pages = cursor_u64(&cur);
	out->files = cursor_u64(&cur);
	for (unsigned i = 0; i < SITES_MAX && cur.left > 0; i++)
		out->in_site[i] = cursor_u64(&cur);
	if (!cursor_done(&cur))
		db_corrupt(c);
}

static void usage_store(struct catalog *c, project_t number, const struct project_usage *u)
{
	const struct key k = key1('X', number);
	uint8_t bytes[sizeof(*u)];
	size_t len = 16;

	put_u64le(bytes, u->pages);
	put_u64le(bytes + 8, u->files);
	for (size_t i = 0; i < SITES_MAX; i++) {
		put_u64le(bytes + 16 + 8 * i, u->in_site[i]);
		len = u->in_site[i] ? 24 + 8 * i : len;
	}
	if (u->files > 0)
		db_put(c, &k, bytes, len);
	else
		db_del(c, &k);
}

void usage_add(struct project_usage *u, const struct inode *i, int sign)
{
	const uint64_t one = (uint64_t)(int64_t)sign;

	if (file_is_project(i->ino))
		return;
	u->files += one;
	u->pages += one * (i->pages + i->retained);
	for (unsigned k = 0; k < REPLICAS && inode_is(i, S_IFREG); k++)
		if (slots_first_in_site(INODE_SITES(i), k) && INODE_SITES(i)[k] - 1u < SITES_MAX)
			u->in_site[INODE_SITES(i)[k] - 1] += one;
}

static void set_uncounted(struct catalog *c, uint64_t ino, bool uncounted)
{
	const struct key k = key2('Y', 0, ino);

	if (uncounted)
		db_mark(c, &k);
	else
		db_del(c, &k);
}

void usage_follow(struct catalog *c, uint64_t ino, const struct inode *next)
{
	struct project_usage u;
	struct inode before;
	const bool existed = inode_load(c, ino, &before);
	const unsigned was = existed ? before.flags & (INO_UNCLEAN | INO_RECOVER) : 0;
	const unsigned is = next ? next->flags & (INO_UNCLEAN | INO_RECOVER) : 0;
	const bool held = next && next->holder;

	/* `before` may show the end of a session that is not stored yet. A holder that reclaims the file may
	 * have used its old loan, too. */
	if (is & INO_UNCLEAN || is != was || (existed && before.holder && !held))
		set_uncounted(c, ino, is || (was & INO_UNCLEAN && held));
	if (existed && next && before.pages + before.retained == next->pages + next->retained &&
	    before.site0 == next->site0 && before.site1 == next->site1 && before.site2 == next->site2)
		return;
	catalog_usage(c, file_project(ino), &u);
	if (existed)
		usage_add(&u, &before, -1);
	if (next)
		usage_add(&u, next, 1);
	usage_store(c, file_project(ino), &u);
}

uint64_t catalog_outside(struct catalog *c, project_t number)
{
	const uint64_t allowed = map_project_sites(c->map, number);
	struct project_usage u;
	uint64_t n = 0;

	catalog_usage(c, number, &u);
	for (unsigned i = 0; i < SITES_MAX; i++)
		n += allowed >> i & 1 ? 0 : u.in_site[i];
	return n;
}

/* --- files --- */

/* How many more inodes the project may get; UINT64_MAX: any number. */
static uint64_t files_room(struct catalog *c, project_t number, unsigned beyond)
{
	struct catalog_project p;
	struct project_usage u;
	uint64_t taken;

	if (!number)
		return UINT64_MAX;
	if (!catalog_project(c, number, &p) || p.removing)
		return 0;
	if (!p.files_max)
		return UINT64_MAX;
	catalog_usage(c, number, &u);
	taken = u.files + ids_of_project(c, number);
	return p.files_max - MIN(p.files_max, taken - MIN(taken, (uint64_t)beyond));
}

bool quota_takes_files(struct catalog *c, project_t number, unsigned n, unsigned beyond)
{
	return files_room(c, number, beyond) >= n && (!number || project_takes(meta_last_file(&c->meta) + n));
}

bool quota_takes_file(struct catalog *c, project_t number)
{
	return quota_takes_files(c, number, 1, 0);
}

uint64_t quota_ids(struct catalog *c, project_t number, uint64_t want)
{
	const uint64_t n = MIN(want, files_room(c, number, 0) / IDS_OF_ROOM);

	return n < IDS_LEAST || (number && !project_takes(meta_last_file(&c->meta) + n + 1)) ? 0 : n;
}

/* --- loans --- */

static uint64_t loan_of(struct catalog *c, project_t number, session_id_t s)
{
	const struct key k = key2('Y', number, s);
	struct kv_span v;

	return db_get(c, &k, &v) && v.len == 8 ? get_u64le(v.p) : 0;
}

static void loan_store(struct catalog *c, project_t number, session_id_t s, uint64_t pages)
{
	const struct key k = key2('Y', number, s);
	uint8_t bytes[8];

	put_u64le(bytes, pages);
	if (pages > 0)
		db_put(c, &k, bytes, sizeof(bytes));
	else
		db_del(c, &k);
}

bool catalog_borrower_next(struct catalog *c, project_t number, session_id_t after, session_id_t *out)
{
	return db_next2(c, 'Y', number, after, out);
}

uint64_t catalog_lent(struct catalog *c, project_t number)
{
	uint64_t sum = 0;

	for (session_id_t s = 0; db_next2(c, 'Y', number, s, &s);)
		sum += loan_of(c, number, s);
	return sum;
}

void loans_drop(struct catalog *c, project_t number)
{
	for (session_id_t s = 0; db_next2(c, 'Y', number, s, &s);)
		loan_store(c, number, s, 0);
}

static bool has_uncounted(struct catalog *c, project_t number)
{
	uint64_t ino;

	return db_next2(c, 'Y', 0, project_root(number), &ino) && file_project(ino) == number;
}

static void loans_take_back(struct catalog *c, project_t number)
{
	struct session_record open;

	for (session_id_t s = 0; db_next2(c, 'Y', number, s, &s);) {
		if (session_load(c, s, &open))
			continue;
		if ((ending_has(c, s) || has_uncounted(c, number)) && !PLANTED(CATALOG_BUG_LOAN_FORGOTTEN))
			return;
		loan_store(c, number, s, 0);
	}
}

/* Loans shrink as the quota nears, so that little is left with one writer when another is refused. */
static uint64_t lend(struct catalog *c, const struct catalog_project *p, const struct msg_op_usage *op)
{
	const uint64_t quota = p->quota_pages ? p->quota_pages : UINT64_MAX;
	const uint64_t most = MIN(MAX(quota / LOAN_OF_QUOTA, LOAN_SMALL), LOAN_LARGE);
	struct project_usage u;
	uint64_t room, pages;

	loan_store(c, p->number, op->session, 0);
	loans_take_back(c, p->number);
	catalog_usage(c, p->number, &u);
	room = quota -
	       MIN(quota, u.pages + (PLANTED(CATALOG_BUG_LENDS_TWICE) ? 0 : catalog_lent(c, p->number)));
	pages = MIN(MAX(op->keep, MIN(op->want, room / LOAN_OF_ROOM)), most);
	pages = MIN(MAX(pages, MIN(op->need, LOAN_LARGE)), room);
	loan_store(c, p->number, op->session, pages);
	return pages;
}

/* The file may still wait for its reclaim. */
static void take_pages(struct catalog *c, project_t number, const uint8_t *p, const uint8_t *retained)
{
	struct inode i;

	if (file_project(get_u64le(p)) != number || !inode_load(c, get_u64le(p), &i) ||
	    !inode_is(&i, S_IFREG) || i.epoch != get_u64le(p + 8) ||
	    (i.holder ? i.holder != c->session.id : !i.lost_by))
		return;
	i.pages = MIN(get_u64le(p + 16), FILE_BYTES_MAX / PAGE_BYTES);
	if (retained && i.sharing & SHARING_STAMPED)
		i.retained = MIN(get_u64le(retained), PINS_MAX * (FILE_BYTES_MAX / PAGE_BYTES));
	inode_store(c, &i);
	if (i.holder && !(i.flags & INO_UNCLEAN))
		set_uncounted(c, i.ino, false);
}

enum status op_usage(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_usage *op = &m->op_usage;
	struct catalog_project p;

	if (!op->project || op->files.len % USAGE_BYTES != 0 ||
	    (op->retained.len && op->retained.len != op->files.len / USAGE_BYTES * 8))
		return STATUS_INVALID;
	for (uint32_t at = 0; at < op->files.len; at += USAGE_BYTES)
		take_pages(c, op->project, op->files.p + at,
		           op->retained.len ? op->retained.p + at / USAGE_BYTES * 8 : NULL);
	if (op->used && op->project == c->session.project)
		ids_used(c, op->used - 1);
	reply->m.r_loan.has_quota = true;
	if (!catalog_project(c, op->project, &p) || p.removing)
		return STATUS_OK;
	reply->m.r_loan.has_quota = p.quota_pages != 0;
	reply->m.r_loan.pages = lend(c, &p, op);
	return STATUS_OK;
}
