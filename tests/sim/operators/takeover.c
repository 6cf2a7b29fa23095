#include "tests/sim/operators/takeover.h"

#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "tests/sim/scenarios/stage.h"

static const struct admin_handler set = ADMIN_HANDLER(durability_set, durability_run_set);
static const struct admin_handler take_over = ADMIN_HANDLER(durability_takeover, durability_run_takeover);

/* Takes over `args`. Returns one value of the answer, or NULL; the caller owns it. */
static json_t *order(struct cluster *c, const struct admin_handler *handler, json_t *args, const char *key)
{
	struct node *leader = stage_leader(c);
	const bool awake = leader && leader->paused_until <= c->w.now &&
	                   catalog_level(hint_catalog(leader->hint)) >= LEVEL_LOCAL; /* verbs do not ask */
	LOCAL_ARENA(a);
	struct admin_call call = {.ctx = awake ? leader->hint : NULL, .arena = &a};
	const struct schema *request = handler->verb->request(), *reply = handler->verb->reply();
	void *in = arena_alloc(&a, request->bytes), *out = arena_alloc(&a, reply->bytes);
	json_t *value = NULL;

	CHECK(schema_decode(request, &a, arena_take_json(&a, args), in));
	if (awake && handler->answer(&call, in, out))
		value = json_incref(json_object_get(arena_take_json(&a, schema_encode(reply, out, true)), key));
	if (awake)
		node_after(leader);
	return value;
}

bool takeover_set(struct cluster *c, const char *path, nsec_t lag, unsigned after_s)
{
	json_t *args = json_pack("{s:s+, s:b, s:b, s:I, s:i}", "path", c->root_path, path, "confirm", true,
	                         "local", lag > 0, "lag_ms", (json_int_t)(lag / NSEC_MSEC),
	                         "takeover_s", after_s);
	json_t *changed = order(c, &set, args, "changed");
	const bool done = json_is_false(changed);

	json_decref(changed);
	return done;
}

bool takeover_order(struct cluster *c, uint64_t group)
{
	json_t *args = json_pack("{sI sI}", "ino", (json_int_t)group, "after",
	                         (json_int_t)takeover_last(c, group));
	json_t *files = order(c, &take_over, args, "files");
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
