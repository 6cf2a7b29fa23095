/* The loan of a project's quota (hint-server/catalog/projects/op_usage.c).
 *
 * A file's growth beyond what the catalog was told is spent. A report tells that growth, keeps the rest of the
 * loan, and asks for more; it leaves when half the loan is spent, so a steady writer never waits. The loan
 * follows the demand, so little is left here when another server is refused. Space that a file gives up comes
 * back through the catalog only.
 *
 * Without a quota the same reports keep the usage up to date, and no write waits for them. */
#include "access-server/volume/state.h"

#define WANT_LEAST ((uint64_t)512) /* pages */
#define WANT_MOST ((uint64_t)65536)
#define REPORT_EVERY (450 * NSEC_MSEC)
#define REFUSAL_HOLDS (100 * NSEC_MSEC) /* `project set` waits this out: REFUSALS_END */
#define REPORT_FILES_MAX 4096

static uint64_t less(uint64_t a, uint64_t b)
{
	return a - MIN(a, b);
}

static uint64_t growth(const struct file *f)
{
	return less(f->projects.pages, f->projects.told);
}

static void list_move(struct file *f, struct file **to)
{
	if (f->projects.list == to)
		return;
	if (f->projects.list)
		DL_DELETE2(*f->projects.list, f, projects.prev, projects.next);
	if (to)
		DL_APPEND2(*to, f, projects.prev, projects.next);
	f->projects.list = to;
}

static bool has_loan(const struct account *a)
{
	return a->quota.session != 0 && a->quota.session == session_id(a->v->session);
}

static uint64_t left(const struct account *a)
{
	return has_loan(a) ? less(a->quota.loan, a->quota.spent) : 0;
}

/* --- reports --- */

static void on_loan(struct session_call *call, const struct msg *m)
{
	struct account *a = container_of(call, struct account, quota.call);
	const bool lent = m && m->type == MSG_TYPE_r_loan && m->r_loan.status == STATUS_OK;
	struct quota *q = &a->quota;
	struct file *f;

	q->asking = false;
	q->session = lent ? m->r_loan.session : 0;
	q->loan = lent ? m->r_loan.pages : 0;
	q->binds = !lent || m->r_loan.has_quota;
	q->refused_at = lent && q->loan < MAX(q->asked_need, 1u) ? a->v->now : 0;
	q->ids_told = lent ? q->ids_asked : q->ids_told;
	while ((f = q->reported)) {
		list_move(f, lent ? NULL : &q->unreported);
		file_wake(f);
	}
	for (f = q->unreported; f && (q->need || !lent); f = f->projects.next)
		file_wake(f);
}

/* Returns the growth that it has put into `out`. */
static uint64_t take_files(struct quota *q, uint8_t *out, uint8_t *retained, uint8_t *partial, uint32_t *len)
{
	uint64_t pages = 0;
	struct file *f;

	for (*len = 0; (f = q->unreported) && *len < REPORT_FILES_MAX * USAGE_BYTES; *len += USAGE_BYTES) {
		put_u64le(out + *len, f->ino);
		put_u64le(out + *len + 8, f->lease.epoch);
		put_u64le(out + *len + 16, f->projects.pages - f->projects.retained);
		put_u64le(retained + *len / USAGE_BYTES * 8, f->projects.retained);
		partial[*len / USAGE_BYTES] = f->recovery.partial || f->lease.mode != LEASE_EXCLUSIVE;
		pages += growth(f);
		f->projects.told = f->projects.pages;
		list_move(f, &q->reported);
	}
	return pages;
}

static uint64_t ids_used(struct account *a)
{
	return a->project == a->v->config.project ? deleg_ids_used(a->v) : 0;
}

static void report(struct account *a)
{
	struct msg m = {.type = MSG_TYPE_op_usage};
	struct quota *q = &a->quota;
	struct volume *v = a->v;
	uint8_t *files = mem_new(REPORT_FILES_MAX * (USAGE_BYTES + 8 + 1));
	uint8_t *retained = files + REPORT_FILES_MAX * USAGE_BYTES;
	uint8_t *partial = retained + REPORT_FILES_MAX * 8;
	uint32_t len;
	const uint64_t told = take_files(q, files, retained, partial, &len) + q->released;

	CHECK(told <= q->spent);
	q->spent -= told;
	q->loan = has_loan(a) ? MIN(less(q->loan, told), q->want + q->spent) : 0;
	q->asked_need = q->need ? q->need + q->spent : 0;
	q->ids_asked = ids_used(a);
	m.op_usage = (struct msg_op_usage){.project = a->project, .keep = q->loan, .need = q->asked_need,
	                                   .want = q->want, .used = q->ids_asked, .files = {files, len},
	                                   .retained = {retained, len / USAGE_BYTES * 8},
	                                   .partial = {partial, len / USAGE_BYTES}};
	q->released = q->need = 0;
	q->shrunk = false;
	q->asked_at = v->now;
	q->asking = true;
	q->call.done = on_loan;
	session_call(v->session, &q->call, &m);
	mem_free(files);
}

/* The loan has not lasted until the next regular report. */
static void ask_for_more(struct account *a)
{
	if (a->quota.asking || !vol_session_valid(a->v))
		return;
	a->quota.want = MIN(MAX(2 * a->quota.want, WANT_LEAST), WANT_MOST);
	report(a);
}

bool quota_tick(struct account *a, bool idle)
{
	struct quota *q = &a->quota;
	const uint64_t want = idle ? 0 : MIN(MAX(4 * q->spent, WANT_LEAST), MAX(q->want, WANT_LEAST));
	const bool due = q->unreported || q->spent || (has_loan(a) && q->loan > want) ||
	                 ids_used(a) > q->ids_told;

	if (due && !q->asking && a->v->now >= q->asked_at + REPORT_EVERY && vol_session_valid(a->v)) {
		q->want = want;
		report(a);
	}
	return !due && !q->asking;
}

/* --- files --- */

/* Its release has told the catalog, which counts it twice until the next report. */
void quota_file_free(struct file *f)
{
	if (f->projects.list)
		account_find(f->v, file_project(f->ino))->quota.released += growth(f);
	list_move(f, NULL);
	f->projects = (struct file_projects){0};
}

void quota_step(struct file *f)
{
	const bool reclaims = f->lease.phase == PHASE_RECLAIM;
	struct file_projects *p = &f->projects;
	const uint64_t pages = f->blocks.pages + file_retained(f);
	const uint64_t retained = f->blocks.pinned ? f->blocks.pinned->granted : 0;
	struct account *a;

	if (!file_project(f->ino))
		return;
	if (p->counted && (f->lease.mode != LEASE_EXCLUSIVE || p->grant != f->lease.grant))
		quota_file_free(f);
	p->recovered |= f->lease.phase == PHASE_RECOVER || reclaims;
	if (f->lease.mode != LEASE_EXCLUSIVE)
		return;
	if (!p->counted)
		*p = (struct file_projects){true, f->lease.grant, f->inode.catalog.pages + retained,
		                            f->inode.catalog.pages + retained, retained,
		                            .recovered = p->recovered};
	if (p->pages == pages && p->retained == file_retained(f) && (!p->recovered || reclaims))
		return;
	p->recovered = reclaims;
	a = account_use(f->v, file_project(f->ino));
	a->quota.shrunk |= pages < MIN(p->pages, p->told);
	a->quota.spent -= growth(f);
	p->pages = pages;
	p->retained = file_retained(f);
	a->quota.spent += growth(f);
	list_move(f, &a->quota.unreported);
	if (a->quota.spent > a->quota.loan / 2 && !a->quota.refused_at)
		ask_for_more(a);
}

/* --- writes --- */

static enum quota_verdict wait_for_loan(struct account *a, struct file *f, uint64_t pages)
{
	a->quota.need = MAX(a->quota.need, pages);
	list_move(f, &a->quota.unreported);
	ask_for_more(a);
	return QUOTA_WAITS;
}

enum quota_verdict quota_judge(struct file *f, uint64_t pages)
{
	struct account *a = account_use(f->v, file_project(f->ino));

	quota_step(f);
	if (pages <= left(a) || (a->quota.session && !a->quota.binds))
		return QUOTA_FITS;
	return a->quota.refused_at ? QUOTA_FULL : wait_for_loan(a, f, pages);
}

enum quota_verdict quota_ask(struct file *f, uint64_t pages)
{
	struct account *a = account_use(f->v, file_project(f->ino));
	const struct quota *q = &a->quota;

	if (f->v->now < q->refused_at + REFUSAL_HOLDS && !q->shrunk && !q->asking)
		return QUOTA_FULL;
	return wait_for_loan(a, f, pages);
}

bool quota_waits(const struct file *f)
{
	return f->projects.list != NULL;
}
