/* The orders that take servers out of the cluster. Each may be repeated. */
#include "cli/setup/setup.h"

#include "common/base/clock.h"

#define FORGOTTEN_WITHIN (50 * NSEC_SEC) /* its session has to expire first */

static json_t *order_drain(struct setup *s, const json_t *server, bool drain, bool confirm)
{
	return ctl_cert_order(&s->ctl, "drain",
	                      json_pack("{s:O, s:b, s:b}", "server", json_object_get(server, "id"), "drain",
	                                drain, "confirm", confirm));
}

bool retire_drain(struct setup *s, const json_t *servers, bool made_up_for)
{
	json_t *begun = json_array(), *server;
	bool good = true;
	size_t i;

	json_array_foreach(servers, i, server) {
		json_t *reply;

		if (!good || !ctl_is(server, "kind", "core"))
			continue;
		reply = order_drain(s, server, true,
		                    made_up_for || ctl_has(&s->ctl, &option_less_safety));
		good = reply != NULL;
		if (!made_up_for && *ctl_text(reply, "costs"))
			setup_say(s, "accepted: %s", ctl_text(reply, "costs"));
		if (json_is_true(json_object_get(reply, "changed")))
			json_array_append(begun, server);
		json_decref(reply);
	}
	for (i = 0; !good && i < json_array_size(begun); i++)
		json_decref(order_drain(s, json_array_get(begun, i), false, false));
	json_decref(begun);
	return good;
}

/* The first that is not drained; NULL: none. */
static const json_t *first_with_data(const json_t *status, const json_t *servers)
{
	const json_t *server;
	size_t i;

	json_array_foreach(servers, i, server) {
		const json_t *now =
			ctl_entry(json_object_get(status, "servers"), (server_id_t)ctl_number(server, "id"));

		if (ctl_is(now, "kind", "core") && !ctl_is(now, "state", "drained"))
			return now;
	}
	return NULL;
}

const json_t *setup_stall(const json_t *status)
{
	const json_t *p;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, p)
		if (strncmp(ctl_text(p, "code"), "stall-", strlen("stall-")) == 0 ||
		    ctl_is(p, "code", "home-away") || ctl_is(p, "code", "home-lost"))
			return p;
	return NULL;
}

bool retire_wait(struct setup *s, const json_t *servers)
{
	struct setup_progress progress = {0};
	json_t *status;

	while ((status = ctl_get_status(&s->ctl)) && first_with_data(status, servers)) {
		const json_t *moves = json_object_get(status, "moves"), *stall = setup_stall(status);
		const uint64_t left = ctl_number(moves, "files_left");

		if (stall)
			setup_say_progress(s, &progress, "%s; see distcloud status", ctl_text(stall, "text"));
		else if (!json_is_true(json_object_get(moves, "counted")))
			setup_say_progress(s, &progress, "counting the files that have to move");
		else
			setup_say_progress(s, &progress, "%" PRIu64 " %s to move%s", left,
			                   left == 1 ? "file still has" : "files still have",
			                   ctl_number(moves, "files_stuck") ? ", and some cannot" : "");
		json_decref(status);
		ask_pause(s->ctl.ask, SETUP_WATCH_EVERY);
	}
	json_decref(status);
	return status != NULL;
}

bool retire_revoke(struct setup *s, const json_t *certs, server_id_t id)
{
	const json_t *cert = ctl_entry(json_object_get(certs, "certs"), id);
	json_t *reply;

	if (!cert || ctl_is(cert, "state", "revoked"))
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
		(void)setup_fail("server %" PRIu32 " cannot be forgotten: %s", id, ctl_text(reply, "error"));
	json_decref(reply);
	json_decref(args);
	return done;
}
