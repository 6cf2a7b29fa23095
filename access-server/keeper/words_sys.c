/* What keeper and server say to each other, and `distcloud-access --reload` to the keeper. */
#include "access-server/keeper/private.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/descriptors.h"

int keeper_say(int socket, struct keeper_word word, const int fd[KEPT_KINDS])
{
	int sent[KEPT_KINDS];
	unsigned n = 0;

	word.kept = 0;
	for (unsigned i = 0; fd && i < KEPT_KINDS; i++) {
		if (fd[i] < 0)
			continue;
		word.kept |= 1u << i;
		sent[n++] = fd[i];
	}
	return descriptors_send(socket, &word, sizeof(word), sent, n);
}

bool keeper_hear(int socket, struct keeper_word *word, int fd[KEPT_KINDS])
{
	int got[DESCRIPTORS_MAX], len;
	unsigned n, taken = 0;

	*word = (struct keeper_word){0};
	len = descriptors_receive(socket, word, sizeof(*word), got, &n);
	for (unsigned i = 0; i < KEPT_KINDS; i++)
		fd[i] = word->kept >> i & 1 && taken < n ? got[taken++] : -1;
	while (taken < n)
		close(got[taken++]);
	return len > 0;
}

void kept_close(int fd[KEPT_KINDS])
{
	for (unsigned i = 0; i < KEPT_KINDS; i++) {
		if (fd[i] >= 0)
			close(fd[i]);
		fd[i] = -1;
	}
}

/* --- reload --- */

/* SIGHUP would kill a server of a release without keepers. */
static bool is_keeper(long pid)
{
	char path[64], name[32] = "";
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%ld/comm", pid);
	f = fopen(path, "re");
	if (!f)
		return false;
	(void)!fgets(name, sizeof(name), f);
	fclose(f);
	return strcmp(name, KEEPER_NAME "\n") == 0;
}

static int fail(const char *why)
{
	fprintf(stderr, "distcloud-access: %s\n", why);
	return 1;
}

int keeper_reload(const char *text)
{
	static const char *const why[] = {
		[RELOAD_BUSY] = "the server is starting, stopping or being replaced: try again",
		[RELOAD_REMOUNT] =
			"the change needs a new mount, so the running server goes on: its log has the reason",
		[RELOAD_FAILED] =
			"the new program does not work, or not with this configuration and these files, so the "
			"previous one goes on: its log has the reason",
	};
	const long pid = strtol(text, NULL, 10);
	siginfo_t answer;
	sigset_t one;

	if (pid <= 0 || !is_keeper(pid))
		return fail(
			"that process is no keeper of an access server; other servers, and a mount of version "
			"0.1.0, need a restart");
	sigemptyset(&one);
	sigaddset(&one, RELOAD_ANSWER);
	sigprocmask(SIG_BLOCK, &one, NULL);
	if (sigqueue((pid_t)pid, SIGHUP, (union sigval){0}) < 0)
		return fail("the keeper takes no signal from this user");
	while (sigtimedwait(&one, &answer, &(struct timespec){.tv_sec = 1}) < 0 || answer.si_pid != pid) {
		if (!is_keeper(pid))
			return fail("the server has ended: see its log");
	}
	if (answer.si_value.sival_int == RELOAD_DONE)
		return 0;
	return fail(
		why[answer.si_value.sival_int <= RELOAD_REMOUNT ? answer.si_value.sival_int : RELOAD_FAILED]);
}
