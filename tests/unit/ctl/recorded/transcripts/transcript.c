/* Stands between `distcloud` and its surroundings; the linker puts each function here before the real one.
 *
 * With $RECORD, the servers are asked, and each exchange is added to that file as a line of JSON. Otherwise
 * $TRANSCRIPT names {"wall_ms", "boot_ms", "answers": {"SERVER VERB": [{"rc", "reply"}]}}, and each request
 * is printed. The command is then root on a machine without mounts, whose clock moves only while it waits. */
#include "cli/rpc/ask.h"
#include "common/base/clock.h"

#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>

#define WRAP(name) typeof(name) wrap_##name __asm__("__wrap_" #name), real_##name __asm__("__real_" #name)

WRAP(ask);
WRAP(ask_connect);
WRAP(ask_connected);
WRAP(ask_pause);
WRAP(clock_boottime);
WRAP(clock_wall);
WRAP(geteuid);
WRAP(gethostname);
WRAP(getrandom);
WRAP(setmntent);

static json_t *transcript; /* NULL while it records */
static nsec_t waited;

__attribute__((constructor)) static void load(void)
{
	if (getenv("RECORD"))
		return;
	transcript = json_load_file(getenv("TRANSCRIPT"), 0, NULL);
	CHECK(transcript);
}

/* --- the servers --- */

static void record(const char *key, json_t *args, int rc, json_t *reply)
{
	json_t *line = json_pack("{s:s, s:O*, s:i, s:O*}", "key", key, "args", args, "rc", rc, "reply", reply);
	FILE *f = fopen(getenv("RECORD"), "ae");

	CHECK(f && flock(fileno(f), LOCK_EX) == 0); /* check --network asks from several threads */
	CHECK(json_dumpf(line, f, 0) == 0 && fputc('\n', f) != EOF && fclose(f) == 0);
	json_decref(line);
}

/* The last answer is repeated, since a command that polls asks more often where answers take no time. */
static int replay(const char *key, const json_t *args, json_t **reply)
{
	json_t *answers = json_object_get(json_object_get(transcript, "answers"), key);
	const json_t *answer = json_array_get(answers, 0);
	const int rc = answer ? (int)json_integer_value(json_object_get(answer, "rc")) : -EHOSTUNREACH;
	char *text = args ? json_dumps(args, JSON_SORT_KEYS) : NULL;

	fprintf(stderr, "> %s %s%s\n", key, text ? text : "{}", answer ? "" : " (no answer)");
	free(text);
	*reply = json_deep_copy(json_object_get(answer, "reply"));
	if (json_array_size(answers) > 1)
		CHECK(json_array_remove(answers, 0) == 0);
	return rc;
}

int wrap_ask(struct ask *a, server_id_t via, const char *addr, server_id_t dst, const char *verb, json_t *args,
             nsec_t timeout, json_t **reply)
{
	char key[80];
	int rc;

	if (dst == SERVER_LEADER)
		snprintf(key, sizeof(key), "leader %s", verb);
	else
		snprintf(key, sizeof(key), "%" PRIu32 " %s", dst, verb);
	if (transcript) {
		rc = replay(key, args, reply);
		waited += rc == -EHOSTUNREACH || rc == -ETIMEDOUT ? timeout : 0;
	} else {
		rc = real_ask(a, via, addr, dst, verb, args, timeout, reply);
		record(key, args, rc, *reply);
	}
	return rc;
}

void wrap_ask_connect(struct ask *a, server_id_t server, const char *addr)
{
	if (!transcript)
		real_ask_connect(a, server, addr);
}

bool wrap_ask_connected(struct ask *a, server_id_t server)
{
	return transcript || real_ask_connected(a, server);
}

/* --- the clocks --- */

void wrap_ask_pause(struct ask *a, nsec_t time)
{
	if (transcript)
		waited += time;
	else
		real_ask_pause(a, time);
}

static nsec_t replayed_clock(const char *key)
{
	return json_integer_value(json_object_get(transcript, key)) * NSEC_MSEC + waited;
}

nsec_t wrap_clock_boottime(void)
{
	return transcript ? replayed_clock("boot_ms") : real_clock_boottime();
}

uint64_t wrap_clock_wall(void)
{
	return transcript ? (uint64_t)replayed_clock("wall_ms") : real_clock_wall();
}

/* --- the machine --- */

uid_t wrap_geteuid(void)
{
	return transcript ? 0 : real_geteuid();
}

int wrap_gethostname(char *name, size_t size)
{
	snprintf(name, size, "kept");
	return 0;
}

ssize_t wrap_getrandom(void *out, size_t size, unsigned flags)
{
	memset(out, 1, size);
	return transcript ? (ssize_t)size : real_getrandom(out, size, flags);
}

FILE *wrap_setmntent(const char *path, const char *mode)
{
	return real_setmntent(transcript ? "/dev/null" : path, mode);
}
