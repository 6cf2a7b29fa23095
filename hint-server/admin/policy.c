/* The operator's choice of what happens when one of two data sites is away, of copies, of compression and
 * relays, and of the times of scrubs, rebuilds and the trash (catalog/placement/op_policy.c). */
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

enum status hint_set_links(struct hint *h, enum site_links_policy links)
{
	const struct msg op = {.type = MSG_TYPE_op_links,
	                       .op_links = {.slot = 0xffff, .links = (uint8_t)links}};

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (catalog_policy(h->catalog).links == links)
		return STATUS_EXISTS;
	order_propose(h, &op);
	return STATUS_OK;
}

enum status hint_set_copies(struct hint *h, uint8_t copies)
{
	const struct msg op = {.type = MSG_TYPE_op_copies, .op_copies = {.slot = 0xffff, .copies = copies}};

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (catalog_map(h->catalog)->four_copies == (copies == SLOTS))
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

bool policy_run(struct admin_call *call, const struct policy_request *in, struct cluster_policy *out)
{
	struct hint *h = call->ctx;
	const enum alone_policy alone = alone_policy_named(in->alone);
	const char *prefer = in->has.prefer ? in->prefer : NULL;
	struct catalog_policy policy = catalog_policy(h->catalog);
	uint16_t two[2];
	enum status s;

	if (in->has.alone && alone == ALONE_POLICY_UNKNOWN)
		return admin_reject(call, STATUS_INVALID, "--alone is go-on or wait");
	if (prefer && !hint_site_called(h, prefer))
		return admin_reject(call, STATUS_NOT_FOUND, "no site has that name; see distcloud site list");
	if (prefer && catalog_two_sites(h->catalog, two) && hint_site_called(h, prefer) != two[0] &&
	    hint_site_called(h, prefer) != two[1])
		return admin_reject(call, STATUS_INVALID,
		                    "that site has no core server and cannot go on; name one of the two rooms");
	policy.go_on = in->has.alone ? alone == ALONE_POLICY_GO_ON : policy.go_on;
	policy.prefer = prefer ? hint_site_called(h, prefer) : policy.prefer;
	policy.verdict = policy.go_on ? policy.verdict : 0;
	s = hint_set_policy(h, policy.go_on, policy.prefer);
	if (s == STATUS_NOT_LEADER)
		return reject_not_leader(call);
	*out = policy_describe(h, call->arena, policy);
	FIELD_SET(out, changed, s == STATUS_OK);
	return true;
}

bool policy_run_compression(struct admin_call *call, const struct policy_request *in,
                            struct cluster_policy *out)
{
	const enum compression_policy wanted = compression_policy_named(in->compression);

	if (wanted == COMPRESSION_POLICY_UNKNOWN)
		return admin_reject(call, STATUS_INVALID, "--compression is on or off");
	if (!policy_run(call, in, out))
		return false;
	out->changed |= hint_set_compression(call->ctx, wanted == COMPRESSION_POLICY_ON) == STATUS_OK;
	out->compression = wanted;
	return true;
}

static bool change_time(struct hint *h, enum policy_time which, uint64_t seconds, uint64_t *reported)
{
	*reported = seconds;
	return hint_set_policy_time(h, which, (uint32_t)seconds) == STATUS_OK;
}

bool policy_run_times(struct admin_call *call, const struct policy_request *in, struct cluster_policy *out)
{
	struct hint *h = call->ctx;

	if (in->scrub_every_s > UINT32_MAX || in->rebuild_after_s > UINT32_MAX || in->trash_s > UINT32_MAX)
		return admin_reject(call, STATUS_INVALID, "a time of the policy is in whole seconds");
	if (!(in->has.compression ? policy_run_compression : policy_run)(call, in, out))
		return false;
	if (in->has.scrub_every_s)
		out->changed |= change_time(h, POLICY_SCRUB_EVERY, in->scrub_every_s, &out->scrub_every_s);
	if (in->has.rebuild_after_s)
		out->changed |=
			change_time(h, POLICY_REBUILD_AFTER, in->rebuild_after_s, &out->rebuild_after_s);
	if (in->has.trash_s)
		out->changed |= change_time(h, POLICY_TRASH, in->trash_s, &out->trash_s);
	return true;
}

/* All refusals come before the first proposal, so that a refused order changes nothing. */
bool policy_run_copies(struct admin_call *call, const struct policy_request *in, struct cluster_policy *out)
{
	struct hint *h = call->ctx;
	const bool four = in->copies == SLOTS, had_four = catalog_map(h->catalog)->four_copies;
	char *text;

	if (!four && in->copies != SITES_WANTED)
		return admin_reject(call, STATUS_INVALID, "--copies is 3 or 4");
	if (!hint_knows_sessions(h))
		return reject_not_leader(call);
	if (had_four && !four && !in->confirm)
		return admin_reject(call, STATUS_NOT_PERMITTED,
		                    "with three copies, one of two data sites has a single copy of a file, so "
		                    "one machine's reboot leaves it in one site. To go back all the same, "
		                    "repeat the command with --accept-less-safety");
	if (four && !had_four && (text = four_copies_do_not_fit(h)))
		return admin_reject(call, STATUS_NO_SPACE, "%s", arena_take_text(call->arena, text));
	if (!policy_run_times(call, in, out))
		return false;
	out->changed |= hint_set_copies(h, (uint8_t)in->copies) == STATUS_OK;
	four_copies_describe(h, call->arena, four, out);
	return true;
}

bool policy_run_links(struct admin_call *call, const struct policy_request *in, struct cluster_policy *out)
{
	const enum links_policy wanted = links_policy_named(in->links);

	if (wanted == LINKS_POLICY_UNKNOWN)
		return admin_reject(call, STATUS_INVALID, "--links is uplink, pairs or direct");
	if (!(in->has.copies ? policy_run_copies : policy_run_times)(call, in, out))
		return false;
	out->changed |= hint_set_links(call->ctx, wanted == LINKS_POLICY_PAIRS    ? LINKS_PAIRS
	                                          : wanted == LINKS_POLICY_DIRECT ? LINKS_DIRECT
	                                                                          : LINKS_UPLINK) == STATUS_OK;
	FIELD_SET(out, links, wanted);
	return true;
}
