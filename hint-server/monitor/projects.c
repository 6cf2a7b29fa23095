#include "hint-server/monitor/projects.h"

#include "common/base/mem.h"
#include "hint-server/quorum/hint.h"

static void code_row(struct coder *c, struct project_row *r)
{
	CODE_TEXT(c, r->name);
#define X(name) code_number(c, &r->name);
	PROJECT_FIGURES(X)
#undef X
}

bool project_rows_write(struct coder *c, struct hint *h)
{
	struct catalog_project p = {0};
	struct project_activity a;
	struct project_usage u;

	while (hint_project_next(h, p.number, &p, &a)) {
		catalog_usage(hint_catalog(h), p.number, &u);
		struct project_row r = {
			.number = p.number, .used_bytes = u.pages * PAGE_BYTES,
			.quota_bytes = p.quota_pages * PAGE_BYTES, .files = u.files, .files_max = p.files_max,
			.iops = p.iops, .rate = p.rate, .outside = catalog_outside(hint_catalog(h), p.number),
			.ops = a.ops, .bytes = a.bytes, .throttled_permille = a.throttled_permille,
			.ops_total = a.ops_total, .bytes_total = a.bytes_total, .throttled_ms = a.throttled_ms,
		};

		memcpy(r.name, p.name, sizeof(r.name));
		code_row(c, &r);
	}
	return c->len > 0;
}

void project_rows_read(struct span bytes, struct project_rows *out)
{
	struct coder c = coder_reader(bytes);
	struct project_rows rows = {0};

	while (c.in.left > 0 && !c.in.bad && rows.n < PROJECTS_MAX) {
		if ((rows.n & (rows.n - 1)) == 0)
			rows.row = mem_resize(rows.row, 2 * rows.n + 1, sizeof(*rows.row));
		rows.row[rows.n] = (struct project_row){0};
		code_row(&c, &rows.row[rows.n++]);
	}
	mem_free(cursor_done(&c.in) ? out->row : rows.row);
	if (cursor_done(&c.in))
		*out = rows;
}
