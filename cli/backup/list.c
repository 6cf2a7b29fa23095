/* backup list and backup verify. Neither needs a cluster. */
#include "cli/backup/private.h"
#include "cli/output/table.h"

/* --- list --- */

#define LISTED_FILE_FIELDS(X) X(PATH, name) X(NUMBER, size) X(NUMBER, data_bytes) X(FLAG, whole)
SCHEMA(listed_file, LISTED_FILE_FIELDS);

#define LISTED_MANIFEST_FIELDS(X) \
	X(PATH, source) \
	X(TEXTS, lacks) \
	X(TEXT, chain) \
	X(NUMBER, time_ms) \
	X(NUMBER, bytes) \
	X(FLAG, proxmox)
SCHEMA(listed_manifest, LISTED_MANIFEST_FIELDS);

#define LISTED_RUN_FIELDS(X) \
	X(PATH, guest) \
	X(TEXT, run) \
	X(FLAG, gone) \
	X(PATH, fault, NULLABLE, DOC("a sentence")) \
	X(LIST(listed_file), files) \
	X(INLINE(listed_manifest), manifest, OPTIONAL, DOC("if its manifest is sound"))
SCHEMA(listed_run, LISTED_RUN_FIELDS);

#define LISTED_RUNS_FIELDS(X) X(LIST(listed_run), runs, BARE)
SCHEMA(listed_runs, LISTED_RUNS_FIELDS);

static void add_manifest(struct listed_run *row, const struct manifest *m)
{
	row->has.manifest = true;
	row->manifest = (struct listed_manifest){.source = path_as_utf8(m->source),
	                                         .chain = arena_text(ctl_arena(), m->chain),
	                                         .time_ms = m->time_ms,
	                                         .bytes = m->config.bytes,
	                                         .proxmox = m->has.config};
	FOR_EACH_IN(lack, &m->lacks)
		paths_append(&row->manifest.lacks, lack);
	FOR_EACH_IN(s, &m->files) {
		row->manifest.bytes += s->export.bytes;
		LIST_NEW(ctl_arena(), &row->files, .name = path_as_utf8(s->name), .size = s->size,
		         .data_bytes = s->data_bytes, .whole = !s->changes);
	}
}

static void list_guest(void *ctx, const struct history *h)
{
	const struct index_entry *entry = target_entry(h->target, h->guest);
	const struct run *last = history_last_known(h);
	struct listed_runs *all = ctx;

	for (unsigned i = 0; i < h->n; i++) {
		const struct run *r = h->at[i];
		struct listed_run *row =
			LIST_NEW(ctl_arena(), &all->runs, .guest = path_as_utf8(h->guest),
		                 .run = arena_text(ctl_arena(), r->name), .fault = path_as_utf8(r->fault));

		row->gone = (entry && entry->gone) || (r->is_known && strcmp(r->name, last->m.since) < 0);
		if (r->is_known)
			add_manifest(row, &r->m);
	}
}

static const char *cell_time(const void *row)
{
	const struct listed_run *r = row;

	return r->has.manifest ? date_text(DATE_ZONE, r->manifest.time_ms) : "?";
}

static const char *cell_state(const void *row)
{
	const struct listed_run *r = row;

	if (r->fault)
		return "damaged";
	return cell_printf("%s%s%s", strcmp(r->manifest.chain, r->run) == 0 ? "whole" : "changes",
	                   r->manifest.lacks.n > 0 ? ", incomplete" : "",
	                   r->gone ? ", of a deleted guest" : "");
}

static const struct table_column columns[] = {
	{"GUEST", -8, 2, CELL_BY(cell_file_name, listed_run, guest), .grows = true},
	{"RUN", -18, 2, CELL(listed_run, run)},
	{"TIME", -24, 1, .cell = cell_time},
	{"STORED", 10, 2, CELL_SIZE(listed_run, manifest.bytes)},
	{"CONTENT", 0, 0, .cell = cell_state},
	{0},
};

/* What is lacking is told only of each guest's last run. */
static void print_notes(const struct listed_run_list *runs)
{
	for (size_t i = 0; i < runs->n; i++) {
		const struct listed_run *r = runs->at[i], *next = runs->at[i + 1];

		if (r->fault)
			printf("damaged: %s\n", shown(r->fault, NULL));
		if (next && strcmp(next->guest, r->guest) == 0)
			continue;
		FOR_EACH_IN(lack, &r->manifest.lacks)
			printf("incomplete: %s lacks %s\n", shown(r->guest, NULL), shown(lack, NULL));
	}
}

static enum ctl_exit run_list(struct ctl *c, const char *given)
{
	struct listed_runs all = {0};
	struct target t;
	const bool opened = target_attach(given, TARGET_GLANCE, &t);
	enum ctl_exit code = opened && target_each(&t, c->arguments[1], list_guest, &all) ? CTL_OK : CTL_FAILED;

	if (code == CTL_OK || all.runs.n > 0) {
		if (!c->json) {
			table_print_list(columns, &all.runs);
			print_notes(&all.runs);
		} else {
			PRINT_JSON(listed_runs, &all);
		}
	}
	if (t.fault) {
		ctl_warn("warning: %s", t.fault);
		code = worse(code, CTL_DEGRADED);
	}
	FOR_EACH_IN(row, &all.runs)
		code = row->fault ? worse(code, CTL_DEGRADED) : code;
	target_detach(&t);
	return code;
}

/* --- verify --- */

#define DAMAGED_RUN_FIELDS(X) X(PATH, guest) X(TEXT, run)
SCHEMA(damaged_run, DAMAGED_RUN_FIELDS);

#define VERDICT_FIELDS(X) \
	X(NUMBER, runs) \
	X(NUMBER, bytes) \
	X(TEXTS, faults, DOC("sentences")) \
	X(LIST(damaged_run), damaged, DOC("the runs that cannot be restored whole"))
SCHEMA(verdict, VERDICT_FIELDS);

/* Takes over `fault`, which may be NULL. */
static bool is_sound(struct verdict *v, char *fault)
{
	if (!fault)
		return true;
	fail("%s", fault);
	paths_append(&v->faults, fault);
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
	for (unsigned i = 0; i < r->m.files.n; i++) {
		const struct saved *s = r->m.files.at[i];
		bool has_base = false;

		for (unsigned k = 0; parent && k < parent->m.files.n; k++)
			has_base |= strcmp(parent->m.files.at[k]->name, s->name) == 0 && !(before >> k & 1);
		v->bytes += s->export.bytes;
		if (!is_sound(v, layer_check(h, r, s)) || (s->changes && !has_base))
			lost |= (uint64_t)1 << i;
	}
	if (r->m.has.config && !is_sound(v, run_check(h, r, CONFIG_FILE, &r->m.config, NULL)))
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
			LIST_NEW(ctl_arena(), &v->damaged, .guest = path_as_utf8(h->guest),
			         .run = arena_text(ctl_arena(), r->name));
	}
	mem_free(lost);
}

static void print_verdict(const struct verdict *v, bool good)
{
	FOR_EACH_IN(one, &v->damaged)
		printf("%s: %s cannot be restored whole\n", shown(one->guest, NULL), one->run);
	if (good)
		printf("%" PRIu64 " run%s with %s %s as written\n", v->runs, v->runs == 1 ? "" : "s",
		       ctl_size_text(v->bytes), v->runs == 1 ? "is" : "are");
	else if (v->damaged.n > 0)
		puts("put the files back, or begin a new chain: distcloud backup run --full-every 0s");
}

static enum ctl_exit run_verify(struct ctl *c, const char *given)
{
	struct verdict v = {0};
	struct target t;
	bool good = target_attach(given, TARGET_READ, &t);

	if (good && t.fault)
		is_sound(&v, mem_printf("%s; the next run writes it anew", t.fault));
	if (good && !target_each(&t, c->arguments[1], verify_guest, &v))
		paths_append(&v.faults, last_failure());
	if (good && c->json)
		PRINT_JSON(verdict, &v);
	else if (good)
		print_verdict(&v, v.faults.n == 0);
	good = good && v.faults.n == 0;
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
	.results = RESULT(listed_runs),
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
	.results = RESULT(verdict),
	.run = run_verify,
};
