/* How the keeper starts a server, and what it sets up for itself before. */
#include "access-server/keeper/private.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/mem.h"

#define OOM_SCORE "/proc/self/oom_score_adj"
#define OOM_NEVER "-1000"

/* Lowering it takes CAP_SYS_RESOURCE. */
static void set_oom_score(const char *text)
{
	const int fd = open(OOM_SCORE, O_WRONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	(void)!write(fd, text, strlen(text));
	close(fd);
}

static int get_oom_score(void)
{
	FILE *f = fopen(OOM_SCORE, "re");
	int score = 0;

	if (!f)
		return 0;
	(void)!fscanf(f, "%d", &score);
	fclose(f);
	return score;
}

void children_prepare(struct keeper *k)
{
	static const int caught[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2, SIGCHLD};
	sigset_t set;

	sigemptyset(&set);
	for (unsigned i = 0; i < ARRAY_LEN(caught); i++)
		sigaddset(&set, caught[i]);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGCHLD, SIG_DFL);
	k->signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	CHECK(k->signals >= 0);
	/* As it was called, so that a symbolic link may lead to the next release. The directory never
	 * changes. */
	snprintf(k->path, sizeof(k->path), "%s", (const char *)getauxval(AT_EXECFN));
	k->oom_score = get_oom_score();
	set_oom_score(OOM_NEVER);
	prctl(PR_SET_NAME, KEEPER_NAME);
}

/* Only the keeper talks to systemd. */
static char **environment_with(char *variable)
{
	size_t n = 0, used = 0;
	char **all;

	while (environ[n])
		n++;
	all = mem_new_array(n + 2, sizeof(*all));
	for (size_t i = 0; i < n; i++)
		if (strncmp(environ[i], "NOTIFY_SOCKET=", 14) != 0 && strncmp(environ[i], "LISTEN_", 7) != 0)
			all[used++] = environ[i];
	all[used] = variable;
	return all;
}

/* System calls only, because this is a forked copy of a process with threads. */
static NORETURN void run(const struct keeper *k, int program, int socket, char **environment, const char *score,
                         pid_t keeper)
{
	sigset_t none;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != keeper)
		_exit(1);
	set_oom_score(score);
	fcntl(socket, F_SETFD, 0);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	fexecve(program, k->argv, environment);
	_exit(CHILD_NOT_EXECUTED);
}

void child_start(struct keeper *k, struct child *c, const struct build *v, struct keeper_word word)
{
	const pid_t keeper = getpid();
	char variable[64], score[16], **environment;
	int pair[2], fd[KEPT_KINDS];

	*c = (struct child){.socket = -1, .since = clock_boottime(), .careful = word.flags & KEEPER_CAREFUL};
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return;
	memcpy(fd, k->kept, sizeof(fd));
	fd[KEPT_CONFIG] = v->config;
	snprintf(variable, sizeof(variable), KEEPER_SOCKET "=%d", pair[1]);
	snprintf(score, sizeof(score), "%d", k->oom_score);
	environment = environment_with(variable);
	c->pid = keeper_say(pair[0], word, fd) < 0 ? -1 : fork();
	if (c->pid == 0)
		run(k, v->program, pair[1], environment, score, keeper);
	mem_free(environment);
	close(pair[1]);
	c->socket = pair[0];
	if (c->pid < 0)
		child_gone(c);
}

void child_gone(struct child *c)
{
	if (c->socket >= 0)
		close(c->socket);
	c->socket = -1;
	c->pid = 0;
}

void build_close(struct build *v)
{
	if (v->program >= 0)
		close(v->program);
	if (v->config >= 0)
		close(v->config);
	*v = NO_BUILD;
}

/* So that whoever has started the keeper sees how the server has ended. */
void end_as(int wait_status)
{
	sigset_t one;

	if (WIFEXITED(wait_status))
		exit(WEXITSTATUS(wait_status));
	setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
	signal(WTERMSIG(wait_status), SIG_DFL);
	sigemptyset(&one);
	sigaddset(&one, WTERMSIG(wait_status));
	sigprocmask(SIG_UNBLOCK, &one, NULL);
	raise(WTERMSIG(wait_status));
	exit(1);
}
