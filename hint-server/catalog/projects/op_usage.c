/* What a project uses, and its quotas (trap J3).
 *
 *   X number           u64 pages, u64 files, then u64 for each site up to the last that has files
 *   Y number session   u64 pages that are lent
 *   Y 0 ino            its holder has died, so it may store more than its inode says
 *
 * The usage is the sum over the project's inodes. A holder's files may grow beyond what the inodes say only by
 * its loan, and op_usage reports that growth and renews the loan in one entry. Usage and loans together stay
 * within the quota, and a new leader needs to learn nothing. A dead holder may have used its loan, so that
 * stays lent until its files are reclaimed or fully recovered, and reported.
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

/* --- files --- */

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
		if (ending_has(c, s) || has_uncounted(c, number))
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
	room = quota - MIN(quota, u.pages + catalog_lent(c, p->number));
	pages = MIN(MAX(op->keep, MIN(op->want, room / LOAN_OF_ROOM)), most);
	pages = MIN(MAX(pages, MIN(op->need, LOAN_LARGE)), room);
	loan_store(c, p->number, op->session, pages);
	return pages;
}

/* The file may still wait for its reclaim. */
static void take_pages(struct catalog *c, project_t number, const uint8_t *p, const uint8_t *retained,
                       bool partial)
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
	if (i.holder && !(i.flags & INO_UNCLEAN) && !partial)
		usage_set_uncounted(c, i.ino, false);
}

enum status op_usage(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_usage *op = &m->op_usage;
	struct catalog_project p;

	if (!op->project || op->files.len % USAGE_BYTES != 0 ||
	    (op->retained.len && op->retained.len != op->files.len / USAGE_BYTES * 8) ||
	    (op->partial.len && op->partial.len != op->files.len / USAGE_BYTES))
		return STATUS_INVALID;
	for (uint32_t at = 0; at < op->files.len; at += USAGE_BYTES)
		take_pages(c, op->project, op->files.p + at,
		           op->retained.len ? op->retained.p + at / USAGE_BYTES * 8 : NULL,
		           op->partial.len && op->partial.p[at / USAGE_BYTES]);
	if (op->used && op->project == c->session.project)
		ids_used(c, op->used - 1);
	reply->m.r_loan.has_quota = true;
	if (!catalog_project(c, op->project, &p) || p.removing)
		return STATUS_OK;
	reply->m.r_loan.has_quota = p.quota_pages != 0;
	reply->m.r_loan.pages = lend(c, &p, op);
	return STATUS_OK;
}
