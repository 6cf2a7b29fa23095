/* When an fsync last reported a lost change of a directory (P1).
 *
 * Linux passes a directory's fsyncs on one at a time, so an error that is reported once reaches only one of the
 * programs whose changes are lost. As with its own writeback errors, every handle has to hear of it that was
 * opened before the first report. The volume has no handles of directories, so a request says when its handle
 * was opened. For the same reason a report cannot be kept in the struct file, which may go at any time. */
#include "access-server/volume/state.h"

struct loss_report {
	UT_hash_handle hh;
	struct row_loss_report is;
	struct row_loss_report *row; /* NULL: it ends with the process */
};

static struct loss_report *report_find(struct volume *v, uint64_t dir)
{
	struct loss_report *r;

	HASH_FIND(hh, v->io.loss_reports, &dir, sizeof(dir), r);
	return r;
}

static struct loss_report *report_new(struct volume *v, const struct row_loss_report *is)
{
	struct loss_report *r = mem_new(sizeof(*r));

	r->is = *is;
	HASH_ADD(hh, v->io.loss_reports, is.ino, sizeof(r->is.ino), r);
	return r;
}

static void report_free(struct volume *v, struct loss_report *r)
{
	HASH_DEL(v->io.loss_reports, r);
	ledger_drop(v->config.ledger, r->row);
	mem_free(r);
}

void loss_report_add(struct volume *v, uint64_t dir)
{
	struct loss_report *r = report_find(v, dir);

	if (r)
		report_free(v, r);
	else if (HASH_COUNT(v->io.loss_reports) >= ERRORS_MAX)
		report_free(v, v->io.loss_reports);
	r = report_new(v, &(struct row_loss_report){dir, v->env->now(v->env)});
	if (v->config.ledger && v->env->levels.cluster >= LEVEL_LOSS_ROWS)
		r->row = ledger_replace(v->config.ledger, NULL, ROW_LOSS_REPORT, &r->is, sizeof(r->is));
}

bool loss_reported_since(struct volume *v, uint64_t dir, nsec_t opened_at)
{
	const struct loss_report *r = report_find(v, dir);

	return r && opened_at <= r->is.at;
}

void loss_reports_inherit(struct volume *v)
{
	const struct ledger_rows rows = ledger_inherited(v->config.ledger, ROW_LOSS_REPORT);

	for (size_t i = 0; i < rows.n; i++)
		report_new(v, rows.row[i])->row = rows.row[i];
}

void loss_reports_free(struct volume *v)
{
	while (v->io.loss_reports)
		report_free(v, v->io.loss_reports);
}
