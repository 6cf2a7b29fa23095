/* What the keeper does when a signal comes, or a child ends.
 *
 *   SIGHUP            the installed program checks the configuration; then the server is killed, and it follows
 *   a start fails     the previous program and configuration go on; also if the new server does not reach the
 *                     cluster, which the previous one did
 *   none can start    programs wait, and the keeper tries on, until it is reloaded or stopped
 *   the server dies   the same program follows, with the configuration that it had
 *   it hangs          it is killed (watchdog.h), and that counts as its death
 *   it faults twice   within 10 s: a new program gives way to the previous one. Otherwise the next server is
 *                     careful, and the one after that drops what the careful one was working on
 *   nothing helps     the keeper ends, and with it the connection
 *   the server exits  so does the keeper, with the same status */
#include "access-server/keeper/private.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "access-server/fuse/mount/guard_sys.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/server/service_sys.h"

#define FAULTS_WITHIN (10 * NSEC_SEC)
#define NEW_FOR (600 * NSEC_SEC)     /* so long a program is suspected, and not the requests */
#define STARTS_WITHIN (10 * NSEC_SEC) /* doubles with each failed start, ... */
#define DOUBLINGS_MAX 3u              /* ... since the machine may only be overloaded */
#define REACHES_WITHIN (10 * NSEC_SEC)
#define HANGS_FORGOTTEN (3600 * NSEC_SEC) /* by a server that has answered for so long */
#define SHORT_LIFE (2 * NSEC_SEC)
#define SHORT_LIVES_MAX 8
#define FAILED_STARTS_MAX 8u
#define PAUSE (20 * NSEC_MSEC)       /* doubles with each failed start */

static bool keeps(const struct keeper *k)
{
	return k->kept[KEPT_MEMORY] >= 0;
}

static bool is_stuck(const struct keeper *k)
{
	return k->failed_starts == FAILED_STARTS_MAX;
}

static void answer(struct keeper *k, enum reload_answer a)
{
	if (k->asker)
		(void)sigqueue(k->asker, RELOAD_ANSWER, (union sigval){.sival_int = (int)a});
	k->asker = 0;
}

static void tell_stop(const struct keeper *k)
{
	const struct keeper_word word = {.says = k->stops > 1 ? KEEPER_STOP_NOW : KEEPER_STOP};

	if (k->stops > 0 && k->server.socket >= 0)
		(void)!keeper_say(k->server.socket, word, NULL); /* if it is dying, the next one is told */
}

static void tell_refused(struct keeper *k)
{
	k->word.flags |= KEEPER_REFUSED;
	if (k->server.socket >= 0)
		(void)!keeper_say(k->server.socket, (struct keeper_word){.says = KEEPER_REFUSES}, NULL);
}

static void stop(struct keeper *k)
{
	service_tell("STOPPING=1");
	k->stops++;
	tell_stop(k);
}

static const char *how(const struct child *c, int status, char text[48])
{
	if (c->late)
		snprintf(text, 48, "killed, since it hung for %d s", (int)(c->late / NSEC_SEC));
	else if (status == W_EXITCODE(CHILD_NOT_EXECUTED, 0))
		snprintf(text, 48, "missing, not executable, or a script");
	else if (WIFEXITED(status))
		snprintf(text, 48, "exit status %d", WEXITSTATUS(status));
	else
		snprintf(text, 48, "signal %d, %s", WTERMSIG(status), strsignal(WTERMSIG(status)));
	return text;
}

/* --- servers that end --- */

static NORETURN void give_up(struct keeper *k, int status, const char *why)
{
	log_error("keeper.ends",
	          "%s: the mount ends, programs there get errors, and what they have not synced is "
	          "lost. Report this, with the log",
	          why);
	answer(k, RELOAD_FAILED);
	end_as(status); /* the guard ends the connection */
}

static void go_back(struct keeper *k, const char *why)
{
	log_error("keeper.previous", "%s: the previous program goes on, with the configuration that it had",
	          why);
	k->word.flags |= KEEPER_REFUSED;
	k->short_lives = 0;
	k->faulted_at = 0;
	if (k->replacing) {
		if (is_stuck(k))
			answer(k, RELOAD_FAILED);
		else
			k->failed_starts = 0;
		build_close(&k->next);
		k->replacing = false;
		return;
	}
	k->failed_starts = 0;
	k->on_trial = false;
	build_close(&k->good);
	k->good = k->previous;
	k->previous = NO_BUILD;
}

static void start_failed(struct keeper *k, int status)
{
	const bool killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL && !k->server.late;
	char text[48];

	log_error("keeper.start", "the next server has ended before it served (%s)",
	          how(&k->server, status, text));
	k->start_at =
		clock_boottime() + (k->replacing && (!killed || is_stuck(k)) ? 0 : PAUSE << k->failed_starts);
	if (killed)
		return;
	if (k->replacing) {
		go_back(k, "the new one cannot start");
		return;
	}
	k->failed_starts = MIN(k->failed_starts + 1, FAILED_STARTS_MAX);
	if (!is_stuck(k))
		return;
	if (k->previous.program >= 0) {
		go_back(k, "the server cannot start");
		return;
	}
	if (k->stops > 0)
		give_up(k, status, "no server can start, and the keeper was told to stop");
	log_error("keeper.waits",
	          "no server can start, so programs on the mount wait: remove the cause that is "
	          "logged above, or install another program and reload");
	k->on_trial = false;
	if (!k->check.pid)
		answer(k, RELOAD_FAILED);
}

static bool is_fault(int signum)
{
	return signum == SIGABRT || signum == SIGSEGV || signum == SIGBUS || signum == SIGILL ||
	       signum == SIGFPE || signum == SIGTRAP;
}

static void crashed(struct keeper *k, int status, nsec_t now)
{
	const bool fault = is_fault(WTERMSIG(status)), brief = now < k->server.since + SHORT_LIFE;
	const bool again = fault && k->faulted_at && now < k->faulted_at + FAULTS_WITHIN;
	char text[48];

	log_error("keeper.crash", "the server has died (%s): the next one goes on with its mount",
	          how(&k->server, status, text));
	k->word.crashes++;
	k->word.crashed_at = now;
	k->start_at = now + (brief ? PAUSE : 0);
	if (!fault)
		return;
	k->faulted_at = now;
	k->short_lives = brief && again ? k->short_lives + 1 : 0;
	if (again && k->previous.program >= 0 && now < k->replaced_at + NEW_FOR)
		go_back(k, "the new program crashes again and again");
	else if (k->short_lives == SHORT_LIVES_MAX)
		give_up(k, status, "the server crashes again and again, and no request is to blame");
	else if (again || k->server.careful)
		k->word.flags |= (again ? KEEPER_CAREFUL : 0u) | (k->server.careful ? KEEPER_BLAME : 0u);
}

/* No server runs. */
static void hand_over_if_due(struct keeper *k)
{
	if (!k->handing_over || k->check.pid || k->stops > 0)
		return;
	guard_stop(k->guard);
	systemd_hand_over(k);
	end_as(0);
}

static void server_ended(struct keeper *k, int status)
{
	const nsec_t now = clock_boottime();
	const bool ready = k->server.ready, planned = k->replacing || k->going_back;

	child_gone(&k->server);
	k->going_back = false;
	if (!keeps(k) || (ready && WIFEXITED(status))) {
		guard_stop(k->guard);
		end_as(status);
	}
	if (!ready) {
		start_failed(k, status);
		if (is_stuck(k))
			hand_over_if_due(k);
		return;
	}
	k->word.died_at = k->start_at = now;
	k->word.restarts++;
	k->word.flags &= ~(unsigned)(KEEPER_CAREFUL | KEEPER_BLAME);
	hand_over_if_due(k);
	if (!planned)
		crashed(k, status, now);
}

static void start_server(struct keeper *k)
{
	struct keeper_word word = k->word;

	k->start_at = 0;
	word.says = KEEPER_START;
	word.flags |= KEEPER_HOLDS_NBD | KEEPER_WATCHES;
	if (k->replacing)
		word.flags &= ~(unsigned)KEEPER_REFUSED;
	child_start(k, &k->server, k->replacing ? &k->next : &k->good, word);
	if (k->server.pid)
		tell_stop(k);
	else
		server_ended(k, W_EXITCODE(1, 0));
}

/* --- a new program --- */

static void open_next(struct keeper *k)
{
	build_close(&k->next);
	k->next.program = open(k->path, O_RDONLY | O_CLOEXEC);
}

/* The server is killed for the next program, or the next keeper. One that is still starting goes on until it is
 * ready, unless none has been for long. */
static void replace(struct keeper *k)
{
	k->replacing = !k->handing_over;
	if (k->server.pid && (k->server.ready || is_stuck(k)))
		kill(k->server.pid, SIGKILL);
	else if (is_stuck(k))
		k->start_at = clock_boottime();
}

static void checked(struct keeper *k, int status)
{
	const bool remount = status == W_EXITCODE(KEEPER_EXIT_REMOUNT, 0);
	char text[48];

	child_gone(&k->check);
	k->next_broken = status != 0;
	if (status != 0 && !remount) {
		log_error("keeper.refused",
		          "%s does not start (%s), or not with this configuration: the running program goes on",
		          k->path, how(&k->check, status, text));
		tell_refused(k);
	}
	if (k->handing_over && remount) {
		log_warn("keeper.remount", "this restart ends the mount: programs there will get errors");
		stop(k);
	} else if (k->stops > 0 || (status != 0 && !k->handing_over)) {
		answer(k, remount ? RELOAD_REMOUNT : RELOAD_FAILED);
	} else if (!k->handing_over && !is_stuck(k) && !(k->server.pid && k->server.ready)) {
		answer(k, RELOAD_BUSY);
	} else {
		replace(k);
	}
}

static void check_next(struct keeper *k)
{
	open_next(k);
	child_start(k, &k->check, &k->next, (struct keeper_word){.says = KEEPER_CHECK, .level = k->word.level});
	if (!k->check.pid)
		checked(k, W_EXITCODE(1, 0));
}

static void reload(struct keeper *k, pid_t asker)
{
	const pid_t other = k->asker;

	k->asker = asker;
	if (k->stops > 0 || k->check.pid || k->replacing || k->handing_over || k->on_trial || k->going_back ||
	    !keeps(k)) {
		answer(k, RELOAD_BUSY);
		k->asker = other;
		return;
	}
	log_info("keeper.reload", "replacing the server by %s", k->path);
	check_next(k);
}

static void restart(struct keeper *k)
{
	if (k->stops > 0 || !keeps(k)) {
		stop(k);
		return;
	}
	k->handing_over = true;
	if (!k->check.pid && !k->replacing)
		check_next(k);
}

/* --- what servers say --- */

/* A finished upgrade has no way back: the cluster would refuse the previous program. */
static void on_level(struct keeper *k, uint32_t level)
{
	k->word.level = MAX(k->word.level, level);
	if (k->previous.level < k->word.level)
		build_close(&k->previous);
}

static void on_touch(struct keeper *k, bool in_touch)
{
	k->word.flags = (k->word.flags & ~(unsigned)KEEPER_IN_TOUCH) | (in_touch ? KEEPER_IN_TOUCH : 0u);
	if (in_touch && k->on_trial) {
		k->on_trial = false;
		answer(k, RELOAD_DONE);
	}
}

static void on_answer(struct keeper *k)
{
	const nsec_t now = clock_boottime();

	watchdog_answered(&k->server.watchdog, now);
	if (now > k->server.since + HANGS_FORGOTTEN)
		k->hangs = 0;
}

static void on_ready(struct keeper *k, const struct keeper_word *word, int fd[KEPT_KINDS])
{
	char name[32];

	if (k->replacing) {
		build_close(&k->previous);
		k->previous = k->good;
		k->good = k->next;
		k->next = NO_BUILD;
		k->replaced_at = clock_boottime();
		k->faulted_at = 0;
		k->on_trial = k->word.flags & KEEPER_IN_TOUCH;
		k->word.flags &= ~(unsigned)KEEPER_REFUSED;
	}
	k->good.level = k->word.level_known = word->level_known;
	on_level(k, word->level);
	if (!k->on_trial && !k->check.pid) /* or a reload has come while the successor of a crash started */
		answer(k, k->replacing ? RELOAD_DONE : RELOAD_FAILED);
	if (k->good.config < 0) {
		k->good.config = fd[KEPT_CONFIG];
		fd[KEPT_CONFIG] = -1;
	}
	if (!keeps(k)) {
		for (unsigned i = 0; i < KEPT_CONFIG; i++) {
			k->kept[i] = fd[i];
			fd[i] = -1;
		}
		k->guard = guard_start(k->kept[KEPT_ABORT]);
	}
	for (unsigned i = KEPT_NBD_IN; i <= KEPT_NBD_OUT; i++) { /* any server may be the first with NBD */
		if (k->kept[i] >= 0)
			continue;
		k->kept[i] = fd[i];
		fd[i] = -1;
	}
	snprintf(name, sizeof(name), "access %" PRIu32, word->server);
	log_init(name, LOG_INFO);
	k->server.ready = true;
	k->replacing = false;
	k->failed_starts = 0;
	if (k->stops == 0)
		service_tell("READY=1");
	if (k->handing_over && !k->check.pid && k->stops == 0)
		check_next(k);
}

static void hear_server(struct keeper *k)
{
	struct pollfd p = {.fd = k->server.socket, .events = POLLIN};
	struct keeper_word word;
	int fd[KEPT_KINDS];

	while (k->server.socket >= 0 && poll(&p, 1, 0) > 0) {
		if (!keeper_hear(k->server.socket, &word, fd)) {
			close(k->server.socket);
			k->server.socket = -1;
		} else if (word.says == SERVER_READY) {
			on_ready(k, &word, fd);
		} else if (word.says == SERVER_BLAMED) {
			k->short_lives = 0;
		} else if (word.says == SERVER_LEVEL) {
			on_level(k, word.level);
		} else if (word.says == SERVER_IN_TOUCH || word.says == SERVER_CUT_OFF) {
			on_touch(k, word.says == SERVER_IN_TOUCH);
		} else if (word.says == SERVER_ANSWERS) {
			on_answer(k);
		} else if (word.says == SERVER_LEAVES) {
			k->server.watchdog = (struct watchdog){0};
		}
		kept_close(fd);
	}
}

/* --- the loop --- */

static void reap(struct keeper *k)
{
	int status;

	if (k->check.pid && waitpid(k->check.pid, &status, WNOHANG) > 0)
		checked(k, status);
	if (k->server.pid && waitpid(k->server.pid, &status, WNOHANG) > 0) {
		hear_server(k); /* its last words count */
		server_ended(k, status);
	}
}

static void on_signal(struct keeper *k, const struct signalfd_siginfo *s)
{
	if (s->ssi_signo == SIGINT && systemd_restarts_with_sigint())
		restart(k);
	else if (s->ssi_signo == SIGINT || s->ssi_signo == SIGTERM)
		stop(k);
	else if (s->ssi_signo == SIGHUP)
		reload(k, s->ssi_code == SI_QUEUE ? (pid_t)s->ssi_pid : 0);
	else if (s->ssi_signo == SIGUSR1 && k->server.pid && k->server.ready)
		kill(k->server.pid, SIGUSR1);
}

/* Returns when to look again. The first server may take any time, as nobody waits for its mount yet. */
static nsec_t end_if_late(const struct keeper *k, struct child *c, nsec_t now)
{
	const nsec_t within = STARTS_WITHIN << MIN(k->failed_starts, DOUBLINGS_MAX);

	if (!c->pid || c->ready || !keeps(k))
		return NSEC_NEVER;
	if (now < c->since + within)
		return c->since + within;
	c->late = within;
	kill(c->pid, SIGKILL);
	return NSEC_NEVER;
}

/* The same. One wrong address would otherwise stop all programs on the mount. */
static nsec_t end_trial(struct keeper *k, nsec_t now)
{
	if (!k->on_trial || !k->server.pid || !k->server.ready || k->stops > 0 || k->handing_over)
		return NSEC_NEVER;
	if (now < k->server.since + REACHES_WITHIN)
		return k->server.since + REACHES_WITHIN;
	if (k->previous.program < 0) {
		k->on_trial = false;
		answer(k, RELOAD_DONE);
		return NSEC_NEVER;
	}
	go_back(k, "the new server does not reach the cluster");
	k->going_back = true;
	kill(k->server.pid, SIGKILL);
	return NSEC_NEVER;
}

/* The same. SIGKILL also ends a server that is stopped, and blames no request. */
static nsec_t end_if_hung(struct keeper *k, nsec_t now)
{
	struct child *c = &k->server;

	if (!c->pid || c->socket < 0)
		return NSEC_NEVER;
	switch (watchdog_tick(&c->watchdog, k->hangs, now)) {
	case WATCHDOG_WAIT:
		break;
	case WATCHDOG_ASK: /* this fails only if the server is dying */
		(void)!keeper_say(c->socket, (struct keeper_word){.says = KEEPER_ASKS}, NULL);
		break;
	case WATCHDOG_KILL:
		c->late = c->watchdog.silent_ticks * WATCHDOG_TICK;
		k->hangs++;
		kill(c->pid, SIGKILL);
		break;
	}
	return c->watchdog.due ? c->watchdog.due : NSEC_NEVER;
}

static void turn(struct keeper *k)
{
	const nsec_t now = clock_boottime();
	const nsec_t late = MIN(end_if_late(k, &k->server, now), end_if_late(k, &k->check, now));
	const nsec_t tried = end_trial(k, now);
	const nsec_t watched = end_if_hung(k, now);
	const nsec_t due = MIN(MIN(MIN(late, tried), watched), k->start_at ? k->start_at : NSEC_NEVER);
	struct pollfd p[] = {{.fd = k->signals, .events = POLLIN}, {.fd = k->server.socket, .events = POLLIN}};
	struct signalfd_siginfo s;

	(void)poll(p, ARRAY_LEN(p), due == NSEC_NEVER ? -1 : (int)DIV_UP(MAX(due - now, 0), NSEC_MSEC));
	hear_server(k);
	while (read(k->signals, &s, sizeof(s)) == sizeof(s))
		on_signal(k, &s);
	reap(k);
	if (k->start_at && clock_boottime() >= k->start_at)
		start_server(k);
}

int keeper_main(char **argv)
{
	static struct keeper k = {.server.socket = -1, .check.socket = -1};

	k.argv = argv;
	k.next = k.previous = k.good = NO_BUILD;
	memset(k.kept, -1, sizeof(k.kept));
	children_prepare(&k);
	log_init("access", LOG_INFO);
	log_never_block();
	k.good.program = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
	if (k.good.program < 0) {
		log_plain(LOG_ERROR, "distcloud-access: /proc is not mounted, and the server needs it");
		return 1;
	}
	if (systemd_take_over(&k)) {
		k.guard = guard_start(k.kept[KEPT_ABORT]);
		k.replacing = true;
		open_next(&k);
	}
	start_server(&k);
	for (;;)
		turn(&k);
}
