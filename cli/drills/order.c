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

bool drill_lists(const json_t *o, const char *key, uint64_t id)
{
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(o, key), i, one)
		if ((uint64_t)json_integer_value(one) == id)
			return true;
	return false;
}

const json_t *drill_running(const json_t *state, uint64_t id)
{
	const json_t *running = json_object_get(state, "running");

	return ctl_number(running, "id") == id ? running : NULL;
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

json_t *drill_step(struct ctl *c, const char *step, uint64_t id, json_t *args, char why[WHY_BYTES])
{
	const nsec_t end = clock_boottime() + c->timeout;
	json_t *reply = NULL;
	bool again;
	int rc;

	args = args ? args : json_object();
	if (step)
		json_object_set_new(args, "step", json_string(step));
	json_object_set_new(args, "id", json_integer((json_int_t)id));
	for (;; ask_pause(c->ask, AGAIN_AFTER)) {
		rc = ctl_ask_leader(c, "drill", args, &reply);
		again = json_object_get(reply, "again") || ctl_is(reply, "code", "MOVED");
		if (!again || clock_boottime() > end)
			break;
		json_decref(reply);
	}
	json_decref(args);
	if (rc == 0 && !again)
		return reply;
	fail_into(why, "%s", rc == -EREMOTEIO ? ctl_text(reply, "error") : "the leader does not answer");
	json_decref(reply);
	return NULL;
}

bool drill_note(struct ctl *c, uint64_t id, json_t *args)
{
	char why[WHY_BYTES];
	json_t *state = drill_step(c, "note", id, args, why);

	json_decref(state);
	return state != NULL;
}

bool drill_renew(struct ctl *c, uint64_t id, nsec_t *due)
{
	if (clock_boottime() < *due || !drill_note(c, id, json_pack("{s:b}", "renew", true)))
		return false;
	*due = clock_boottime() + RENEW_EVERY;
	return true;
}

/* --- the watch --- */

/* The leader marks the problems that the drill has caused. */
static bool finds_trouble(const struct cluster_status *status, const json_t *running, char why[WHY_BYTES])
{
	const json_t *o;
	size_t i;

	if (!status)
		return !fail_into(why, "no leader has answered for %d s", (int)(LEADER_WITHIN / NSEC_SEC));
	FOR_EACH_IN(p, &status->problems)
		if (!p->drill)
			return !fail_into(why, "a real fault has appeared: %s", p->text);
	json_array_foreach(json_object_get(running, "targets"), i, o)
		if (drill_phase_of(running) != DRILL_PHASE_RECOVERY &&
		    is_in_a_home(status, (uint64_t)json_integer_value(o)))
			return !fail_into(why, "its site has become a home of local durability");
	return false;
}

struct cluster_status *watch_look(struct ctl *c, struct watch *w, nsec_t lasting, char why[WHY_BYTES])
{
	const nsec_t asked = clock_boottime();
	struct cluster_status *status = ctl_get_status(c);
	const json_t *running = drill_running(status_section(status, "drill"), w->id);
	char trouble[WHY_BYTES];

	if (!finds_trouble(status, running, trouble))
		w->since = 0;
	else if (!w->since)
		w->since = status ? clock_boottime() : asked;
	if (why[0])
		return status;
	if (*ctl_text(running, "why"))
		fail_into(why, "%s", ctl_text(running, "why"));
	else if (status && !running)
		fail_into(why, "the command that runs it has been silent for too long");
	else if (w->since && clock_boottime() - w->since >= (status ? lasting : MAX(lasting, LEADER_WITHIN)))
		fail_into(why, "%s", trouble);
	else if (interrupted)
		fail_into(why, "it was interrupted");
	return status;
}
