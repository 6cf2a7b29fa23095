/* What join says of machines that the new one may replace. It only prints commands: a machine that is not heard
 * may come back, and its disks may have the last copy. */
#include "hint-server/ctl/setup/setup.h"

#include "hint-server/catalog/tokens.h"

struct remains {
	const struct setup *s;
	const json_t *certs;
	json_t *servers; /* of the status: those of the old machine */
};

static bool is_true(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}

static server_id_t id_of(const json_t *o)
{
	return (server_id_t)ctl_number(o, "id");
}

static bool is_own(const struct setup *s, server_id_t id)
{
	for (unsigned i = 0; i < s->config.servers; i++)
		if (s->config.here[i].id == id)
			return true;
	return id == s->ctl.keys->ring.name.id;
}

static const char *machine_of(const struct remains *r, const json_t *server)
{
	return ctl_text(setup_entry(r->certs, id_of(server)), "machine");
}

/* --- the commands --- */

/* An administrator's certificate has only the name of its machine, and machines from one image share that. */
static void say_admins(const struct remains *r)
{
	const char *machine = machine_of(r, json_array_get(r->servers, 0));
	json_t *admins = json_array(), *cert;
	bool shared = false;
	size_t i;

	json_array_foreach(r->certs, i, cert) {
		if (!cert_is(cert, "machine", machine) || cert_is(cert, "state", "revoked") ||
		    is_own(r->s, id_of(cert)) || setup_entry(r->servers, id_of(cert)))
			continue;
		if (ctl_number(cert, "kind") == SERVER_ADMIN)
			json_array_append(admins, cert);
		else
			shared = true;
	}
	json_array_foreach(admins, i, cert)
		setup_say(r->s, "  %sdistcloud cert revoke %" PRIu32 "   # %s %s", shared ? "# " : "",
		          id_of(cert), shared ? "unless it is the administrator of another machine called"
		                              : "the administrator of", ctl_shown(machine));
	json_decref(admins);
}

/* A hint server's certificate is revoked when it is removed. */
static void say_commands(const struct remains *r)
{
	const json_t *server;
	size_t i;

	say_admins(r);
	json_array_foreach(r->servers, i, server) {
		if (cert_is(server, "kind", "core"))
			setup_say(r->s, "  distcloud server drain %" PRIu32, id_of(server));
		if (!cert_is(server, "kind", "hint"))
			setup_say(r->s, "  distcloud cert revoke %" PRIu32, id_of(server));
	}
	json_array_foreach(r->servers, i, server)
		if (!cert_is(server, "kind", "hint"))
			setup_say(r->s, "  distcloud server forget %" PRIu32 "%s", id_of(server),
			          cert_is(server, "kind", "core") ? "   # once it is drained" : "");
}

/* --- an earlier installation here --- */

bool remains_is_predecessor(const struct setup *s, const json_t *server)
{
	if (is_true(server, "heard") || cert_is(server, "state", "up"))
		return false;
	for (const struct config_here *here = s->config.here; here < s->config.here + s->config.servers; here++)
		if (cert_is(server, "addr", here->advertise) &&
		    (here->kind != SERVER_ACCESS || cert_is(server, "site", s->config.machine_site)))
			return here->id != id_of(server);
	return false;
}

static void say_predecessor(struct remains *r, const json_t *status)
{
	json_t *server;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, server)
		if (remains_is_predecessor(r->s, server))
			json_array_append(r->servers, server);
	if (json_array_size(r->servers) == 0)
		return;
	setup_say(r->s, "note: the cluster still has the remains of an earlier installation here. Run:");
	say_commands(r);
}

/* --- a machine that is not heard --- */

/* One with a vote before one without, and one of this site before others. NULL: none, or only elsewhere and
 * without a vote. */
static const json_t *find_silent(const struct setup *s, const json_t *votes)
{
	const json_t *v, *best = NULL;
	int most = 0;
	size_t i;

	json_array_foreach(votes, i, v) {
		const int rank = 2 * is_true(v, "vote") + cert_is(v, "site", s->config.machine_site);

		if (!is_true(v, "heard") && !is_own(s, id_of(v)) && rank > most) {
			most = rank;
			best = v;
		}
	}
	return best;
}

/* One of the same site before others, and this machine's before others. */
static const json_t *find_heir(const struct setup *s, const json_t *votes, const json_t *old)
{
	const json_t *v, *best = NULL;
	int most = -1;
	size_t i;

	json_array_foreach(votes, i, v) {
		const int rank = 2 * cert_is(v, "site", ctl_text(old, "site")) + is_own(s, id_of(v));

		if (is_true(v, "heard") && !is_true(v, "vote") && rank > most) {
			most = rank;
			best = v;
		}
	}
	return best;
}

static void say_silent(struct remains *r, const json_t *status)
{
	const json_t *votes = json_object_get(status, "votes"), *old = find_silent(r->s, votes);
	const json_t *heir = find_heir(r->s, votes, old);
	bool runs = false;
	json_t *server;
	size_t i;

	if (!old || (is_true(old, "vote") && !heir))
		return;
	json_array_foreach(json_object_get(status, "servers"), i, server) {
		if (id_of(server) / IDS_OF_MACHINE != id_of(old) / IDS_OF_MACHINE ||
		    !cert_is(server, "site", ctl_text(old, "site")) ||
		    strcmp(machine_of(r, server), machine_of(r, old)) != 0)
			continue;
		runs |= cert_is(server, "state", "up");
		json_array_append(r->servers, server);
	}
	setup_say(r->s, "note: hint server %" PRIu32 " in %s is not heard. Only if %s is lost for good, run:",
	          id_of(old), ctl_shown(ctl_text(old, "site")), runs ? "it" : "its machine");
	if (is_true(old, "vote"))
		setup_say(r->s, "  distcloud vote move %" PRIu32 " %" PRIu32, id_of(old), id_of(heir));
	else
		setup_say(r->s, "  distcloud vote remove %" PRIu32, id_of(old));
	if (!runs)
		say_commands(r);
}

void remains_say(struct setup *s, const json_t *before)
{
	json_t *certs = ctl_cert_order(&s->ctl, "certs", NULL), *now = certs ? ctl_get_status(&s->ctl) : NULL;
	struct remains r = {s, json_object_get(certs, "certs"), json_array()};

	say_predecessor(&r, before);
	json_array_clear(r.servers);
	say_silent(&r, now);
	json_decref(r.servers);
	json_decref(now);
	json_decref(certs);
}
