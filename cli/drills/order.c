/* The drill as the leader keeps it, and the watch for real faults. */
#include "cli/drills/private.h"

#include "common/base/text.h"

#include <signal.h>
#include <sys/random.h>

#define RENEW_EVERY (5 * NSEC_SEC)
#define AGAIN_AFTER (50 * NSEC_MSEC)
#define ID_BITS 52 /* so that any reader of JSON has it exactly */

static volatile sig_atomic_t interrupted;

uint64_t drill_new_id(void)
{
	uint64_t id;

	if (getrandom(&id, sizeof(id), 0) != (ssize_t)sizeof(id))
		id = clock_wall();
	return id % (UINT64_C(1) << ID_BITS) | 1;
}

const struct running_drill *drill_running(const struct cluster_status *status, uint64_t id)
{
	static const struct running_drill none = {.why = ""};

	return status && status->drill.running.id == id ? &status->drill.running : &none;
}

static void on_signal(int number UNUSED)
{
	interrupted = 1;
}

void drill_catch_signals(void)
{
	const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};

	(void)sigaction(SIGINT, &action, NULL);
	(void)sigaction(SIGTERM, &action, NULL);
	(void)sigaction(SIGHUP, &action, NULL);
}

bool drill_is_interrupted(void)
{
	return interrupted;
}

/* --- steps --- */

bool drill_step(struct ctl *c, struct drill_order order, struct drill_state *out, char why[WHY_BYTES])
{
	const nsec_t end = clock_boottime() + c->timeout;
	struct admin_refusal refusal;
	bool again;
	int rc;

	for (;; ask_pause(c->ask, AGAIN_AFTER)) {
		rc = TRY_LEADER(c, drill, &order, out, &refusal);
		again = out->again || strcmp(refusal.code, "MOVED") == 0;
		if (!again || clock_boottime() > end)
			break;
	}
	return (rc == 0 && !again) ||
	       fail_into(why, "%s", rc == -EREMOTEIO ? refusal.error : "the leader does not answer");
}

bool drill_note(struct ctl *c, struct drill_order note)
{
	CTL_ARENA_SCOPE;
	struct drill_state state;
	char why[WHY_BYTES];

	note.step = DRILL_STEP_NOTE;
	return drill_step(c, note, &state, why);
}

bool drill_renew(struct ctl *c, uint64_t id, nsec_t *due)
{
	if (clock_boottime() < *due || !drill_note(c, (struct drill_order){.id = id, .renew = true}))
		return false;
	*due = clock_boottime() + RENEW_EVERY;
	return true;
}

/* --- the watch --- */

/* The leader marks the problems that the drill has caused. */
static bool finds_trouble(const struct cluster_status *status, const struct running_drill *running,
                          char why[WHY_BYTES])
{
	if (!status)
		return !fail_into(why, "no leader has answered for %d s", (int)(LEADER_WITHIN / NSEC_SEC));
	FOR_EACH_IN(p, &status->problems)
		if (!p->drill)
			return !fail_into(why, "a real fault has appeared: %s", p->text);
	for (size_t i = 0; i < running->outline.targets.n; i++)
		if (running->phase != DRILL_PHASE_RECOVERY &&
		    is_in_a_home(status, running->outline.targets.at[i]))
			return !fail_into(why, "its site has become a home of local durability");
	return false;
}

struct cluster_status *watch_look(struct ctl *c, struct watch *w, nsec_t lasting, char why[WHY_BYTES])
{
	const nsec_t asked = clock_boottime();
	struct cluster_status *status = ctl_get_status(c);
	const struct running_drill *running = drill_running(status, w->id);
	char trouble[WHY_BYTES];

	if (!finds_trouble(status, running, trouble))
		w->since = 0;
	else if (!w->since)
		w->since = status ? clock_boottime() : asked;
	if (why[0])
		return status;
	if (*running->why)
		fail_into(why, "%s", running->why);
	else if (status && !running->id)
		fail_into(why, "the command that runs it has been silent for too long");
	else if (w->since && clock_boottime() - w->since >= (status ? lasting : MAX(lasting, LEADER_WITHIN)))
		fail_into(why, "%s", trouble);
	else if (interrupted)
		fail_into(why, "it was interrupted");
	return status;
}
