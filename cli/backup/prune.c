/* backup prune: retention without a run, for a target that is full or that uploads late. It needs no cluster.
 *
 * A run compares its own chain with the snapshot before it deletes. Here the runs that stay are verified
 * instead. The target is not locked while the question waits, so the plan is made again afterwards, and only
 * what is in both plans is deleted. */
#include "cli/backup/last_backup.h"
#include "cli/backup/private.h"

#include "common/base/clock.h"

#define PRUNED_GUEST_FIELDS(X) \
	X(PATH, guest) \
	X(TEXTS, deleted, DOC("runs")) \
	X(NUMBER, bytes) \
	X(LIST(spared_chain), spared) \
	X(TEXTS, restoring, DOC("the chains that stay since they are being restored"))
SCHEMA(pruned_guest, PRUNED_GUEST_FIELDS);

#define PRUNE_RESULT_FIELDS(X) X(LIST(pruned_guest), guests, BARE, DOC("nothing is printed without consent"))
SCHEMA(prune_result, PRUNE_RESULT_FIELDS);

struct plan {
	const char *guest;
	struct settings settings;
	struct text_list runs; /* that go */
};
DEFINE_LIST(plan_list, struct plan);

struct prune {
	const struct ctl *ctl;
	struct backup_job_list jobs;
	struct target target;
	struct plan_list plans;
	uint64_t bytes;
	bool has_checked; /* so the records of damage may have changed */
	enum ctl_exit code;
};

/* --- the plan --- */

/* The job that counts is that of the guest's last run, as it would be for the next one. */
static struct night night_of(struct prune *p, const struct plan *plan, const struct history *h)
{
	struct night n = {&plan->settings, &p->target, .time_ms = (uint64_t)(clock_wall() / NSEC_MSEC)};

	snprintf(n.mark, sizeof(n.mark), "%s", history_last_known(h)->m.mark);
	return n;
}

/* Sets `expires`. history_unload() it in any case. */
static bool load_planned(struct prune *p, const struct plan *plan, struct history *h, struct guest_result *row)
{
	struct night n;

	if (!history_load(&p->target, plan->guest, h)) {
		p->code = CTL_FAILED;
		return false;
	}
	history_drop_absent(h);
	if (!history_last_known(h))
		return false;
	n = night_of(p, plan, h);
	return expire_plan(&n, h, row);
}

static uint64_t bytes_of(const struct run *r)
{
	uint64_t bytes = r->m.config.bytes;

	FOR_EACH_IN(s, &r->m.files)
		bytes += s->export.bytes;
	return bytes;
}

/* A run that stays and is damaged must be known as that, since the plan has counted on all others. */
static bool damage_is_known(const struct verdict *v, const struct history *h)
{
	FOR_EACH_IN(one, &v->damaged)
		for (unsigned i = 0; i < h->n; i++)
			if (strcmp(h->at[i]->name, one->run) == 0 && !h->at[i]->fault)
				return false;
	return true;
}

/* Damage changes the plan, and then more runs stay and have to be verified. */
static void plan_guest(struct prune *p, struct plan *plan)
{
	struct guest_result *row;
	struct history h;
	bool goes, again;

	do {
		struct verdict v = {0};

		row = guest_row(plan->guest, "", GUEST_SAVED);
		goes = load_planned(p, plan, &h, row);
		again = goes && verify_runs(&v, &h) && !damage_is_known(&v, &h);
		goes = goes && damage_is_known(&v, &h);
		p->has_checked |= v.runs > 0;
		if (v.faults.n > 0 || row->warnings.n > 0)
			p->code = worse(p->code, CTL_DEGRADED);
		for (unsigned i = 0; goes && i < h.n; i++)
			if (h.at[i]->expires) {
				paths_append(&plan->runs, h.at[i]->name);
				p->bytes += bytes_of(h.at[i]);
			}
		history_unload(&h);
	} while (again);
	row->deleted = plan->runs;
	row_print_retention(p->ctl->json ? stderr : stdout, row, "to delete");
	if (plan->runs.n > 0)
		LIST_APPEND(ctl_arena(), &p->plans, plan);
}

static void visit_guest(void *ctx, const struct history *h)
{
	struct prune *p = ctx;
	const struct index_entry *entry = target_entry(&p->target, h->guest);
	const struct backup_job *own = NULL;
	struct plan *plan = arena_alloc(ctl_arena(), sizeof(*plan));
	char age[TIME_TEXT_BYTES];

	FOR_EACH_IN(job, &p->jobs)
		if (strcmp(job->target, p->target.path) == 0 && job_has_guest(job, h))
			own = job;
	*plan = (struct plan){arena_text(ctl_arena(), h->guest), .settings = backup_settings(p->ctl, "", own)};
	for (unsigned i = 0; i < h->n; i++)
		if (h->at[i]->is_absent) { /* a deletion takes it out of the index, as a run does */
			ctl_warn("warning: %s", h->at[i]->fault);
			p->code = worse(p->code, CTL_DEGRADED);
		}
	if (entry && entry->gone) {
		ctl_warn("notice: %s is gone, and its backups stay until you delete %s", shown(h->guest, NULL),
		         shown(h->path, NULL));
	} else if (!plan->settings.keep) {
		fail("%s is in no job of this machine that you can read; give --keep", shown(h->path, NULL));
		p->code = CTL_FAILED;
	} else {
		fprintf(stderr, "%s: keeping the last %" PRIu64 " runs, and all of the last %s\n",
		        shown(h->guest, NULL), plan->settings.keep,
		        time_format((nsec_t)plan->settings.min_age_s * NSEC_SEC, age));
		plan_guest(p, plan);
	}
}

/* --- the deletion --- */

/* A chain that has got another run since the question stays whole. */
static void keep_what_was_not_listed(struct history *h, const struct plan *plan)
{
	for (unsigned i = 0; i < h->n; i++)
		if (h->at[i]->expires && !texts_have(&plan->runs, h->at[i]->name))
			for (unsigned k = 0; k < h->n; k++)
				h->at[k]->expires &= !h->at[k]->is_known ||
				                     strcmp(h->at[k]->m.chain, h->at[i]->m.chain) != 0;
}

static void carry_out(struct prune *p, const struct plan *plan, struct prune_result *result)
{
	struct guest_result *row = guest_row(plan->guest, "", GUEST_SAVED);
	struct history h;
	uint64_t bytes = 0;

	if (load_planned(p, plan, &h, row)) {
		const struct night n = night_of(p, plan, &h);

		keep_what_was_not_listed(&h, plan);
		if (!expire_delete(&n, &h, row))
			p->code = CTL_FAILED;
	}
	for (unsigned i = 0; i < h.n; i++)
		bytes += texts_have(&row->deleted, h.at[i]->name) ? bytes_of(h.at[i]) : 0;
	history_unload(&h);
	if (row->restoring.n > 0)
		p->code = worse(p->code, CTL_DEGRADED);
	LIST_NEW(ctl_arena(), &result->guests, .guest = row->guest, .deleted = row->deleted, .bytes = bytes,
	         .spared = row->spared, .restoring = row->restoring);
	FIELD_CLEAR(row, spared); /* they were listed before the question */
	if (!p->ctl->json)
		row_print_retention(stdout, row, "deleted");
}

/* --- the command --- */

static bool consent(const struct prune *p)
{
	fprintf(p->ctl->json ? stderr : stdout, "This deletes these runs for good, and frees %s.%s\n",
	        ctl_size_text(p->bytes),
	        p->target.is_rclone
	                ? " Go on only if rclone has uploaded the runs that stay, which may have been "
	                  "verified in its cache."
	                : "");
	return ctl_confirm(p->ctl);
}

/* Its lock keeps runs out, while restores go on. */
static bool open_target(struct prune *p, const char *given)
{
	if (!target_attach(given, TARGET_WRITE, &p->target))
		return false;
	if (p->target.is_new)
		return fail("%s has no backups that you can read; see that it is mounted", shown(given, NULL));
	if (!target_lock(&p->target))
		return false;
	target_sweep(&p->target);
	return true;
}

static enum ctl_exit prune(struct prune *p, const char *given)
{
	struct prune_result result = {0};

	if (!jobs_load(p->ctl, &p->jobs) || !open_target(p, given))
		return CTL_FAILED;
	if (!target_each(&p->target, p->ctl->arguments[1], visit_guest, p))
		p->code = CTL_FAILED;
	target_unlock(&p->target);
	if (p->plans.n > 0 && !consent(p))
		return worse(p->code, CTL_DEGRADED);
	if (p->plans.n > 0 && !target_lock(&p->target))
		return CTL_FAILED;
	FOR_EACH_IN(plan, &p->plans)
		carry_out(p, plan, &result);
	if (p->ctl->json)
		(void)PRINT_JSON(prune_result, &result);
	else if (p->plans.n == 0 && p->code != CTL_FAILED)
		puts("no chain can go; to keep fewer, lower both --keep and --min-age");
	return p->code;
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	struct prune p = {.ctl = c, .target = {.fd = -1, .lock = -1}};
	const enum ctl_exit code = prune(&p, given);

	if (p.has_checked) {
		records_note_damage(c, &p.target);
		last_backups_withdraw(c, &p.target, NULL);
	}
	target_detach(&p.target);
	return code;
}

const struct command command_backup_prune = {
	.words = "backup prune",
	.effect = COMMAND_CHANGES,
	.operands = "DIRECTORY",
	.summary = "delete old backups now, by the rules of retention",
	.help = "usage: distcloud backup prune [--keep NUMBER] [--min-age TIME] [--yes] DIRECTORY [GUEST]\n\n"
		"Deletes the chains in a target that a run would let expire, of all guests or of one. It\n"
		"verifies the runs that stay, lists those that go, and asks. A guest's last sound chain "
		"always\n"
		"stays. It needs no cluster. Exit code 1 without consent, or if it has met damage or a "
		"restore.\n\n"
		"  --keep NUMBER    the chains with the last NUMBER sound runs stay; default: as for this\n"
		"                   machine's job\n"
		"  --min-age TIME   ... and those with a younger run; default: as for that job, or none\n",
	.arguments_min = 1,
	.arguments_max = 2,
	.options = OPTIONS(&backup_keep, &backup_min_age, &option_yes),
	.flags = COMMAND_LOCAL,
	.results = RESULT(prune_result),
	.check = backup_check,
	.run = run,
};
