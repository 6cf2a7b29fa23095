/* backup list and backup verify. Neither needs a cluster. */
#include "cli/backup/private.h"
#include "cli/output/table.h"

/* --- list --- */

static json_t *run_json(const struct history *h, const struct run *r, bool is_gone)
{
	json_t *files = json_array();
	json_t *o = json_pack("{s:o, s:s, s:b, s:o}", "guest", admin_path(h->guest), "run", r->name, "gone",
	                      is_gone, "fault", r->fault ? admin_path(r->fault) : json_null());
	uint64_t bytes = r->m.config.bytes;

	for (unsigned i = 0; r->is_known && i < r->m.n; i++) {
		const struct saved *s = &r->m.file[i];

		bytes += s->export.bytes;
		json_array_append_new(files, json_pack("{s:o, s:I, s:I, s:b}", "name", admin_path(s->name),
		                                       "size", (json_int_t)s->size, "data_bytes",
		                                       (json_int_t)s->data_bytes, "whole", !s->changes));
	}
	json_object_set_new(o, "files", files);
	if (!r->is_known)
		return o;
	json_object_set(o, "source", r->m.source);
	json_object_set(o, "lacks", r->m.lacks);
	admin_put_text(o, "chain", r->m.chain);
	admin_put(o, "time_ms", r->m.time_ms);
	admin_put(o, "bytes", bytes);
	admin_put_bool(o, "proxmox", r->m.has_config);
	return o;
}

static void list_guest(void *ctx, const struct history *h)
{
	const bool is_gone = json_is_true(json_object_get(target_entry(h->target, h->guest), "gone"));
	const struct run *last = history_last_known(h);

	for (unsigned i = 0; i < h->n; i++)
		json_array_append_new(ctx, run_json(h, h->at[i],
		                                    is_gone || (h->at[i]->is_known &&
		                                                strcmp(h->at[i]->name, last->m.since) < 0)));
}

static const char *cell_shown(const json_t *row, const char *key)
{
	return shown(ctl_text(row, key), NULL);
}

static const char *cell_time(const json_t *row, const char *key)
{
	return json_object_get(row, key) ? date_text(DATE_ZONE, ctl_number(row, key)) : "?";
}

static const char *cell_state(const json_t *row, const char *key UNUSED)
{
	if (*ctl_text(row, "fault"))
		return "damaged";
	return cell_printf("%s%s%s", ctl_is(row, "chain", ctl_text(row, "run")) ? "whole" : "changes",
	                   json_array_size(json_object_get(row, "lacks")) > 0 ? ", incomplete" : "",
	                   json_is_true(json_object_get(row, "gone")) ? ", of a deleted guest" : "");
}

static const struct column columns[] = {
	{"GUEST", -8, 2, cell_shown, "guest"},  {"RUN", -18, 2, ctl_text, "run"},
	{"TIME", -24, 1, cell_time, "time_ms"}, {"STORED", 10, 2, cell_size, "bytes"},
	{"CONTENT", 0, 0, cell_state, ""},      {0},
};

/* What is lacking is told only of each guest's last run. */
static void print_notes(const json_t *rows)
{
	const json_t *row, *lack;
	size_t i, k;

	json_array_foreach(rows, i, row) {
		if (*ctl_text(row, "fault"))
			printf("damaged: %s\n", cell_shown(row, "fault"));
		if (ctl_is(json_array_get(rows, i + 1), "guest", ctl_text(row, "guest")))
			continue;
		json_array_foreach(json_object_get(row, "lacks"), k, lack)
			printf("incomplete: %s lacks %s\n", cell_shown(row, "guest"),
			       shown(json_string_value(lack), NULL));
	}
}

static enum ctl_exit run_list(struct ctl *c, const char *given)
{
	json_t *rows = json_array();
	struct target t;
	const bool opened = target_attach(given, TARGET_GLANCE, &t);
	enum ctl_exit code = opened && target_each(&t, c->arguments[1], list_guest, rows) ? CTL_OK : CTL_FAILED;
	const json_t *row;
	size_t i;

	if (code == CTL_OK || json_array_size(rows) > 0) {
		if (!c->json) {
			table_print_widened(columns, rows, "guest");
			print_notes(rows);
		} else if (ctl_print_json(rows) != CTL_OK) {
			code = CTL_FAILED;
		}
	}
	if (t.fault) {
		ctl_warn("warning: %s", t.fault);
		code = worse(code, CTL_DEGRADED);
	}
	json_array_foreach(rows, i, row)
		code = *ctl_text(row, "fault") ? worse(code, CTL_DEGRADED) : code;
	json_decref(rows);
	target_detach(&t);
	return code;
}

/* --- verify --- */

struct verdict {
	json_t *faults, *lost;
	uint64_t runs, bytes;
};

/* Takes over `fault`, which may be NULL. */
static bool is_sound(struct verdict *v, char *fault)
{
	if (!fault)
		return true;
	fail("%s", fault);
	json_array_append_new(v->faults, admin_path(fault));
	mem_free(fault);
	return false;
}

/* Returns a bit for each file that cannot be restored; `before` are those of its parent. */
static uint64_t verify_files(struct verdict *v, const struct history *h, const struct run *r, uint64_t before)
{
	const struct run *parent = r->parent && r->parent->is_known ? r->parent : NULL;
	uint64_t lost = 0;

	if (r->m.parent[0] && !r->parent)
		is_sound(v, run_fault(h, r, NULL, "builds on a run that is missing"));
	if (r->is_distrusted && !r->parent && !is_sound(v, run_distrust(h, r)))
		lost = UINT64_MAX;
	for (unsigned i = 0; i < r->m.n; i++) {
		const struct saved *s = &r->m.file[i],
				   *base = parent ? manifest_file(&parent->m, s->name) : NULL;

		v->bytes += s->export.bytes;
		if (!is_sound(v, layer_check(h, r, s)) ||
		    (s->changes && (!base || before >> (base - parent->m.file) & 1)))
			lost |= (uint64_t)1 << i;
	}
	if (r->m.has_config && !is_sound(v, run_check(h, r, CONFIG_FILE, &r->m.config, NULL)))
		lost |= (uint64_t)1 << SNAPSHOT_FILES_MAX;
	return lost;
}

static void verify_guest(void *ctx, const struct history *h)
{
	uint64_t *lost = mem_new_array(h->n + 1, sizeof(*lost));
	struct verdict *v = ctx;

	fprintf(stderr, "%s: reading %u run%s\n", shown(h->guest, NULL), h->n, h->n == 1 ? "" : "s");
	for (unsigned i = 0; i < h->n; i++) {
		const struct run *r = h->at[i];
		uint64_t before = 0;

		for (unsigned k = 0; k < i; k++)
			before = h->at[k] == r->parent ? lost[k] : before;
		v->runs++;
		lost[i] =
			r->is_known ? verify_files(v, h, r, before) : !is_sound(v, mem_printf("%s", r->fault));
		if (lost[i])
			json_array_append_new(v->lost, json_pack("{s:o, s:s}", "guest", admin_path(h->guest),
			                                         "run", r->name));
	}
	mem_free(lost);
}

static void print_verdict(const struct verdict *v, bool good)
{
	const json_t *one;
	size_t i;

	json_array_foreach(v->lost, i, one)
		printf("%s: %s cannot be restored whole\n", cell_shown(one, "guest"), ctl_text(one, "run"));
	if (good)
		printf("%" PRIu64 " run%s with %s %s as written\n", v->runs, v->runs == 1 ? "" : "s",
		       ctl_size_text(v->bytes), v->runs == 1 ? "is" : "are");
	else if (json_array_size(v->lost) > 0)
		puts("put the files back, or begin a new chain: distcloud backup run --full-every 0s");
}

static enum ctl_exit run_verify(struct ctl *c, const char *given)
{
	struct verdict v = {json_array(), json_array(), 0, 0};
	struct target t;
	bool good = target_attach(given, TARGET_READ, &t);
	json_t *o;

	if (good && t.fault)
		is_sound(&v, mem_printf("%s; the next run writes it anew", t.fault));
	if (good && !target_each(&t, c->arguments[1], verify_guest, &v))
		json_array_append_new(v.faults, admin_path(last_failure()));
	o = json_pack("{s:I, s:I, s:o, s:o}", "runs", (json_int_t)v.runs, "bytes", (json_int_t)v.bytes,
	              "faults", v.faults, "damaged", v.lost);
	if (good && c->json)
		good = ctl_print_json(o) == CTL_OK;
	else if (good)
		print_verdict(&v, json_array_size(v.faults) == 0);
	good = good && json_array_size(v.faults) == 0;
	json_decref(o);
	target_detach(&t);
	return good ? CTL_OK : CTL_FAILED;
}

const struct command command_backup_list = {
	.words = "backup list",
	.operands = "DIRECTORY",
	.summary = "the guests and runs in a target",
	.help = "usage: distcloud backup list DIRECTORY [GUEST]\n\n"
		"Lists the runs that a target has of each guest, or of one, and what they lack. It needs no\n"
		"cluster, and reads no data. Exit code 1 if one is seen to be damaged.\n",
	.arguments_min = 1,
	.arguments_max = 2,
	.flags = COMMAND_LOCAL,
	.run = run_list,
};

const struct command command_backup_verify = {
	.words = "backup verify",
	.operands = "DIRECTORY",
	.summary = "find changed bytes and missing files there",
	.help = "usage: distcloud backup verify DIRECTORY [GUEST]\n\n"
		"Reads all backups in a target, or one guest's, and compares them with their checksums.\n"
		"It needs no cluster. Exit code 2 if a byte has changed or a file is missing.\n",
	.arguments_min = 1,
	.arguments_max = 2,
	.flags = COMMAND_LOCAL,
	.run = run_verify,
};
