/* Lines go straight to the socket of the system's log. syslog(3) would wait for ever for a daemon that hangs,
 * and does not tell whether a line was taken. The daemon adds the time. */
#include "cli/audit.h"

#include "cli/host/system.h"
#include "common/base/text.h"
#include "common/tls/token.h"

#include <fcntl.h>
#include <glob.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <unistd.h>

#define TEXT_BYTES_MAX 1800 /* with its header, a line fits the 2048 bytes of RFC 5424, section 6.1 */
#define SEND_WITHIN_S 1
#define SYNC_WITHIN "5" /* seconds */
#define JOURNALD_SOCKET "/run/systemd/journal/dev-log"
#define JOURNAL_FILES "/var/log/journal/*/system.journal"
#define UNQUOTED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:,@+%"

/* --- the socket --- */

static const char *socket_path(void)
{
	const char *chosen = getenv("DISTCLOUD_AUDIT_SOCKET");

	return chosen && *chosen ? chosen : _PATH_LOG;
}

static int send_by(int type, const char *path, const char *line)
{
	const struct timeval patience = {.tv_sec = SEND_WITHIN_S};
	const size_t len = strlen(line) + (type == SOCK_STREAM); /* there a zero ends the line */
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	int fd, rc = 0;

	if (strlen(path) >= sizeof(to.sun_path))
		return -ENAMETOOLONG;
	memcpy(to.sun_path, path, strlen(path));
	fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) < 0 ||
	    connect(fd, (struct sockaddr *)&to, sizeof(to)) < 0 || send(fd, line, len, MSG_NOSIGNAL) < 0)
		rc = errno == EAGAIN ? -ETIMEDOUT : -errno;
	close(fd);
	return rc;
}

/* A machine without the socket, such as a container, has no system log, and gets no warning. */
static bool send_line(const char *text)
{
	const char *path = socket_path();
	const char *line = arena_printf(ctl_arena(), "<%d>distcloud-audit[%d]: %s", LOG_AUTHPRIV | LOG_NOTICE,
	                                (int)getpid(), text);
	int rc = send_by(SOCK_DGRAM, path, line);

	if (rc == -EPROTOTYPE)
		rc = send_by(SOCK_STREAM, path, line);
	if (rc < 0 && rc != -ENOENT)
		ctl_warn("warning: the audit log lacks a line of this command: %s: %s; check journald or the "
		         "syslog daemon",
		         path, err_text(rc));
	return rc == 0;
}

/* A daemon would cut a long line off, and with it the arguments at its end. */
static void send_text(const char *text)
{
	for (const char *prefix = ""; *text; prefix = "continued ") {
		size_t len = strnlen(text, TEXT_BYTES_MAX);

		while (((uint8_t)text[len] & 0xc0) == 0x80) /* within a character */
			len--;
		if (!send_line(arena_printf(ctl_arena(), "%s%.*s", prefix, (int)len, text)))
			return;
		text += len;
	}
}

static bool goes_to_journald(void)
{
	struct stat used, journald;

	return stat(socket_path(), &used) == 0 && stat(JOURNALD_SOCKET, &journald) == 0 &&
	       used.st_dev == journald.st_dev && used.st_ino == journald.st_ino;
}

static bool sync_files(const glob_t *files)
{
	bool synced = true;

	for (size_t i = 0; i < files->gl_pathc; i++) {
		const int fd = open(files->gl_pathv[i], O_RDONLY | O_CLOEXEC);

		synced &= fd >= 0 ? fsync(fd) == 0 : errno == ENOENT; /* it is being rotated */
		if (fd >= 0)
			close(fd);
	}
	return synced;
}

/* journald syncs only every five minutes, and only root may ask for more. Its answer proves that the lines are
 * in its file, but that of systemd 252 does not wait for the disk. A journal without files is volatile. */
static void sync_journal(void)
{
	const char *const argv[] = {"timeout", SYNC_WITHIN, "journalctl", "--sync", NULL};
	glob_t files;

	if (geteuid() != 0 || !goes_to_journald() || glob(JOURNAL_FILES, 0, NULL, &files) != 0)
		return;
	if (services_run(argv) != 0 || !sync_files(&files))
		ctl_warn(
			"warning: a power cut could lose this command's lines of the audit log; check journald "
			"and its disk");
	globfree(&files);
}

/* --- the text --- */

/* No word can end the line, or pass for two words or for a field (trap U3). */
static const char *quoted(const char *word)
{
	const size_t len = strlen(word), size = TEXT_ESCAPED_BYTES(len);
	char *marked;
	size_t n = 0;

	if (len > 0 && strspn(word, UNQUOTED) == len)
		return word;
	marked = arena_alloc(ctl_arena(), 2 * len + 1);
	for (; *word; word++) {
		if (*word == '"' || *word == '\\')
			marked[n++] = '\\';
		marked[n++] = *word;
	}
	return arena_printf(ctl_arena(), "\"%s\"",
	                    text_escape_bytes(arena_alloc(ctl_arena(), size), size, marked, n));
}

/* The kernel keeps the user who logged in through su and sudo. Services have none. */
static const char *login_user(void)
{
	FILE *f = fopen("/proc/self/loginuid", "re");
	const struct passwd *user;
	uid_t uid = (uid_t)-1;
	char number[16];

	if (f && fgets(number, sizeof(number), f))
		uid = (uid_t)strtoul(number, NULL, 10);
	if (f)
		(void)fclose(f);
	if (uid == (uid_t)-1)
		return "user=- loginuid=-";
	user = getpwuid(uid);
	return arena_printf(ctl_arena(), "user=%s loginuid=%u", user ? quoted(user->pw_name) : "-", uid);
}

/* A token is also recognized where it does not belong (trap U2). */
static bool is_secret(const struct ctl *c, const struct command *command, const char *word)
{
	for (char **argument = c->arguments; command->secret_arguments && *argument; argument++)
		if (*argument == word)
			return true;
	return token_is_within(word);
}

bool audit_start(const struct ctl *c, const struct command *command, char *const *words)
{
	CTL_ARENA_SCOPE;
	char directory[PATH_MAX], *text;
	size_t len;
	FILE *f;

	if (command->effect == COMMAND_READS || command->effect == COMMAND_ROUTINE ||
	    (command->changes_with && !ctl_has(c, command->changes_with)))
		return false;
	f = open_memstream(&text, &len);
	CHECK(f);
	fprintf(f, "started %s uid=%u cwd=%s config=%s:", login_user(), getuid(),
	        getcwd(directory, sizeof(directory)) ? quoted(directory) : "-",
	        token_is_within(c->config_path) ? "[secret]" : quoted(c->config_path));
	for (; *words; words++)
		fprintf(f, " %s", is_secret(c, command, *words) ? "[secret]" : quoted(*words));
	CHECK(fclose(f) == 0);
	send_text(text);
	free(text);
	return true;
}

void audit_finish(const struct command *command, enum ctl_exit code)
{
	send_text(
		arena_printf(ctl_arena(), "finished %s exit=%d: %s", login_user(), (int)code, command->words));
	sync_journal();
}
