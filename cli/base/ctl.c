#include "cli/base/ctl.h"

#include "common/base/mem.h"

static struct arena outermost, *current = &outermost;

struct arena *ctl_arena(void)
{
	return current;
}

struct arena *ctl_arena_push(void)
{
	struct arena *outer = current;

	current = mem_new(sizeof(*current));
	return outer;
}

void ctl_arena_pop(struct arena **outer)
{
	arena_free(current);
	mem_free(current);
	current = *outer;
}

const char *ctl_text(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}

uint64_t ctl_number(const json_t *object, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(object, key));
}

bool ctl_is(const json_t *o, const char *key, const char *text)
{
	return strcmp(ctl_text(o, key), text) == 0;
}

const json_t *ctl_entry(const json_t *list, server_id_t id)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(list, i, entry) if (ctl_number(entry, "id") == id) return entry;
	return NULL;
}
