/* distcloud catalog rejoin: this machine's servers change over to a restored catalog, with their ids and disks.
 * Each step looks whether it is still needed, so the command may be repeated. */
#include "cli/restore/restore.h"

#include "common/base/mem.h"
#include "common/server/state_dir.h"
#include "cli/host/ownership.h"
#include "cli/setup/setup.h"

#include <stdlib.h>
#include <unistd.h>

struct rejoin {
	struct ctl c;
	struct config config; /* with the hint servers that the token leads to */
	struct restored_reply restored;
	struct cluster_status *status;
	struct hint_list hints;
	bool changed, unfinished;

	struct config server;       /* the one in turn, */
	char file[CONFIG_PATH_MAX];
	const char *name;           /* ... NULL if the file is its own: then it is started by hand */
	struct keyring ring;
};

PRINTF(2, 3) static void say(struct rejoin *j, const char *fmt, ...)
{
	FILE *to = j->c.json ? stderr : stdout;
	va_list ap;

	j->changed = true;
	fprintf(to, "%s server %" PRIu32 " ", config_kind_name(j->server.kind), j->server.id);
	va_start(ap, fmt);
	vfprintf(to, fmt, ap);
	va_end(ap);
	fputc('\n', to);
	fflush(to);
}

/* --- the command's own certificate --- */

static void take_hints(struct config *c, const struct join_hint_list *hints)
{
	for (c->hints = 0; c->hints < CONFIG_HINTS_MAX && c->hints < hints->n; c->hints++) {
		const struct join_hint *o = hints->at[c->hints];

		c->hint[c->hints] = (struct config_hint){.id = o->id, .vote = o->vote};
		snprintf(c->hint[c->hints].addr, ADDR_TEXT_MAX, "%s", o->addr);
	}
}

static bool show_token(struct rejoin *j)
{
	struct ctl_keys *k = j->c.keys;
	uint8_t ca[TLS_FINGERPRINT_BYTES];
	char why[CONFIG_PATH_MAX + 128];
	struct tls_key key;
	struct token token;
	struct join_answer answer;

	if (join_read_token(j->c.arguments, &token) != CTL_OK)
		return false;
	tls_fingerprint(&k->ring.trust.ca, ca);
	if (memcmp(ca, token.ca, sizeof(ca)) == 0 && keyring_has_valid_cert(&k->ring))
		return true;
	if (tls_key_new(&key) < 0)
		return fail("OpenSSL makes no key");
	if (!stranger_ask(&token, &key, NULL, j->c.timeout, &answer))
		return false;
	if (answer.welcome.cluster != j->config.cluster)
		return fail("the token is of another cluster than %s", j->c.config_path);
	if (answer.welcome.project)
		return fail("that token was for a member of a project, and is used up: this machine "
		            "needs one from distcloud invite without --project");
	if (!ctl_take_cert(&answer.admin_cert, &key, &j->ring))
		return fail("the cluster has sent a certificate that is not this machine's");
	if (keyring_save(&j->ring, KEYRING_ALL, k->dir, why, sizeof(why)) != 0)
		return fail("%s", why);
	k->ring = j->ring;
	ask_use_keys(j->c.ask, &k->ring, k->dir);
	take_hints(&j->config, &answer.welcome.hints);
	return true;
}

/* The machine of the restore has the new CA's key. Another one may have the old key, with a lower version. */
static bool use_own_authority(struct rejoin *j)
{
	struct ctl_keys *k = j->c.keys;

	j->ring = k->ring;
	ctl_borrow_ca_key(&j->c);
	if (k->ring.trust.version > j->ring.trust.version && !tls_cert_eq(&k->ring.trust.ca, &j->ring.trust.ca))
		return ctl_issue_admin(&j->c);
	k->ring = j->ring;
	ask_use_keys(j->c.ask, &k->ring, k->dir);
	return true;
}

/* On the machine of the restore, it is the leader that the rest needs. */
static bool start_restored(struct rejoin *j)
{
	char why[512];

	if (j->config.kind)
		return true;
	config_find_file(j->c.config_path, "hint", j->file);
	if (config_load_server(&j->server, j->file, "hint", SERVER_HINT, why, sizeof(why)) < 0 ||
	    !files_exist(j->server.directory, RESTORE_FOLDER) ||
	    !files_exist(j->server.directory, "catalog/data.mdb"))
		return true;
	return service_start(j->c.config_path, "hint", &j->server);
}

static bool ask_cluster(struct rejoin *j)
{
	j->status = CALL_LEADER(&j->c, restored, NULL, &j->restored) ? ctl_get_status(&j->c) : NULL;
	if (!j->status)
		return fail("first run distcloud catalog restore and rejoin on one machine. With TLS, "
		            "every other one needs a token from distcloud invite there");
	return hint_list_decode(j->restored.hints, &j->hints) == 0 || fail("the leader names no hint servers");
}

/* --- one server --- */

static bool stop(struct rejoin *j)
{
	if (j->name)
		return service_stop(j->c.config_path, j->name, &j->server);
	return !files_stay_in_use(j->server.directory) ||
	       fail("server %" PRIu32 " runs: stop it, and repeat this command", j->server.id);
}

static bool start(struct rejoin *j)
{
	if (j->name)
		return service_start(j->c.config_path, j->name, &j->server);
	if (!files_in_use(j->server.directory))
		say(j, "is ready to start");
	return true;
}

static bool needs_cert(struct rejoin *j)
{
	char *dir = mem_printf("%s/" KEYRING_BELOW, j->server.directory), why[CONFIG_PATH_MAX + 128];
	const struct trust *trust = &j->c.keys->ring.trust;
	const bool has = keyring_load(&j->ring, dir, why, sizeof(why)) == 0 && j->ring.cert.len > 0 &&
	                 tls_cert_eq(&j->ring.trust.ca, &trust->ca);

	mem_free(dir);
	return trust->mode != TLS_OFF && !has;
}

static bool certify(struct rejoin *j)
{
	char *dir = mem_printf("%s/" KEYRING_BELOW, j->server.directory), why[CONFIG_PATH_MAX + 128];
	const bool good = ctl_get_cert(&j->c, &j->server, &j->ring) &&
	                  (keyring_save(&j->ring, KEYRING_ALL, dir, why, sizeof(why)) == 0 ||
	                   fail("%s", why));

	mem_free(dir);
	if (good)
		say(j, "has a new certificate");
	return good;
}

static bool knows_hints(const struct rejoin *j)
{
	struct hint_list own;

	return state_dir_read_hints(j->server.directory, &own) == 0 && own.origin == j->hints.origin;
}

/* For a server that is stopped. */
static bool prepare(struct rejoin *j)
{
	int rc;

	if (!files_make_dir(j->server.directory, 0750) || (needs_cert(j) && !certify(j)))
		return false;
	rc = state_dir_write_hints(j->server.directory, &j->hints);
	if (rc < 0)
		return fail("cannot write to %s: %s", j->server.directory, err_text(rc));
	return directory_hand_over(j->server.directory);
}

static bool append(const char *path, const char *text)
{
	FILE *f = fopen(path, "ae");
	const bool good = f && fputs(text, f) >= 0;

	return f && stream_close_synced(f) && good;
}

/* With a configuration in which it alone votes, a new directory would be a cluster of its own. The machine of
 * the bootstrap has such a one. */
static bool name_other_voter(struct rejoin *j)
{
	const struct hint_entry *voter = j->hints.entry;
	bool named = false, good;
	char why[512], *lines;

	for (const struct config_hint *h = j->server.hint; h < j->server.hint + j->server.hints; h++)
		if (h->vote && h->id != j->server.id)
			return true;
	FOR_EACH_HINT(&j->hints, e)
		voter = e->vote && e->id != j->server.id ? e : voter;
	for (const struct config_hint *h = j->server.hint; h < j->server.hint + j->server.hints; h++)
		named |= h->id == voter->id;
	lines = ctl_voter_sections(&j->server, j->status, voter->id, voter->addr);
	good = j->name && !named && append(j->file, lines);
	if (good)
		say(j, "gets the lines of hint server %" PRIu32 " in %s", voter->id, ctl_shown(j->file));
	else
		fail("%s names no other vote than that of hint server %" PRIu32 ": give it these "
		     "lines, and repeat this command\n%s", j->file, j->server.id, lines);
	mem_free(lines);
	return good && (config_load_server(&j->server, j->file, j->name, 0, why, sizeof(why)) == 0 ||
	                fail("%s", why));
}

/* Its catalog is kept, since it may be newer than the restore's source. */
static bool renew_hint(struct rejoin *j)
{
	const char *dir = j->server.directory;
	char folder[RESTORE_PATH_BYTES];

	if (!stop(j) || !name_other_voter(j))
		return false;
	if (files_exist(dir, "identity")) {
		if (!directory_set_aside(dir, j->restored.state.incarnation, folder))
			return false;
		say(j, "keeps its old catalog in %s", ctl_shown(folder));
	}
	if (ctl_format_server(j->file, j->name, false) != CTL_OK)
		return false;
	say(j, "has a new directory");
	return prepare(j);
}

/* It may have been given a vote before this, while it still has the old catalog. */
static bool rejoin_hint(struct rejoin *j)
{
	const bool member = hint_list_find(&j->hints, j->server.id);
	const struct vote_change wish = {
		.id = j->server.id, .goal = HINT_GOAL_NO_VOTE, .addr = j->server.advertise};
	struct vote_reply done;
	enum ctl_exit code;

	if (member && (knows_hints(j) || j->server.id == j->restored.state.server))
		return true;
	if ((!knows_hints(j) && !renew_hint(j)) || !start(j))
		return false;
	if (member)
		return true;
	if (!files_in_use(j->server.directory)) {
		say(j, "is no member yet: once it runs, repeat this command or run distcloud vote add %" PRIu32,
		    j->server.id);
		return true;
	}
	code = ctl_change_votes(&j->c, &wish, 1, &done);
	if (code != CTL_FAILED)
		say(j, "is a member without a vote: see distcloud vote add");
	return code != CTL_FAILED;
}

/* The restore has left all files that it may have to a recovery, so nothing on its disk can do harm. */
static bool admit(struct rejoin *j)
{
	struct inventory_bytes q = {0};
	uint8_t *buffer;
	struct span answer;
	int rc;

	if (!files_in_use(j->server.directory)) {
		j->unfinished = true;
		say(j, "took no part in the restore: repeat this command once it runs");
		return true;
	}
	*inventory_grow(&q, 1) = INVENTORY_FENCE;
	inventory_put_u64(&q, j->restored.state.incarnation);
	inventory_put_u64(&q, j->restored.timeline);
	inventory_put_u64(&q, j->restored.index);
	buffer = mem_new(INVENTORY_BYTES_MAX);
	rc = restore_ask_core(&j->c, j->server.id, j->server.advertise, (struct span){q.p, (uint32_t)q.len},
	                      buffer, &answer);
	mem_free(buffer);
	mem_free(q.p);
	/* It can open its new session before the request is repeated, and then answers that it is busy. */
	if (rc == 0 || (rc == -EBUSY && knows_hints(j))) {
		say(j, "took no part in the restore, and is let in now");
		return true;
	}
	return rc == -EBUSY && fail("core server %" PRIu32 " serves the old catalog: stop the old hint "
	                            "servers first", j->server.id);
}

static bool rejoin_server(struct rejoin *j)
{
	const struct status_server *entry = status_find(j->status, j->server.id);
	const bool core = j->server.kind == SERVER_CORE;

	if (j->name && !ownership_allows_cert(&j->c, j->status, &j->server))
		return false;
	if (j->server.kind == SERVER_HINT)
		return rejoin_hint(j);
	if (core && !files_exist(j->server.directory, "identity"))
		return fail("%s has no core server: mount its disk. If that is lost, mount a new "
		            "one, and run distcloud %s %s", j->server.directory,
		            j->name ? "disk replace" : "format", j->name ? j->name : j->file);
	if (server_runs(entry))
		return true;
	/* A core server needs no restart to ask a hint server that it knows. */
	if (!core || j->name || needs_cert(j) || !files_in_use(j->server.directory)) {
		if (!stop(j) || !prepare(j) || !start(j))
			return false;
		if (j->name)
			say(j, "is restarted");
	}
	return !core || !numbers_have(&j->restored.state.absent, j->server.id) || admit(j);
}

/* One server that fails does not keep the others out. */
static bool rejoin_machine(struct rejoin *j)
{
	bool good = true;
	char why[512];

	if (j->config.kind) {
		snprintf(j->file, sizeof(j->file), "%s", j->c.config_path);
		return (config_load_server(&j->server, j->file, NULL, 0, why, sizeof(why)) == 0 ||
		        fail("%s", why)) && rejoin_server(j);
	}
	for (unsigned i = 0; i < j->config.servers; i++) {
		j->name = j->config.here[i].name;
		config_find_file(j->c.config_path, j->name, j->file);
		good &= (config_load_server(&j->server, j->file, j->name, 0, why, sizeof(why)) == 0 ||
		         fail("%s", why)) && rejoin_server(j);
	}
	return good;
}

/* It must not get an administrator's certificate, and it has nothing to keep. */
static bool is_no_member(const struct ctl *c)
{
	return !ctl_member_of(c) || fail("this machine belongs to a project: run distcloud leave, and "
	                                 "join anew with a token from distcloud invite --project");
}

static enum ctl_exit ctl_catalog_rejoin(struct ctl *c, const char *token)
{
	struct rejoin *j = mem_new(sizeof(*j));
	enum ctl_exit code = CTL_FAILED;
	char *path = realpath(c->config_path, NULL); /* servers get it, and run in another directory */

	j->c = *c;
	j->config = *c->config;
	j->c.config = &j->config;
	if (path && c->config_path[0] != '/')
		j->c.config_path = path;
	if (is_no_member(c) && (token ? show_token(j) : start_restored(j) && use_own_authority(j)) &&
	    ask_cluster(j) && rejoin_machine(j))
		code = j->unfinished ? CTL_DEGRADED : CTL_OK;
	if (code != CTL_FAILED && c->json)
		PRINT_JSON(change_reply, &(struct change_reply){.changed = j->changed});
	else if (code == CTL_OK && !c->json && !j->changed)
		puts("no server of this configuration needs anything");
	free(path);
	mem_free(j);
	return code;
}

static const char catalog_rejoin_help[] =
	"usage: distcloud catalog rejoin [TOKEN]\n\n"
	"Changes this machine's servers over to a restored catalog, and restarts them. Core servers keep\n"
	"their data. A hint server sets its old catalog aside, and becomes a member without a vote. With TLS\n"
	"they get new certificates: every machine but that of the restore needs a token from distcloud\n"
	"invite. Exit code 1 if it has to be repeated once a server runs.\n";

const struct command command_catalog_rejoin = {
	.words = "catalog rejoin",
	.effect = COMMAND_CHANGES,
	.secret_arguments = true,
	.operands = "[TOKEN]",
	.summary = "after that, change this machine's servers over to it",
	.help = catalog_rejoin_help,
	.arguments_max = ARGUMENTS_ANY,
	.results = RESULT(change_reply),
	.run = ctl_catalog_rejoin,
};
