#include "access-server/machine_sys.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/text.h"

#define LOOK_EVERY_SECONDS 10
#define GUEST_RISK_FILE "/run/distcloud-pacemaker/risk" /* written by cli/pacemaker/watch.py */

struct guests {
	unsigned n;
	char name[REPORT_GUESTS_MAX][sizeof(((struct host_report *)0)->guest[0])];
	uint64_t pid[REPORT_GUESTS_MAX];
};

/* Static, since the thread may be blocked when the server ends. The lock is held only to copy the names. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct guests known;

static size_t read_file(const char *path, char *text, size_t size)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	const ssize_t n = fd < 0 ? 0 : read(fd, text, size - 1);

	if (fd >= 0)
		close(fd);
	text[MAX(n, 0)] = '\0';
	return (size_t)MAX(n, 0);
}

/* -name NAME,... or -name guest=NAME,...; two commas stand for one. */
bool machine_guest_name(const char *words, size_t len, char *name, size_t size)
{
	const char *end = words + len, *p = words;
	char raw[256];
	size_t n = 0;

	while (p < end && strcmp(p, "-name") != 0 && strcmp(p, "--name") != 0)
		p += strlen(p) + 1;
	if (p >= end || (p += strlen(p) + 1) >= end)
		return false;
	if (strncmp(p, "guest=", 6) == 0)
		p += 6;
	for (; *p && n < sizeof(raw) && (*p != ',' || *++p == ','); p++)
		raw[n++] = *p;
	text_escape_bytes(name, size, raw, n);
	return n > 0;
}

static void look_at(const char *pid, struct guests *g)
{
	char path[300], text[8192];

	snprintf(path, sizeof(path), "/proc/%s/comm", pid);
	read_file(path, text, sizeof(text));
	if (strncmp(text, "qemu-system", 11) != 0 && strcmp(text, "qemu-kvm\n") != 0 &&
	    strcmp(text, "kvm\n") != 0)
		return;
	snprintf(path, sizeof(path), "/proc/%s/cmdline", pid);
	if (!machine_guest_name(text, read_file(path, text, sizeof(text)), g->name[g->n], sizeof(g->name[0])))
		return;
	for (unsigned i = 0; i < g->n; i++)
		if (strcmp(g->name[i], g->name[g->n]) == 0)
			return;
	g->pid[g->n++] = strtoull(pid, NULL, 10);
}

/* The thread sanitizer sees neither opendir() nor libuv's close, and would confuse the two descriptors. */
static DIR *open_processes(void)
{
	const int fd = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *proc = fd < 0 ? NULL : fdopendir(fd);

	if (fd >= 0 && !proc)
		close(fd);
	return proc;
}

static void *look_for_guests(void *unused)
{
	static struct guests found;

	for (;; sleep(LOOK_EVERY_SECONDS)) {
		DIR *proc = open_processes();
		const struct dirent *e;

		found.n = 0;
		while (proc && found.n < REPORT_GUESTS_MAX && (e = readdir(proc)))
			if (e->d_name[0] >= '1' && e->d_name[0] <= '9')
				look_at(e->d_name, &found);
		if (proc)
			closedir(proc);
		pthread_mutex_lock(&lock);
		known = found;
		pthread_mutex_unlock(&lock);
	}
	return unused;
}

static void start_thread(void)
{
	sigset_t all, before;
	pthread_t thread;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&thread, NULL, look_for_guests, NULL) == 0)
		pthread_detach(thread);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

bool machine_guest_of(uint64_t pid, char *name, size_t size)
{
	bool found = false;

	pthread_mutex_lock(&lock);
	for (unsigned i = 0; i < known.n && !found; i++)
		if ((found = known.pid[i] == pid))
			snprintf(name, size, "%s", known.name[i]);
	pthread_mutex_unlock(&lock);
	return found;
}

void machine_guest_risk(char out[REPORT_WHY_BYTES])
{
	char text[2 * REPORT_WHY_BYTES];

	read_file(GUEST_RISK_FILE, text, sizeof(text));
	text_escape(out, REPORT_WHY_BYTES, text);
}

static uint64_t kib_after(const char *text, const char *key)
{
	const char *at = strstr(text, key);

	return at ? strtoull(at + strlen(key), NULL, 10) << 10 : 0;
}

void machine_report(struct host_report *r)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	char text[512] = "";

	pthread_once(&once, start_thread);
	(void)gethostname(text, sizeof(text) - 1);
	text_escape(r->name, sizeof(r->name), text);
	read_file("/proc/loadavg", text, sizeof(text));
	r->load_milli = (uint64_t)(strtod(text, NULL) * 1000 + 0.5);
	read_file("/proc/meminfo", text, sizeof(text));
	r->memory_bytes = kib_after(text, "MemTotal:");
	r->available_bytes = kib_after(text, "MemAvailable:");
	pthread_mutex_lock(&lock);
	r->guests = known.n;
	memcpy(r->guest, known.name, known.n * sizeof(known.name[0]));
	pthread_mutex_unlock(&lock);
}
