/* The state changes with each look, so it lies in /run, where no full or dead disk stops its time. A copy for
 * the next boot lies beside the configuration, and is written only when settings or queues have changed. */
#include "cli/notify/private.h"

#include "cli/host/system.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

static json_t *load(const char *path)
{
	json_t *state = json_load_file(path, 0, NULL);

	if (json_is_object(state))
		return state;
	json_decref(state);
	return NULL;
}

static json_t *lasting_part(const json_t *state)
{
	json_t *part = json_deep_copy(state);

	(void)json_object_del(part, "problems"); /* when one begins or ends, the ways change too */
	(void)json_object_del(part, "looked");
	(void)json_object_del(part, "clock");
	(void)json_object_del(part, "boot");
	return part;
}

static int64_t boot_ms(void)
{
	return clock_boottime() / NSEC_MSEC;
}

void memory_tick(struct memory *m)
{
	const int64_t boot = boot_ms();

	m->now = notify_number(m->state, "clock") + MAX(boot - notify_number(m->state, "boot"), 0);
	notify_put(m->state, "clock", m->now);
	notify_put(m->state, "boot", boot);
}

bool memory_open(struct memory *m, const char *dir, uint64_t cluster, server_id_t id)
{
	json_t *copy;

	if (geteuid() != 0)
		return fail("only root sends notifications");
	if (!files_make_dir(NOTIFY_RUN_DIR, 0700))
		return false;
	*m = (struct memory){.lock = open(NOTIFY_RUN_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	if (m->lock < 0 || flock(m->lock, LOCK_EX) < 0)
		return fail("cannot lock " NOTIFY_RUN_DIR ": %s", err_text(-errno));
	m->volatile_path = mem_printf(NOTIFY_RUN_DIR "/%" PRIu64 "-%" PRIu32 ".json", cluster, id);
	m->lasting_path = mem_printf("%s/" NOTIFY_STATE, dir, cluster);
	copy = load(m->lasting_path);
	m->lasting = copy ? lasting_part(copy) : json_object();
	m->state = load(m->volatile_path);
	if (!m->state) {
		m->state = copy ? json_incref(copy) : json_object();
		notify_put(m->state, "boot", boot_ms());
	}
	json_decref(copy);
	memory_tick(m);
	return true;
}

bool memory_save(struct memory *m)
{
	char *text = json_dumps(m->state, JSON_COMPACT);
	json_t *lasting = lasting_part(m->state);
	bool good = files_write(m->volatile_path, text, strlen(text), 0600);

	if (!json_equal(lasting, m->lasting))
		good &= files_write(m->lasting_path, text, strlen(text), 0600);
	json_decref(m->lasting);
	m->lasting = lasting;
	free(text);
	return good;
}

void memory_close(struct memory *m)
{
	json_decref(m->state);
	json_decref(m->lasting);
	mem_free(m->volatile_path);
	mem_free(m->lasting_path);
	close(m->lock);
}
