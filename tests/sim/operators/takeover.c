#include "tests/sim/operators/takeover.h"

#include "hint-server/admin/private.h"
#include "tests/sim/scenarios/stage.h"

/* Takes over `args`. Returns one value of the answer, or NULL; the caller owns it. */
static json_t *order(struct cluster *c, json_t *(*verb)(void *, const json_t *, enum status *), json_t *args,
                     const char *key)
{
	struct node *leader = stage_leader(c);
	const bool awake = leader && leader->paused_until <= c->w.now &&
	                   catalog_level(hint_catalog(leader->hint)) >= LEVEL_LOCAL; /* verbs do not ask */
	enum status status = STATUS_OK;
	json_t *answer = awake ? verb(leader->hint, args, &status) : NULL;
	json_t *value = status == STATUS_OK ? json_incref(json_object_get(answer, key)) : NULL;

	json_decref(answer);
	json_decref(args);
	if (awake)
		node_after(leader);
	return value;
}

bool takeover_set(struct cluster *c, const char *path, nsec_t lag, unsigned after_s)
{
	json_t *args = json_pack("{s:s+, s:b, s:b, s:I, s:i}", "path", c->root_path, path, "confirm", true,
	                         "local", lag > 0, "lag_ms", (json_int_t)(lag / NSEC_MSEC),
	                         "takeover_s", after_s);
	json_t *changed = order(c, durability_run_set, args, "changed");
	const bool done = json_is_false(changed);

	json_decref(changed);
	return done;
}

bool takeover_order(struct cluster *c, uint64_t group)
{
	json_t *files =
		order(c, durability_run_takeover, json_pack("{s:I}", "ino", (json_int_t)group), "files");
	const bool proposed = files != NULL;

	if (proposed)
		world_trace(&c->w, "the operator takes over");
	json_decref(files);
	return proposed;
}

uint64_t takeover_last(struct cluster *c, uint64_t group)
{
	struct catalog *catalog = stage_catalog(c);
	struct catalog_group g;

	return catalog && catalog_group(catalog, group, &g) ? g.taken_index : 0;
}
