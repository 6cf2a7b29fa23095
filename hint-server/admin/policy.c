/* The operator's choice of what happens when one of two data sites is away, of compression, and of the times
 * of scrubs, rebuilds and the trash (catalog/placement/op_policy.c). */
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

uint16_t hint_site_called(const struct hint *h, const char *name)
{
	const struct map *m = catalog_map(h->catalog);

	for (unsigned i = 0; name && i < m->sites; i++)
		if (strcmp(m->site[i].name, name) == 0)
			return m->site[i].id;
	return 0;
}

enum status hint_set_policy(struct hint *h, bool go_on, uint16_t prefer)
{
	const struct catalog_policy now = catalog_policy(h->catalog);
	const struct msg op = {.type = MSG_TYPE_op_policy,
	                       .op_policy = {.slot = 0xffff, .go_on = go_on, .prefer = prefer}};

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (now.go_on == go_on && now.prefer == prefer)
		return STATUS_EXISTS;
	order_propose(h, &op);
	return STATUS_OK;
}

enum status hint_set_compression(struct hint *h, bool on)
{
	const struct msg op = {.type = MSG_TYPE_op_compression, .op_compression = {.slot = 0xffff, .on = on}};

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (catalog_policy(h->catalog).compress == on)
		return STATUS_EXISTS;
	order_propose(h, &op);
	return STATUS_OK;
}

enum status hint_set_policy_time(struct hint *h, enum policy_time which, uint32_t seconds)
{
	const struct catalog_policy_time now = catalog_policy(h->catalog).time[which];
	const struct msg op = {.type = MSG_TYPE_op_policy_time,
	                       .op_policy_time = {.slot = 0xffff, .which = which, .seconds = seconds}};

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (now.set && now.seconds == seconds)
		return STATUS_EXISTS;
	order_propose(h, &op);
	return STATUS_OK;
}

json_t *policy_run(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const char *alone = json_string_value(json_object_get(args, "alone"));
	const char *prefer = json_string_value(json_object_get(args, "prefer"));
	struct catalog_policy policy = catalog_policy(h->catalog);
	uint16_t two[2];
	enum status s;
	json_t *o;

	if (alone && strcmp(alone, "go-on") != 0 && strcmp(alone, "wait") != 0)
		return admin_refuse(status, STATUS_INVALID, "--alone is go-on or wait");
	if (prefer && !hint_site_called(h, prefer))
		return admin_refuse(status, STATUS_NOT_FOUND, "no site has that name; see distcloud site list");
	if (prefer && catalog_two_sites(h->catalog, two) && hint_site_called(h, prefer) != two[0] &&
	    hint_site_called(h, prefer) != two[1])
		return admin_refuse(status, STATUS_INVALID,
		                    "that site has no core server and cannot go on; name one of the two rooms");
	policy.go_on = alone ? strcmp(alone, "go-on") == 0 : policy.go_on;
	policy.prefer = prefer ? hint_site_called(h, prefer) : policy.prefer;
	policy.verdict = policy.go_on ? policy.verdict : 0;
	s = hint_set_policy(h, policy.go_on, policy.prefer);
	if (s == STATUS_NOT_LEADER)
		return admin_refuse(status, s, "this hint server does not lead");
	o = policy_json(h, policy);
	admin_put_bool(o, "changed", s == STATUS_OK);
	return o;
}

/* A verb of its own, because an older leader would ignore another argument of "policy". */
json_t *policy_run_compression(void *ctx, const json_t *args, enum status *status)
{
	const char *word = json_string_value(json_object_get(args, "compression"));
	json_t *o;

	if (!word || (strcmp(word, "on") != 0 && strcmp(word, "off") != 0))
		return admin_refuse(status, STATUS_INVALID, "--compression is on or off");
	o = policy_run(ctx, args, status);
	if (*status == STATUS_OK && hint_set_compression(ctx, strcmp(word, "on") == 0) == STATUS_OK) {
		admin_put_text(o, "compression", word);
		admin_put_bool(o, "changed", true);
	}
	return o;
}

json_t *policy_run_times(void *ctx, const json_t *args, enum status *status)
{
	json_t *o;

	for (unsigned i = 0; i < POLICY_TIMES; i++) {
		const json_t *given = json_object_get(args, policy_time_key[i]);

		if (given && (!json_is_integer(given) || (uint64_t)json_integer_value(given) > UINT32_MAX))
			return admin_refuse(status, STATUS_INVALID, "a time of the policy is in whole seconds");
	}
	o = (json_object_get(args, "compression") ? policy_run_compression : policy_run)(ctx, args, status);
	for (unsigned i = 0; i < POLICY_TIMES && *status == STATUS_OK; i++) {
		const json_t *given = json_object_get(args, policy_time_key[i]);
		const uint32_t seconds = (uint32_t)json_integer_value(given);

		if (given && hint_set_policy_time(ctx, i, seconds) == STATUS_OK) {
			admin_put(o, policy_time_key[i], seconds);
			admin_put_bool(o, "changed", true);
		}
	}
	return o;
}
