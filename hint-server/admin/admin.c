/* Verbs of the admin's tool, as MSG_admin: a name and JSON both ways. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/certs.h"
#include "hint-server/catalog/path.h"

#include <stdlib.h>

/* An operator's order. It is answered when the changes that it proposed are applied. */
struct order {
	struct order *next, *prev;
	struct msg from;                /* the question, without its text */
	struct msg reply;               /* the answer if all goes well, */
	char *text;                     /* ... and the answer's text */
	unsigned entries;               /* changes that are not applied yet */
	uint64_t round;                 /* order_await_round(); 0: none */
	enum order_audit audit;
	uint64_t number;                /* in the audit log; 0: it is not there */
	enum status refused;            /* the status of one that was refused; else OK */
	const char *(*explain)(enum status status); /* order_request() */
};

static const char too_little_left[] = "too little would be left: the last core server cannot be drained, "
                                      "and during an upgrade files must not become less safe; add core "
                                      "servers first";
static const char no_such_path[] = "no such file or directory in the datastore; a path counts from its root, "
                                   "such as /dir/file, or lies in one of its mounts";

bool reject_not_leader(struct admin_call *call)
{
	return admin_reject(call, STATUS_NOT_LEADER, "this hint server does not lead");
}

bool admin_leads(struct admin_call *call)
{
	const struct hint *h = call->ctx;

	return (h->leader->elected && h->leader->ready) || reject_not_leader(call);
}

bool asker_owns(struct hint *h, project_t asker, server_id_t id)
{
	struct catalog_cert cert;

	return !asker || (catalog_cert(h->catalog, id, &cert) && cert.project == asker);
}

bool admin_lookup(struct admin_call *call, const char *path, struct catalog_inode *out)
{
	struct hint *h = call->ctx;
	uint64_t ino;

	if (catalog_path(h->catalog, (struct span){(const uint8_t *)path, (uint32_t)strlen(path)}, &ino) ||
	    !project_sees(call->asker, ino) || !catalog_inode(h->catalog, ino, out))
		return admin_reject(call, STATUS_NOT_FOUND, "%s", no_such_path);
	return true;
}

bool admin_leader_lookup(struct admin_call *call, const char *path, struct catalog_inode *out)
{
	const struct hint *h = call->ctx;

	if (!path)
		return admin_reject(call, STATUS_INVALID, "no path given");
	if (!h->leader->elected || !h->leader->ready)
		return admin_reject(call, STATUS_NOT_LEADER, "this hint server does not lead");
	return admin_lookup(call, path, out);
}

static bool run_rival(struct admin_call *call, const struct rival_request *in, struct no_fields *out UNUSED)
{
	struct hint *h = call->ctx;

	if (!in->has.addr || !in->identity || in->identity == h->config.identity)
		return admin_reject(call, STATUS_INVALID, "no other directory");
	duplicates_add(h, h->config.server, in->identity,
	               (struct span){(const uint8_t *)in->addr, (uint32_t)strlen(in->addr)});
	return true;
}

static bool run_stepdown(struct admin_call *call, const struct no_fields *in UNUSED,
                         struct no_fields *out UNUSED)
{
	struct hint *h = call->ctx;

	if (!h->leader->elected)
		return reject_not_leader(call);
	order_set_audit(h, AUDIT_ACCEPTED);
	voter_stepdown(h->voter);
	return true;
}

/* `name`: a site was named; `site`: its id, if there is such a one. */
static bool drain_refused(struct admin_call *call, enum status s, const char *name, uint16_t site)
{
	if (s == STATUS_NOT_FOUND && site)
		return admin_reject(call, s, "it has no core server, so there is nothing to drain. A site is "
		                    "never deleted, and an empty one does no harm: machines in its network "
		                    "take another name with distcloud join --site NAME");
	if (s == STATUS_NOT_FOUND)
		return admin_reject(call, s, name ? "no core server is known in a site of that name"
		                                  : "no core server of that number is known");
	if (s == STATUS_NO_SPACE)
		return admin_reject(call, s, too_little_left);
	return admin_reject(call, s, "this hint server does not lead");
}

static bool may_undrain(struct admin_call *call, server_id_t server, uint16_t site, bool confirmed)
{
	struct hint *h = call->ctx;
	struct catalog_server s;
	char *text;

	if (server && catalog_server(h->catalog, server, &s))
		site = s.site;
	if (!catalog_is_third_site(h->catalog, site) ||
	    (server ? catalog_can_drain(h->catalog, server, DRAIN_UNDO)
	            : catalog_can_drain_site(h->catalog, site, DRAIN_UNDO)) != STATUS_OK)
		return true;
	if (!hint_knows_sessions(h))
		return reject_not_leader(call);
	if ((text = third_site_does_not_fit(h, server, site)))
		return admin_reject(call, STATUS_NO_SPACE, "%s", arena_take_text(call->arena, text));
	if (confirmed)
		return true;
	FIELD_SET(&call->refusal, unconfirmed, true);
	return admin_reject(call, STATUS_NOT_PERMITTED, "%s. Confirm that with distcloud site restore %s",
	                    THIRD_SITE_EFFECT, hint_site_name(h, site));
}

/* True if the drain takes away a copy that the server's replacement has added. The catalog knows nothing of the
 * exchange, and would refuse it as unconfirmed. */
static bool takes_back_copy(struct hint *h, const struct drain_request *in)
{
	return in->replaced_by && catalog_can_drain(h->catalog, in->server, DRAIN_SAFE) == STATUS_NO_SPACE;
}

static bool run_drain(struct admin_call *call, const struct drain_request *in, struct drain_reply *out)
{
	struct hint *h = call->ctx;
	const char *name = in->has.site ? in->site : NULL;
	const uint16_t site = hint_site_called(h, name);
	const server_id_t server = name ? 0 : in->server;
	const bool drain = in->drain;
	char *text = drain ? project_needs_server(h, server, site) : NULL;
	struct catalog_server before;
	bool by_silence = false;
	enum drain_word word;
	enum status s;

	if (!drain && !may_undrain(call, server, site, in->confirm))
		return false;
	if (drain && catalog_map(h->catalog)->four_copies && !hint_knows_sessions(h) && !text)
		return reject_not_leader(call); /* it could not estimate yet */
	if (text || (drain && (text = drain_does_not_fit(h, server, site))))
		return admin_reject(call, STATUS_NO_SPACE, "%s", arena_take_text(call->arena, text));
	if (drain && !classes_allow_drain(call, server, site, in->cross_classes))
		return false;
	if (drain)
		out->costs = arena_take_text(call->arena,
		                             safety_drain_costs(h, server, site, in->replaced_by, &by_silence));
	word = !drain ? DRAIN_UNDO : out->costs || takes_back_copy(h, in) ? DRAIN_CONFIRMED : DRAIN_SAFE;
	if (out->costs && !in->confirm)
		return admin_reject(call, STATUS_NO_SPACE,
		                    "too little would be left: %s. %s first, or "
		                    "repeat the command with --accept-less-safety once distcloud scrub has "
		                    "read the copies that stay", out->costs,
		                    by_silence ? "Bring that server back" : "Add core servers");
	s = name ? hint_drain_site(h, site, word) : hint_drain(h, server, word);
	if (s != STATUS_OK && s != STATUS_EXISTS)
		return drain_refused(call, s, name, site);
	out->changed = s == STATUS_OK;
	out->given_up = catalog_server(h->catalog, server, &before) && before.flags & CATALOG_SERVER_GIVEN_UP;
	return true;
}

static bool refuse_running(const struct hint *h, server_id_t server, struct admin_call *call)
{
	const struct sess *s = sessions_of_server(h, server);
	const bool silent = s && (relay_lost(h, server) || !evidence_alive(h, s));

	FIELD_SET(&call->refusal, silent, silent);
	return admin_reject(call, STATUS_BUSY,
	                    silent ? "it is not heard, but its session still runs: wait some seconds"
	                           : "it runs: stop it first");
}

static bool run_forget(struct admin_call *call, const struct forget_request *in, struct forget_reply *out)
{
	enum status s = STATUS_NOT_FOUND;

	if (asker_owns(call->ctx, call->asker, in->server))
		s = hint_forget(call->ctx, in->server, &out->pardoned);
	out->missed = out->pardoned && (s == STATUS_NOT_FOUND || s == STATUS_NOT_EMPTY || s == STATUS_BUSY);
	if (out->missed)
		s = STATUS_OK;
	if (s == STATUS_NOT_FOUND)
		return admin_reject(call, s, "no core or access server of that number is known");
	if (s == STATUS_NOT_EMPTY)
		return admin_reject(call, s, "it may have replicas of files: distcloud server drain, then "
		                    "wait until it is drained");
	if (s == STATUS_BUSY)
		return refuse_running(call->ctx, in->server, call);
	if (s != STATUS_OK && s != STATUS_EXISTS)
		return admin_reject(call, s, "this hint server does not lead");
	out->changed = s == STATUS_OK || out->pardoned;
	return true;
}

static bool run_rebalance(struct admin_call *call, const struct rebalance_request *in, struct change_reply *out)
{
	const enum status s = hint_rebalance(call->ctx, in->start);

	out->changed = s == STATUS_OK;
	return s == STATUS_OK || s == STATUS_EXISTS || admin_reject(call, s, "this hint server does not lead");
}

static const struct admin_handler verbs[] = {
	ADMIN_HANDLER(status, status_answer),
	ADMIN_HANDLER(file_show, file_run_show),
	ADMIN_HANDLER(stepdown, run_stepdown),
	ADMIN_HANDLER(drain, run_drain),
	ADMIN_HANDLER(site_add, sites_run_add),
	ADMIN_HANDLER(formatted, sites_run_formatted),
	ADMIN_HANDLER(forget, run_forget),
	ADMIN_HANDLER(rebalance, run_rebalance),
	ADMIN_HANDLER(rebuilds, rebuilds_run),
	ADMIN_HANDLER(rebuild_pause, auto_rebuild_run_pause),
	ADMIN_HANDLER(policy, policy_run),
	ADMIN_HANDLER(policy_compression, policy_run_compression),
	ADMIN_HANDLER(policy_links, policy_run_links),
	ADMIN_HANDLER(policy_times, policy_run_times),
	ADMIN_HANDLER(policy_copies, policy_run_copies),
	ADMIN_HANDLER(why, why_run),
	ADMIN_HANDLER(fenced, fenced_run),
	ADMIN_HANDLER(disk_check, disk_check_run),
	ADMIN_HANDLER(image_list, images_run),
	ADMIN_HANDLER(rival, run_rival),
	ADMIN_HANDLER(certs, certs_run_list),
	ADMIN_HANDLER(cert_mode, certs_run_mode),
	ADMIN_HANDLER(cert_issue, certs_run_issue),
	ADMIN_HANDLER(cert_renew, certs_run_renew),
	ADMIN_HANDLER(cert_revoke, certs_run_revoke),
	ADMIN_HANDLER(invite, join_run_invite),
	ADMIN_HANDLER(project_change, project_run),
	ADMIN_HANDLER(project_class, project_run_class),
	ADMIN_HANDLER(disk_set_class, classes_run_disks),
	ADMIN_HANDLER(project_list, project_run_list),
	ADMIN_HANDLER(project_show, project_run_show),
	ADMIN_HANDLER(recover, recover_run),
	ADMIN_HANDLER(durability_set, durability_run_set),
	ADMIN_HANDLER(durability_show, durability_run_show),
	ADMIN_HANDLER(durability_takeover, durability_run_takeover),
	ADMIN_HANDLER(trash_list, trash_run_list),
	ADMIN_HANDLER(trash_omissions, trash_run_omissions),
	ADMIN_HANDLER(trash_restore, trash_run_restore),
	ADMIN_HANDLER(trash_purge, trash_run_purge),
	ADMIN_HANDLER(drill, drill_run),
	ADMIN_HANDLER(drill_reports, drill_run_reports),
	ADMIN_HANDLER(notify, notify_run),
	ADMIN_HANDLER(restored, restored_run),
	ADMIN_HANDLER(upgrade_finish, level_run_finish),
	ADMIN_HANDLER(vote, vote_run),
};

/* --- orders --- */

static void order_free(struct hint *h, struct order *o)
{
	DL_DELETE(h->leader->admin.orders, o);
	free(o->text);
	mem_free(o);
}

static void order_answer(struct hint *h, struct order *o)
{
	relay_reply(h, &o->reply, &o->from);
	order_free(h, o);
}

void order_propose(struct hint *h, const struct msg *op)
{
	struct order *o = h->leader->admin.current;

	propose_order(h, op, o);
	if (o)
		o->entries++;
	hint_wake(h, hint_now(h));
}

void order_request(struct hint *h, const struct msg *op, const char *(*explain)(enum status status))
{
	struct order *o = h->leader->admin.current;

	requests_own(h, op, o);
	o->entries++;
	o->explain = explain;
}

void order_set_audit(struct hint *h, enum order_audit audit)
{
	if (h->leader->admin.current)
		h->leader->admin.current->audit = audit;
}

void order_await_round(struct hint *h)
{
	struct order *o = h->leader->admin.current;

	CHECK(o->entries == 0);
	o->round = leader_join_round(h);
}

void orders_run(struct hint *h)
{
	struct order *o, *next;

	DL_FOREACH_SAFE(h->leader->admin.orders, o, next)
		if (o->round && o->round <= h->leader->reads.confirmed)
			order_answer(h, o);
}

static const char *explain_refusal(const struct order *o)
{
	if (o->explain)
		return o->explain(o->refused);
	if (o->refused == STATUS_NO_SPACE)
		return too_little_left;
	return "this has just been changed by somebody else; repeat the command";
}

/* What was possible when the change was proposed may not be any more. */
void order_applied(struct hint *h, struct order *o, enum status status)
{
	if (status != STATUS_OK && (status != STATUS_EXISTS || o->explain))
		o->refused = status;
	if (--o->entries > 0)
		return;
	if (o->number && o->refused != STATUS_OK)
		hint_audit(h, o->number, "refused: %s", explain_refusal(o));
	else if (o->number)
		hint_audit(h, o->number, "applied");
	if (o->refused != STATUS_OK) {
		free(o->text);
		o->text = admin_refuse(o->refused, explain_refusal(o), &o->reply);
	}
	order_answer(h, o);
}

/* Only the new leader knows whether the change happens. It is asked next. */
void orders_drop(struct hint *h, bool tell)
{
	while (h->leader->admin.orders) {
		if (h->leader->admin.orders->number)
			hint_audit(h, h->leader->admin.orders->number,
			           "has an unknown outcome: this server no longer leads");
		if (tell)
			relay_refuse(h, &h->leader->admin.orders->from);
		order_free(h, h->leader->admin.orders);
	}
}

/* Its entries are only queued so far, so no voter has one before its line is logged (trap U4). */
static void audit_if_changes(struct hint *h, struct order *o, const struct msg *m)
{
	if (o->audit == AUDIT_NEVER || (o->audit == AUDIT_IF_PROPOSED && o->entries == 0))
		return;
	o->number = hint_audit_number(h);
	audit_order(h, o->number, admin_find(verbs, ARRAY_LEN(verbs), m->admin.verb)->verb, m);
	if (o->entries == 0)
		hint_audit(h, o->number, "accepted");
}

void admin_recv(struct hint *h, const struct msg *m)
{
	struct order *o = mem_new(sizeof(*o));

	o->from = (struct msg){.type = m->type, .src = m->src, .via = m->via, .id = m->id};
	DL_APPEND(h->leader->admin.orders, o);
	h->leader->admin.current = o;
	o->text = admin_answer(verbs, ARRAY_LEN(verbs), h, catalog_level(h->catalog), m, &o->reply);
	h->leader->admin.current = NULL;
	audit_if_changes(h, o, m);
	if (o->entries == 0 && !o->round)
		order_answer(h, o);
}
