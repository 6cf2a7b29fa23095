/* drill now: the runner. It plans, measures and reports, and breaks nothing itself. */
#include "cli/drills/private.h"

#include "common/admin/verbs/files.h"
#include "common/admin/verbs/server_files.h"

#define ASK_AGAIN_AFTER NSEC_SEC
#define RECOVER_WITHIN (600 * NSEC_SEC)
#define RETURN_WITHIN (60 * NSEC_SEC)    /* after an abort, for the targets alone */
#define HEALTHY_FOR (2 * NSEC_SEC)       /* writers take a second to tell what a server has missed */
#define RECOVERY_TROUBLE (30 * NSEC_SEC) /* nothing is left to undo, and connections come back slowly */
#define CHECK_WITHIN (120 * NSEC_SEC)

static const struct command_option option_scheduled = {.name = "scheduled"};
static const struct command_option option_on_time = {.name = "on-time"};

struct run {
	struct ctl *c;
	struct arena *arena; /* for what outlasts one look at the cluster */
	struct drill_settings settings;
	struct drill_plan plan;
	struct watch watch;
	struct load *load;
	nsec_t renew_at, broke_at, undone_at;
	struct server_list down; /* the targets that the cluster has missed */
	struct drill_report report;
	enum drill_result result; /* 0: it may still pass */
	char why[WHY_BYTES];
};

/* The first reason stays, but a failure outweighs an abort. */
static bool ends(struct run *r, enum drill_result result, const char *why)
{
	if (!r->result || (result == DRILL_RESULT_FAILED && r->result == DRILL_RESULT_ABORTED)) {
		r->result = result;
		fail_into(r->why, "%s", why);
	}
	return false;
}

static PRINTF(2, 3) void tell(const struct run *r, const char *fmt, ...)
{
	va_list ap;

	if (r->c->json)
		return;
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
	fflush(stdout);
}

static uint64_t ms_of(nsec_t time)
{
	return (uint64_t)(MAX(time, 0) / NSEC_MSEC);
}

static void rest(struct run *r)
{
	(void)drill_renew(r->c, r->watch.id, &r->renew_at);
	ask_pause(r->c->ask, LOOK_EVERY);
}

/* --- before the fault --- */

/* A heartbeat that is late at this very moment should not cost the week's drill. */
static bool is_allowed(struct run *r)
{
	const nsec_t end = clock_boottime() + (ctl_has(r->c, &option_scheduled) ? r->c->timeout : 0);

	while (!drill_plan(r->c, &r->settings, &r->plan) && clock_boottime() < end && !drill_is_interrupted())
		ask_pause(r->c->ask, ASK_AGAIN_AFTER);
	return !r->plan.why[0] || ends(r, DRILL_RESULT_SKIPPED, r->plan.why);
}

static void describe(struct run *r)
{
	r->report.outline = (struct drill_outline){
		.what = r->plan.what, .host = r->plan.host, .fault = r->settings.fault,
		.scheduled = ctl_has(r->c, &option_scheduled), .length_ms = r->settings.length_ms,
		.stall_limit_ms = r->settings.stall_limit_ms, .has = {.targets = true, .scheduled = true}};
	FOR_EACH_IN(s, &r->plan.targets)
		numbers_append(r->arena, &r->report.outline.targets, s->id);
}

static bool begin(struct run *r)
{
	const struct drill_order order = {DRILL_STEP_BEGIN, r->watch.id, .drill.outline = r->report.outline};
	struct drill_state state;
	char why[WHY_BYTES];

	return drill_step(r->c, order, &state, why) || ends(r, DRILL_RESULT_SKIPPED, why);
}

/* True once the load works and every target is ready. Otherwise `lacks` says what is missing. */
static bool is_prepared(struct run *r, const struct cluster_status *status, char lacks[WHY_BYTES])
{
	const struct running_drill *running = drill_running(status, r->watch.id);
	struct load_figures load;
	bool ready = true;

	load_get(r->load, &load);
	if (load.state == LOAD_FAILED)
		return ends(r, DRILL_RESULT_SKIPPED, load.why);
	if (load.state != LOAD_WORKS)
		return fail_into(lacks, "its first write to %s has not returned", r->plan.mount);
	FOR_EACH_IN(s, &r->plan.targets) {
		if (numbers_have(&running->ready, s->id))
			continue;
		if (!drill_wake(r->c, s, lacks))
			return ends(r, DRILL_RESULT_SKIPPED, lacks);
		ready = fail_into(lacks, "the machine of %s server %" PRIu32 "%s has not joined in; see "
		                  "journalctl -u distcloud-fault there", server_kind_text(s), s->id,
		                  ctl_server_place(s));
	}
	return ready && (!r->watch.since || fail_into(lacks, "the cluster does not stay healthy"));
}

static bool prepare(struct run *r)
{
	const nsec_t end = clock_boottime() + PREPARE_WITHIN;

	for (;; rest(r)) {
		CTL_ARENA_SCOPE;
		char why[WHY_BYTES] = "", lacks[WHY_BYTES] = "the leader does not answer";
		struct cluster_status *status = watch_look(r->c, &r->watch, TROUBLE_LASTS, why);
		const bool ready = status && !why[0] && is_prepared(r, status, lacks);

		if (ready)
			return true;
		if (r->result || why[0] || clock_boottime() > end)
			return ends(r, DRILL_RESULT_SKIPPED, why[0] ? why : lacks);
	}
}

/* --- the fault --- */

static void judge_load(struct run *r)
{
	const nsec_t limit = (nsec_t)r->settings.stall_limit_ms * NSEC_MSEC;
	struct load_figures load;
	char why[WHY_BYTES];

	load_get(r->load, &load);
	FIELD_SET(&r->report, stall_ms, ms_of(load.stall));
	FIELD_SET(&r->report, stalled, load.stalled);
	fail_into(why, "%s has stalled for more than %g s", load.stalled, (double)limit / NSEC_SEC);
	if (load.state == LOAD_FAILED)
		ends(r, DRILL_RESULT_FAILED, load.why);
	else if (load.stall > limit && !r->result) /* with a real fault, a stall proves nothing */
		ends(r, DRILL_RESULT_FAILED, why);
}

static bool has_problem(const struct cluster_status *status, const struct status_server *server)
{
	FOR_EACH_IN(p, &status->problems)
		if (p->server == server->id)
			return true;
	return false;
}

/* Returns a target that was down, and is well again. */
static const struct status_server *note_down(struct run *r, const struct cluster_status *status)
{
	const struct status_server *back = NULL;

	if (!status)
		return NULL;
	FOR_EACH_IN(s, &r->plan.targets) {
		const bool known = servers_find(&r->down, s->id);

		if (has_problem(status, s) && !known)
			LIST_APPEND(r->arena, &r->down, s);
		else if (known && !has_problem(status, s))
			back = s;
	}
	return back;
}

static void watch_fault(struct run *r)
{
	const nsec_t end = r->broke_at + (nsec_t)r->settings.length_ms * NSEC_MSEC;
	nsec_t all_down_at = r->broke_at;

	for (; !r->result && clock_boottime() < end; rest(r)) {
		CTL_ARENA_SCOPE;
		char why[WHY_BYTES] = "";
		struct cluster_status *status = watch_look(r->c, &r->watch, TROUBLE_LASTS, why);
		const struct status_server *back = note_down(r, status);

		all_down_at = back ? all_down_at : clock_boottime();
		if (!why[0] && back && clock_boottime() - all_down_at > HEALTHY_FOR)
			fail_into(why, "%s server %" PRIu32 " has come back before its time",
			          server_kind_text(back), back->id);
		if (why[0])
			ends(r, DRILL_RESULT_ABORTED, why);
		judge_load(r);
	}
	r->undone_at = MIN(clock_boottime(), end);
	if (!r->result && r->down.n < r->plan.targets.n)
		ends(r, DRILL_RESULT_FAILED, "the cluster has not noticed the fault, or it was never made");
}

/* If this does not arrive, the targets end the fault by themselves. */
static void order_undo(struct run *r)
{
	(void)drill_note(r->c, (struct drill_order){.id = r->watch.id, .phase = DRILL_PHASE_RECOVERY,
	                                            .why = r->why, .has.why = true});
	FIELD_SET(&r->report, fault_ms, ms_of(r->undone_at - r->broke_at));
	tell(r, "the fault is being undone%s%s", r->result ? ": " : "", r->why);
}

/* --- after it --- */

static bool targets_are_back(const struct run *r, const struct cluster_status *status)
{
	FOR_EACH_IN(s, &r->plan.targets)
		if (!status || has_problem(status, s))
			return false;
	return true;
}

/* True if the cluster is healthy again. After an abort it need not become so. */
static bool wait_for_recovery(struct run *r)
{
	nsec_t healthy_at = 0;

	for (;; rest(r)) {
		CTL_ARENA_SCOPE;
		char why[WHY_BYTES] = "";
		struct cluster_status *status = watch_look(r->c, &r->watch, RECOVERY_TROUBLE, why);
		const nsec_t now = clock_boottime();
		bool over = false;

		healthy_at = !status || !status->healthy ? 0 : healthy_at ? healthy_at : now;
		if (why[0])
			ends(r, DRILL_RESULT_ABORTED, why);
		judge_load(r);
		if (!healthy_at && r->result == DRILL_RESULT_ABORTED) {
			over = targets_are_back(r, status) || now - r->undone_at > RETURN_WITHIN;
		} else if (!healthy_at && now - r->undone_at > RECOVER_WITHIN) {
			fail_into(why, "the cluster has not recovered in 10 min: %s",
			          status ? status->health : "");
			over = !ends(r, DRILL_RESULT_FAILED, why);
		}
		if (healthy_at && now - healthy_at >= HEALTHY_FOR) {
			FIELD_SET(&r->report, recovery_ms, ms_of(healthy_at - r->undone_at));
			return true;
		}
		if (over || (!healthy_at && drill_is_interrupted()))
			return false;
	}
}

static void add_bytes(struct ctl *c UNUSED, const struct status_server *server, struct core_file *answer,
                      void *ctx)
{
	const struct named_number_list *sites = ctx;

	FOR_EACH_IN(site, sites)
		if (answer && strcmp(site->name, server->site) == 0)
			site->value += answer->stored.bytes;
}

/* A read is served by one replica. The core servers themselves say whether each site has all pages. */
static bool replicas_are_whole(struct run *r, const struct load_figures *load, char why[WHY_BYTES])
{
	CTL_ARENA_SCOPE;
	const struct file_request request = {.ino = load->ino};
	struct named_number_list bytes = {0};
	struct file_reply file;
	bool whole = TRY_LEADER(r->c, file_show, &request, &file, NULL) == 0 ||
	             fail_into(why, "the leader does not show /" LOAD_FILE);

	FOR_EACH_IN(site, &file.data.sites)
		LIST_NEW(ctl_arena(), &bytes, .name = site);
	CALL_ALL(r->c, &r->plan.status->servers, SERVER_CORE, core_file,
	         &(struct core_file_request){.ino = load->ino}, add_bytes, &bytes);
	FOR_EACH_IN(site, &bytes)
		if (site->value / PAGE_BYTES < load->pages)
			whole = fail_into(why,
			                  "%s has only %" PRIu64 " of the %" PRIu64 " pages of /" LOAD_FILE,
			                  site->name, site->value / PAGE_BYTES, load->pages);
	if (whole)
		FIELD_SET(&r->report, whole_replicas, bytes.n);
	return whole;
}

static void check_data(struct run *r, bool recovered)
{
	const nsec_t end = clock_boottime() + (recovered ? CHECK_WITHIN : PREPARE_WITHIN);
	char why[WHY_BYTES] = "reading its data back takes too long";
	struct load_figures load;
	bool good = false;

	load_check(r->load);
	do {
		rest(r);
		load_get(r->load, &load);
		good = load.state == LOAD_CHECKED && (!recovered || replicas_are_whole(r, &load, why));
	} while (!good && load.state != LOAD_FAILED && clock_boottime() < end);
	FIELD_SET(&r->report, writes, load.pages);
	r->report.data = good                       ? DRILL_DATA_INTACT
	                 : load.state == LOAD_WORKS ? DRILL_DATA_UNCHECKED
	                                            : DRILL_DATA_WRONG;
	if (load.state == LOAD_FAILED)
		ends(r, DRILL_RESULT_FAILED, load.why);
	else if (!good && recovered)
		ends(r, DRILL_RESULT_FAILED, why);
}

/* --- the whole --- */

static void carry_out(struct run *r)
{
	r->c->timeout = LEADER_WITHIN;
	r->load = load_start(r->plan.mount, r->watch.id);
	if (prepare(r)) {
		load_measure(r->load);
		/* Without an answer it may have begun all the same, so it is undone like any other. */
		if (!drill_note(r->c, (struct drill_order){.id = r->watch.id, .phase = DRILL_PHASE_FAULT}))
			ends(r, DRILL_RESULT_ABORTED, "the leader has not confirmed the start of the fault");
		r->broke_at = clock_boottime();
		tell(r, "the fault begins: %s", r->plan.what);
		watch_fault(r);
		order_undo(r);
		check_data(r, wait_for_recovery(r));
	}
	if (load_end(r->load, r->report.data == DRILL_DATA_WRONG))
		r->report.kept = arena_printf(r->arena, "/" LOAD_FILE_KEPT, r->watch.id);
}

static enum ctl_exit hand_in(struct run *r)
{
	char why[WHY_BYTES];
	struct drill_order end = {DRILL_STEP_END, r->watch.id, .report = r->report};
	const struct drill_report *report = &end.report;
	struct drill_state state;
	bool kept;

	end.report.result = r->result ? r->result : DRILL_RESULT_PASSED;
	end.report.why = r->why;
	kept = drill_step(r->c, end, &state, why);
	if (kept && state.last.id == r->watch.id) {
		/* The leader's word counts, also if it has taken this command for dead. */
		end.report.id = state.last.id;
		end.report.time_ms = state.last.time_ms;
		end.report.result = state.last.result;
		end.report.why = state.last.why;
	}
	if (r->c->json)
		(void)PRINT_JSON(drill_report, report);
	else
		drill_write_report(stdout, report);
	if (!kept)
		return fail_with(CTL_FAILED, "this report is not kept: %s", why);
	return r->result ? CTL_DEGRADED : CTL_OK;
}

static bool is_agreed(const struct run *r)
{
	if (r->result)
		return fail("no drill now: %s", r->why);
	if (!ctl_has(r->c, &option_yes))
		fprintf(stderr, "This breaks the real cluster for %g s: %s.\n",
		        (double)r->settings.length_ms / 1000, r->plan.what);
	return ctl_confirm(r->c);
}

/* Without a drill, a machine that is woken does nothing. */
static void ask_targets(struct run *r)
{
	char why[WHY_BYTES];

	FOR_EACH_IN(s, &r->plan.targets)
		if (!r->result && !drill_wake(r->c, s, why))
			ends(r, DRILL_RESULT_SKIPPED, why);
}

/* A person hears a refusal, so only the timer's are reported. */
static enum ctl_exit run_drill(struct run *r)
{
	const nsec_t timeout = r->c->timeout;
	const bool scheduled = ctl_has(r->c, &option_scheduled);

	if (is_allowed(r) && !scheduled)
		ask_targets(r);
	if (!scheduled && !is_agreed(r))
		return CTL_DEGRADED;
	/* The answer may have taken long. */
	if (!scheduled && !ctl_has(r->c, &option_yes) && !is_allowed(r) && !is_agreed(r))
		return CTL_DEGRADED;
	drill_catch_signals();
	describe(r);
	if (!r->result && begin(r))
		carry_out(r);
	else if (!scheduled && !is_agreed(r))
		return CTL_DEGRADED;
	r->c->timeout = MAX(timeout, PREPARE_WITHIN);
	return hand_in(r);
}

static bool is_here(const struct ctl *c, uint64_t id)
{
	for (unsigned i = 0; i < c->config->servers; i++)
		if (c->config->here[i].id == id)
			return true;
	return false;
}

static enum ctl_exit ctl_drill_now(struct ctl *c, const char *unused UNUSED)
{
	struct run r = {.c = c, .arena = ctl_arena(), .watch = {.id = drill_new_id()}, .report.kept = ""};
	struct drill_state state;
	char why[WHY_BYTES];

	if (!drill_step(c, (struct drill_order){0}, &state, why))
		return fail_with(CTL_FAILED, "no drill now: %s", why);
	if (ctl_has(c, &option_scheduled) && !is_here(c, state.schedule.access)) {
		tell(&r, "no drills are scheduled on this machine any more, so its timer ends");
		return timer_remove() ? CTL_OK : CTL_FAILED;
	}
	r.settings = settings_given(c, state.schedule.has.settings ? &state.schedule.settings : NULL);
	if (ctl_has(c, &option_on_time) && !schedule_is_due(&state.schedule, why))
		ends(&r, DRILL_RESULT_SKIPPED, why);
	return run_drill(&r);
}

static const char now_help[] =
	"usage: distcloud drill now [--site NAME | --server ID] [--fault pause|kill] [--length TIME]\n"
	"                           [--stall TIME] [--yes] [--scheduled] [--on-time]\n\n"
	"Pauses or kills servers of the real cluster, measures on this machine's mount, and keeps a report.\n"
	"It asks first; --yes answers for a script. Settings that are left out are those of the schedule.\n"
	"--scheduled is for the timer, and --on-time skips the drill unless the schedule's time was within\n"
	"the last hour. Exit code 1 unless the drill has passed.\n\n" SETTINGS_HELP;

const struct command command_drill_now = {
	.words = "drill now",
	.effect = COMMAND_CHANGES,
	.summary = "pause or kill servers of the real cluster, and report",
	.help = now_help,
	.options = OPTIONS(SETTINGS_OPTIONS, &option_yes, &option_scheduled, &option_on_time),
	.flags = COMMAND_WHOLE_CLUSTER,
	.check = settings_check,
	.results = RESULT(drill_report),
	.run = ctl_drill_now,
};
