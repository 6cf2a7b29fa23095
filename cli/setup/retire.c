/* The orders that take servers out of the cluster. Each may be repeated. */
#include "cli/setup/setup.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#define FORGOTTEN_WITHIN (50 * NSEC_SEC) /* its session has to expire first */

static json_t *order_drain(struct setup *s, const struct status_server *server, bool drain, bool confirm)
{
	return ctl_cert_order(&s->ctl, "drain",
	                      json_pack("{s:I, s:b, s:b}", "server", (json_int_t)server->id, "drain", drain,
	                                "confirm", confirm));
}

bool retire_drain(struct setup *s, const struct server_list *servers, bool made_up_for)
{
	struct server_list begun = {0};
	bool good = true;

	FOR_EACH_IN(server, servers) {
		json_t *reply;

		if (!good || server->kind != SERVER_CORE)
			continue;
		reply = order_drain(s, server, true,
		                    made_up_for || ctl_has(&s->ctl, &option_less_safety));
		good = reply != NULL;
		if (!made_up_for && *ctl_text(reply, "costs"))
			setup_say(s, "accepted: %s", ctl_text(reply, "costs"));
		if (json_is_true(json_object_get(reply, "changed")) && !json_object_get(reply, "given_up"))
			LIST_APPEND(ctl_arena(), &begun, server);
		json_decref(reply);
	}
	for (size_t k = 0; !good && k < begun.n; k++)
		json_decref(order_drain(s, begun.at[k], false, false));
	return good;
}

/* The first that is not drained; NULL: none. */
static const struct status_server *first_with_data(const struct cluster_status *status,
                                                   const struct server_list *servers)
{
	FOR_EACH_IN(server, servers) {
		const struct status_server *now = status_lookup(status, server->id);

		if (server_has_data(now))
			return now;
	}
	return NULL;
}

const struct status_problem *setup_stall(const struct cluster_status *status)
{
	FOR_EACH_IN(p, &status->problems)
		if (problem_is_stall(p) || p->code == PROBLEM_HOME_AWAY || p->code == PROBLEM_HOME_LOST)
			return p;
	return NULL;
}

bool retire_wait(struct setup *s, const struct server_list *servers)
{
	struct setup_progress progress = {0};
	struct cluster_status *status;

	while ((status = ctl_get_status(&s->ctl)) && first_with_data(status, servers)) {
		const struct status_problem *stall = setup_stall(status);
		const uint64_t left = status->moves.files_left;

		if (stall)
			setup_say_progress(s, &progress, "%s; see distcloud status", stall->text);
		else if (!status->moves.counted)
			setup_say_progress(s, &progress, "counting the files that have to move");
		else
			setup_say_progress(s, &progress, "%" PRIu64 " %s to move%s", left,
			                   left == 1 ? "file still has" : "files still have",
			                   status->moves.files_stuck ? ", and some cannot" : "");
		ask_pause(s->ctl.ask, SETUP_WATCH_EVERY);
	}
	return status != NULL;
}

bool retire_revoke(struct setup *s, const json_t *certs, server_id_t id)
{
	const json_t *cert = ctl_entry(json_object_get(certs, "certs"), id);
	json_t *reply;

	if (!cert || cert_from_json(ctl_arena(), cert).state == CERT_STATE_REVOKED)
		return true;
	reply = ctl_cert_order(&s->ctl, "cert-revoke", json_pack("{s:I}", "id", (json_int_t)id));
	json_decref(reply);
	if (reply)
		setup_say(s, "certificate %" PRIu32 " is revoked", id);
	return reply != NULL;
}

bool retire_forget(struct setup *s, server_id_t id)
{
	const nsec_t end = clock_boottime() + s->ctl.timeout + FORGOTTEN_WITHIN;
	json_t *args = json_pack("{s:I}", "server", (json_int_t)id), *reply = NULL;
	bool done = false;
	int rc;

	do {
		json_decref(reply);
		reply = NULL;
		rc = ctl_ask_leader(&s->ctl, "forget", args, &reply);
		done = rc == 0 && !json_is_true(json_object_get(reply, "missed"));
		if (!done)
			ask_pause(s->ctl.ask, SETUP_WATCH_EVERY);
	} while (!done && (rc == 0 || rc == -EREMOTEIO) && clock_boottime() < end);
	if (!done && reply)
		fail("server %" PRIu32 " cannot be forgotten: %s", id, ctl_text(reply, "error"));
	json_decref(reply);
	json_decref(args);
	return done;
}
