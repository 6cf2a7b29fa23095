/* The state of drills is replaced as a whole, and only by whoever has seen the last one. So of two drills that
 * begin at once, one is refused.
 *
 *   F 0       u64 version, u64 the number of the newest report, the state
 *   F number  a report */
#include "hint-server/catalog/drills.h"

#include "hint-server/catalog/records/db.h"

#define HEAD_BYTES 16

struct catalog_drills catalog_drills(struct catalog *c)
{
	const struct key k = key1('F', 0);
	const uint8_t *p;
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return (struct catalog_drills){0};
	if (v.len < HEAD_BYTES) {
		db_corrupt(c);
		return (struct catalog_drills){0};
	}
	p = v.p;
	return (struct catalog_drills){get_u64le(p), get_u64le(p + 8),
	                               {p + HEAD_BYTES, (uint32_t)(v.len - HEAD_BYTES)}};
}

bool catalog_drill_report(struct catalog *c, uint64_t number, struct span *out)
{
	const struct key k = key1('F', number);
	struct kv_span v;

	if (number == 0 || !db_get(c, &k, &v))
		return false;
	*out = (struct span){v.p, (uint32_t)v.len};
	return true;
}

static void add_report(struct catalog *c, uint64_t number, struct span text)
{
	const struct key k = key1('F', number), oldest = key1('F', number - DRILL_REPORTS_KEPT);

	db_put(c, &k, text.p, text.len);
	if (number > DRILL_REPORTS_KEPT)
		db_del(c, &oldest);
}

enum status op_drill(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_drill *op = &m->op_drill;
	const struct key k = key1('F', 0);
	struct catalog_drills now = catalog_drills(c);
	uint8_t *bytes;

	if (op->state.len == 0 || op->state.len > DRILL_STATE_BYTES_MAX ||
	    op->report.len > DRILL_REPORT_BYTES_MAX)
		return STATUS_INVALID;
	if (op->version != now.version)
		return STATUS_MOVED;
	if (op->report.len > 0)
		add_report(c, ++now.reports, op->report);
	bytes = catalog_scratch(c, HEAD_BYTES + op->state.len);
	put_u64le(bytes, now.version + 1);
	put_u64le(bytes + 8, now.reports);
	memcpy(bytes + HEAD_BYTES, op->state.p, op->state.len);
	db_put(c, &k, bytes, HEAD_BYTES + op->state.len);
	return STATUS_OK;
}
