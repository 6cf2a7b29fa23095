/* Runs sendmail and root's programs. No shell is involved, and a message is only ever their input. */
#include "cli/notify/private.h"

#include "cli/base/files.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/text.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define WITHIN_S 60
#define ALL_MAILS_WITHIN_S 480u /* well within the time limit of distcloud-notify.service */
#define LOOK_EVERY_US 10000
#define PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define A_PROGRAM "a program in " NOTIFY_PROGRAMS

/* --- what there is --- */

static const char *find_sendmail(void)
{
	static const char *const places[] = {"/usr/local/sbin/sendmail", "/usr/sbin/sendmail"};

	for (unsigned i = 0; i < ARRAY_LEN(places); i++)
		if (access(places[i], X_OK) == 0)
			return places[i];
	return NULL;
}

const char *deliver_mail_lacks(void)
{
	return find_sendmail() ? "" : "it has no /usr/sbin/sendmail: install one, such as dma or postfix";
}

/* Not what editors and package managers leave behind. */
static int is_program_name(const struct dirent *e)
{
	const char *name = e->d_name;
	char plain[TEXT_ESCAPED_BYTES(sizeof(e->d_name))];

	return *name != '.' && *name != '#' && name[strlen(name) - 1] != '~' && !strstr(name, ".dpkg-") &&
	       strcmp(text_escape(plain, sizeof(plain), name), name) == 0;
}

static bool is_roots_own(const struct stat *st)
{
	return st->st_uid == 0 && !(st->st_mode & (S_IWGRP | S_IWOTH));
}

/* A link might lead to a user's directory, or into the datastore. */
static void add_program(struct program_list *programs, const char *dir, const char *name)
{
	char *path = mem_printf("%s/%s", dir, name);
	struct stat folder, st;

	if (lstat(dir, &folder) == 0 && lstat(path, &st) == 0 && !S_ISDIR(st.st_mode) && st.st_mode & S_IXUSR)
		LIST_NEW(ctl_arena(), programs, arena_text(ctl_arena(), name),
		         !is_roots_own(&folder) ? NOTIFY_PROGRAMS " is a link, or not only root may write to it"
		         : !S_ISREG(st.st_mode) ? A_PROGRAM " is a link, and has to be a copy"
		         : !is_roots_own(&st)   ? A_PROGRAM " is not root's, or others may write to it"
		                                : "");
	mem_free(path);
}

struct program_list deliver_find_programs(const char *dir)
{
	struct program_list programs = {0};
	struct dirent **entries;
	const int n = scandir(dir, &entries, is_program_name, alphasort);

	for (int i = 0; i < n; i++) {
		add_program(&programs, dir, entries[i]->d_name);
		free(entries[i]);
	}
	if (n >= 0)
		free(entries);
	return programs;
}

/* --- running one --- */

/* In a group of its own, so that its children end with it if it hangs. */
static pid_t start(const char *const argv[], int in, int out)
{
	pid_t pid;

	fflush(NULL);
	pid = fork();
	if (pid != 0)
		return pid;
	(void)signal(SIGPIPE, SIG_DFL);
	if (dup2(in, STDIN_FILENO) >= 0 && dup2(out, STDOUT_FILENO) >= 0 && dup2(out, STDERR_FILENO) >= 0 &&
	    setsid() >= 0 && setenv("PATH", PATH, 1) == 0) {
		closefrom(STDERR_FILENO + 1);
		execv(argv[0], (char *const *)argv);
	}
	if (errno == ENOENT && access(argv[0], F_OK) == 0)
		fputs("cannot run it: its line 1 names a missing interpreter, or ends with CRLF", stderr);
	else
		fprintf(stderr, "cannot run it: %s", err_text(-errno));
	_exit(127);
}

/* One that is killed is not waited for: it may hang on a disk. */
static bool ends_well(pid_t pid, const char *what, int within_s, struct failure *out)
{
	const nsec_t end = clock_boottime() + within_s * NSEC_SEC;
	int state = 0;
	pid_t ended;

	while ((ended = waitpid(pid, &state, WNOHANG)) == 0 && clock_boottime() < end)
		usleep(LOOK_EVERY_US);
	if (ended != pid) {
		(void)kill(-pid, SIGKILL);
		snprintf(out->brief, sizeof(out->brief), "%s has not ended within %d s", what, within_s);
	} else if (WIFSIGNALED(state)) {
		snprintf(out->brief, sizeof(out->brief), "%s was killed by signal %d", what, WTERMSIG(state));
	} else if (WEXITSTATUS(state) != 0) {
		snprintf(out->brief, sizeof(out->brief), "%s has ended with %d", what, WEXITSTATUS(state));
	}
	return !out->brief[0];
}

static void take_output(int fd, struct failure *out)
{
	char bytes[sizeof(out->said)];
	ssize_t len = pread(fd, bytes, sizeof(bytes), 0);

	while (len > 0 && bytes[len - 1] == '\n')
		len--;
	text_escape_bytes(out->said, sizeof(out->said), bytes, (size_t)MAX(len, 0));
}

/* Files instead of pipes: a sendmail leaves a child behind that delivers, and a program need not read. */
static bool run(const char *what, const char *const argv[], const char *input, int within_s,
                struct failure *out)
{
	const int in = memfd_create("message", MFD_CLOEXEC), output = memfd_create("output", MFD_CLOEXEC);
	const bool ready =
		in >= 0 && output >= 0 && pwrite(in, input, strlen(input), 0) == (ssize_t)strlen(input);
	const pid_t pid = ready ? start(argv, in, output) : -1;

	*out = (struct failure){0};
	if (pid < 0)
		snprintf(out->brief, sizeof(out->brief), "%s cannot be started: %s", what, err_text(-errno));
	else if (!ends_well(pid, what, within_s, out))
		take_output(output, out);
	shut(in);
	shut(output);
	return !out->brief[0];
}

bool deliver_mail(const char *address, const char *mail, size_t mails, struct failure *out)
{
	const char *sendmail = find_sendmail();
	const char *const argv[] = {sendmail ? sendmail : "/usr/sbin/sendmail", "-i", "--", address, NULL};

	return run("sendmail", argv, mail, MIN(WITHIN_S, (int)(ALL_MAILS_WITHIN_S / mails)), out);
}

bool deliver_to_program(const char *dir, const char *name, const struct notify_message *message,
                        struct failure *out)
{
	const char *json =
		schema_dump(ctl_arena(), schema_encode(schema_notify_message(), message, false), JSON_COMPACT);
	const char *const argv[] = {arena_printf(ctl_arena(), "%s/%s", dir, name), NULL};

	return run(A_PROGRAM, argv, arena_printf(ctl_arena(), "%s\n", json), WITHIN_S, out);
}
