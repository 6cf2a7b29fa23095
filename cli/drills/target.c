/* drill target, drill revive: a machine breaks its own servers, and needs nobody to undo that.
 *
 * The fault is written down before it is made. This process undoes it at its deadline, or as soon as it sees a
 * real fault or no leader. If it hangs, a timer of the kernel kills it. However it ends, systemd runs `drill
 * revive` afterwards. And a boot starts the servers as always. */
#include "cli/drills/private.h"

#include <signal.h>
#include <time.h>
#include <unistd.h>

#define KILLED_AFTER (2 * NSEC_SEC) /* the deadline */
#define ASKS_FOR_LEAST (500 * NSEC_MSEC)
#define REVIVE_TRIES 5u

#define FOR_EACH_OWN(c, running, here) \
	for (const struct config_here *here = (c)->config->here; \
	     here < (c)->config->here + (c)->config->servers; here++) \
		if (here->kind != SERVER_ACCESS && numbers_have(&running->outline.targets, here->id))

static bool revive_one(const char *config_path, const char *name, bool killed)
{
	static struct config server;
	char file[CONFIG_PATH_MAX], why[512];

	if (!killed && service_signal(config_path, name, SIGCONT))
		return true;
	config_find_file(config_path, name, file);
	if (config_load_server(&server, file, name, 0, why, sizeof(why)) < 0)
		return fail("%s", why);
	if (!killed)
		return !files_in_use(server.directory); /* it has ended meanwhile */
	return service_start_again(config_path, name, &server);
}

/* systemd does not answer at times, as while it is upgraded. */
static bool revive_patiently(const char *config_path, const char *name, bool killed)
{
	for (unsigned tries = 1; !revive_one(config_path, name, killed); tries++) {
		if (tries == REVIVE_TRIES)
			return fail("%s is not back; repeat distcloud drill revive", name);
		sleep(1);
	}
	printf("the %s of %s is undone\n", killed ? "kill" : "pause", name);
	return true;
}

static bool revive(const char *config_path)
{
	char *text = files_exist(DRILL_BROKEN, NULL) ? files_read(DRILL_BROKEN) : NULL, *rest = NULL;
	const char *fault = text ? strtok_r(text, " ", &rest) : NULL, *name;
	bool good = true;

	while (fault && (name = strtok_r(NULL, " ", &rest)))
		good &= revive_patiently(config_path, name, strcmp(fault, "kill") == 0);
	if (fault && good)
		(void)unlink(DRILL_BROKEN);
	mem_free(text);
	return good;
}

/* --- joining in --- */

static struct number_list own_targets(const struct ctl *c, const struct running_drill *running)
{
	struct number_list ids = {0};

	FOR_EACH_OWN(c, running, here)
		if (!numbers_have(&running->ready, here->id))
			numbers_append(ctl_arena(), &ids, here->id);
	return ids;
}

/* True once the runner has all targets, and says that the fault begins. */
static bool waits_for_all(struct ctl *c, struct watch *w)
{
	const nsec_t end = clock_boottime() + PREPARE_WITHIN;
	char why[WHY_BYTES] = "";
	bool begins = false;

	while (!begins && !why[0] && clock_boottime() < end) {
		CTL_ARENA_SCOPE;
		struct cluster_status *status = watch_look(c, w, TROUBLE_LASTS, why);
		const struct running_drill *running = drill_running(status, w->id);

		begins = !why[0] && !w->since && running->phase == DRILL_PHASE_FAULT;
		if (running->phase == DRILL_PHASE_RECOVERY && !why[0])
			fail_into(why, "it is over");
		if (!begins)
			ask_pause(c->ask, LOOK_EVERY / 2);
	}
	if (!begins)
		(void)drill_note(c, (struct drill_order){.id = w->id,
		                                         .why = why[0] ? why : "its fault did not begin"});
	return begins;
}

/* --- the fault --- */

static bool write_down(const struct ctl *c, const struct running_drill *running, bool kill)
{
	char text[(CONFIG_HERE_MAX + 1) * (CONFIG_NAME_MAX + 1)];
	int len = snprintf(text, sizeof(text), "%s ", kill ? "kill" : "pause");

	FOR_EACH_OWN(c, running, here)
		len += snprintf(text + len, sizeof(text) - (size_t)len, "%s ", here->name);
	return files_write(DRILL_BROKEN, text, (size_t)len, 0644);
}

static bool arm(timer_t *timer, nsec_t after)
{
	struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
	const struct itimerspec when = {.it_value = {after / NSEC_SEC, after % NSEC_SEC}};

	return (timer_create(CLOCK_BOOTTIME, &event, timer) == 0 &&
	        timer_settime(*timer, 0, &when, NULL) == 0) ||
	       fail("cannot set a timer: %s", err_text(-errno));
}

static void hold(struct ctl *c, struct watch *w, nsec_t deadline, char why[WHY_BYTES])
{
	bool over = false;

	while (!over && !why[0] && clock_boottime() < deadline) {
		CTL_ARENA_SCOPE;
		struct cluster_status *status;

		c->timeout = MAX(MIN(deadline - clock_boottime(), LEADER_WITHIN), ASKS_FOR_LEAST);
		status = watch_look(c, w, TROUBLE_LASTS, why);
		over = drill_running(status, w->id)->phase == DRILL_PHASE_RECOVERY;
		if (!over && !why[0])
			ask_pause(c->ask, MAX(MIN(deadline - clock_boottime(), LOOK_EVERY), 0));
	}
	c->timeout = LEADER_WITHIN;
}

static bool take_part(struct ctl *c, struct watch *w, const struct running_drill *running)
{
	const nsec_t length = (nsec_t)MIN(running->outline.length_ms, LENGTH_MOST_MS) * NSEC_MSEC;
	const nsec_t deadline = clock_boottime() + length;
	const bool kill = strcmp(running->outline.fault, "kill") == 0;
	char why[WHY_BYTES] = "";
	timer_t timer;
	bool good;

	if (!write_down(c, running, kill) || !arm(&timer, length + KILLED_AFTER))
		return false;
	FOR_EACH_OWN(c, running, here) {
		printf("%s of %s for %g s, by a drill from %s\n", kill ? "kill" : "pause", here->name,
		       (double)length / NSEC_SEC, running->outline.host);
		if (!why[0] && !service_signal(c->config_path, here->name, kill ? SIGKILL : SIGSTOP))
			fail_into(why, "the machine of server %" PRIu32 " cannot stop it", here->id);
	}
	hold(c, w, deadline, why);
	printf("%s\n", why[0] ? why : "the time is over");
	(void)timer_delete(timer);
	good = revive(c->config_path);
	if (why[0])
		(void)drill_note(c, (struct drill_order){.id = w->id, .why = why});
	return good;
}

/* It says that it is ready only once for each drill, so no fault is made twice. */
static enum ctl_exit ctl_drill_target(struct ctl *c, const char *unused UNUSED)
{
	char why[WHY_BYTES];
	struct drill_state state;
	const struct running_drill *running = &state.running;
	struct number_list own;
	struct watch w = {0};
	bool good = true;

	setvbuf(stdout, NULL, _IOLBF, 0);
	drill_catch_signals();
	if (!revive(c->config_path))
		return CTL_FAILED;
	if (!drill_step(c, (struct drill_order){0}, &state, why))
		return fail_with(CTL_FAILED, "%s", why);
	own = own_targets(c, running);
	w.id = running->id;
	c->timeout = LEADER_WITHIN;
	if (running->phase == DRILL_PHASE_PREPARING && own.n > 0 &&
	    drill_note(c, (struct drill_order){.id = w.id, .ready = own}) && waits_for_all(c, &w))
		good = take_part(c, &w, running);
	return good ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit ctl_drill_revive(struct ctl *c, const char *unused UNUSED)
{
	return revive(c->config_path) ? CTL_OK : CTL_FAILED;
}

const struct command command_drill_target = {
	.words = "drill target",
	.effect = COMMAND_CHANGES,
	.summary = "this machine's part of a drill; systemd runs it",
	.help = "usage: distcloud drill target\n\n"
	        "If the leader has a drill for servers of this machine, it pauses or kills them, watches the\n"
	        "cluster, and undoes that. distcloud-fault.service runs it.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_drill_target,
};

const struct command command_drill_revive = {
	.words = "drill revive",
	.effect = COMMAND_CHANGES,
	.summary = "undo a drill's fault on this machine, without a leader",
	.help = "usage: distcloud drill revive\n\n"
	        "Resumes or starts the servers of this machine that a drill has paused or killed, and no\n"
	        "others. It asks no server.\n",
	.flags = COMMAND_LOCAL,
	.run = ctl_drill_revive,
};
