/* The state changes with each look, so it lies in /run, where no full or dead disk stops its time. A copy for
 * the next boot lies beside the configuration, and is written only when settings or queues have changed. */
#include "cli/notify/private.h"

#include "cli/host/system.h"
#include "common/base/clock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

/* False: there is none, and *out is empty. */
static bool load(const char *path, struct notify_state *out)
{
	json_t *json = arena_take_json(ctl_arena(), json_load_file(path, 0, NULL));

	return FROM_JSON(notify_state, ctl_arena(), json, out) && json_is_object(json);
}

static const char *lasting_part(struct notify_state state)
{
	FIELD_CLEAR(&state, problems); /* when one begins or ends, the channels change too */
	FIELD_CLEAR(&state, looked);
	FIELD_CLEAR(&state, watched);
	FIELD_CLEAR(&state, booted);
	FIELD_CLEAR(&state, clock);
	FIELD_CLEAR(&state, boot);
	return TO_JSON_TEXT(notify_state, ctl_arena(), &state, JSON_SORT_KEYS);
}

static int64_t boot_ms(void)
{
	return clock_boottime() / NSEC_MSEC;
}

void memory_tick(struct memory *m)
{
	const int64_t boot = boot_ms();

	m->now = m->state.clock + MAX(boot - m->state.boot, 0);
	FIELD_SET(&m->state, clock, m->now);
	FIELD_SET(&m->state, boot, boot);
}

bool memory_open(struct memory *m, const char *dir, uint64_t cluster, server_id_t id)
{
	struct notify_state copy;

	if (geteuid() != 0)
		return fail("only root sends notifications");
	if (!files_make_dir(NOTIFY_RUN_DIR, 0700))
		return false;
	*m = (struct memory){.lock = open(NOTIFY_RUN_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	if (m->lock < 0 || flock(m->lock, LOCK_EX) < 0)
		return fail("cannot lock " NOTIFY_RUN_DIR ": %s", err_text(-errno));
	m->volatile_path =
		arena_printf(ctl_arena(), NOTIFY_RUN_DIR "/%" PRIu64 "-%" PRIu32 ".json", cluster, id);
	m->lasting_path = arena_printf(ctl_arena(), "%s/" NOTIFY_STATE, dir, cluster);
	(void)load(m->lasting_path, &copy);
	m->lasting = lasting_part(copy);
	if (!load(m->volatile_path, &m->state)) {
		m->state = copy;
		notify_note_boot(&m->state);
		FIELD_SET(&m->state, boot, boot_ms());
	}
	memory_tick(m);
	return true;
}

bool memory_save(struct memory *m)
{
	const char *text = TO_JSON_TEXT(notify_state, ctl_arena(), &m->state, JSON_COMPACT);
	const char *lasting = lasting_part(m->state);
	bool good = files_write(m->volatile_path, text, strlen(text), 0600);

	if (strcmp(lasting, m->lasting) != 0)
		good &= files_write(m->lasting_path, text, strlen(text), 0600);
	m->lasting = lasting;
	return good;
}

void memory_close(struct memory *m)
{
	close(m->lock);
}
