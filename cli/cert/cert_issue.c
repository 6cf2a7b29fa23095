/* distcloud cert issue: a key is made on this machine, and the cluster signs it. No key leaves its machine. */
#include "cli/cert/cert.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/wire/senders.h"
#include "cli/host/ownership.h"
#include "cli/host/system.h"

#include <glob.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define ASK_AGAIN_AFTER (50 * NSEC_MSEC)
#define START_IT "; start or restart the server"
#define DIR_BYTES (CONFIG_PATH_MAX + 8)
#define WHY_BYTES (CONFIG_PATH_MAX + 128)

#define ISSUED_CERT_FIELDS(X) X(ID, id) X(TEXT, kind) X(NUMBER, generation) X(PATH, directory)
SCHEMA(issued_cert, ISSUED_CERT_FIELDS);

bool cert_renew(struct ctl *c, server_id_t id)
{
	return CALL_LEADER(c, cert_renew, &(struct cert_id){.id = id}, &(struct change_reply){0});
}

bool cert_revoke(struct ctl *c, server_id_t id)
{
	return CALL_LEADER(c, cert_revoke, &(struct cert_id){.id = id}, &(struct change_reply){0});
}

/* --- getting one signed --- */

struct signing {
	const struct tls_key *key;
	struct keyring *out;
	bool done;
};

bool ctl_take_cert(const struct signed_cert *answer, const struct tls_key *key, struct keyring *out)
{
	struct tls_cert cert;

	return trust_decode(answer->trust, &out->trust) == 0 && tls_cert_set(&cert, answer->cert) &&
	       keyring_set_cert(out, &cert, key) == 0;
}

static void take_signed(struct ctl *c UNUSED, const struct status_server *server UNUSED,
                        struct signed_cert *answer, void *ctx)
{
	struct signing *s = ctx;

	s->done = s->done || (answer && ctl_take_cert(answer, s->key, s->out));
}

bool ctl_get_cert(struct ctl *c, const struct config *server, struct keyring *out)
{
	struct cluster_status *status = ctl_get_status(c);
	char machine[TLS_MACHINE_BYTES];
	struct tls_key key = {0};
	struct signing signing = {&key, out, false};
	struct cert_request in = {.id = server ? server->id : 0, .kind = server ? server->kind : SERVER_ADMIN,
	                          .machine = machine, .project = server ? server->project : 0,
	                          .key = {key.public, sizeof(key.public)}};
	struct cert_id entry = {0};
	bool recorded = false;
	nsec_t end;

	memset(out, 0, sizeof(*out));
	keyring_machine(machine);
	if (tls_key_new(&key) < 0)
		fail("OpenSSL makes no key");
	else if (status && (!server || ownership_allows_cert(c, status, server)))
		recorded = CALL_LEADER(c, cert_issue, &in, &entry);
	in.id = entry.id;
	for (end = clock_boottime() + c->timeout; recorded && !signing.done && clock_boottime() < end;) {
		CALL_ALL(c, &status->servers, SERVER_HINT, ca_sign, &in, take_signed, &signing);
		if (!signing.done)
			ask_pause(c->ask, ASK_AGAIN_AFTER);
	}
	if (recorded && !signing.done)
		fail("no hint server that answers has the CA's key; distcloud cert show says which "
		     "ones do not answer. If the key is lost, replace the CA "
		     "(how-to/keys.md in the manual)");
	return signing.done;
}

/* The directory is tried first, since a new certificate revokes those before it. */
static bool issue_into(struct ctl *c, const struct config *server, const char *dir, struct keyring *out)
{
	char why[WHY_BYTES];

	if (keyring_save(out, 0, dir, why, sizeof(why)) == 0) {
		if (!ctl_get_cert(c, server, out))
			return false;
		if (keyring_save(out, KEYRING_TRUST | KEYRING_CERT, dir, why, sizeof(why)) == 0)
			return true;
	}
	return fail("%s", why);
}

bool ctl_issue_admin(struct ctl *c)
{
	struct keyring *ring = mem_new(sizeof(*ring));
	const bool good = issue_into(c, NULL, c->keys->dir, ring);

	if (good) {
		c->keys->ring = *ring;
		ask_use_keys(c->ask, &c->keys->ring, c->keys->dir);
	}
	mem_free(ring);
	return good;
}

/* --- this machine's servers --- */

static int load_here(const struct ctl *c, const char *name, struct config *out, char why[WHY_BYTES])
{
	char file[CONFIG_PATH_MAX];

	config_find_file(c->config_path, name, file);
	return config_load_server(out, file, name, 0, why, WHY_BYTES);
}

static bool is_id(const char *text, server_id_t id)
{
	char digits[16];

	snprintf(digits, sizeof(digits), "%" PRIu32, id);
	return strcmp(text, digits) == 0;
}

/* A server's log names it by its id, also if it has a file of its own. */
static bool find_beside(const struct ctl *c, const char *id, struct config *out, char why[WHY_BYTES])
{
	char *path = mem_printf("%s", c->config_path), *pattern = mem_printf("%s/*.conf", dirname(path));
	bool found = false;
	glob_t files;

	if (glob(pattern, 0, NULL, &files) == 0) {
		for (size_t i = 0; !found && i < files.gl_pathc; i++)
			found = config_load_server(out, files.gl_pathv[i], NULL, 0, why, WHY_BYTES) == 0 &&
			        out->cluster == c->config->cluster && is_id(id, out->id);
		globfree(&files);
	}
	mem_free(pattern);
	mem_free(path);
	return found;
}

/* `which`: an id, a name such as core2, or a configuration file. */
static int find_server(const struct ctl *c, const char *which, struct config *out, char why[WHY_BYTES])
{
	enum server_kind kind;
	unsigned number;

	if (c->config->kind && is_id(which, c->config->id))
		return config_load_server(out, c->config_path, NULL, 0, why, WHY_BYTES);
	for (unsigned i = 0; i < c->config->servers; i++)
		if (is_id(which, c->config->here[i].id))
			return load_here(c, c->config->here[i].name, out, why);
	if (config_parse_name(which, &kind, &number) == 0)
		return load_here(c, which, out, why);
	if (access(which, F_OK) == 0)
		return config_load_server(out, which, NULL, 0, why, WHY_BYTES);
	if (find_beside(c, which, out, why))
		return 0;
	snprintf(why, WHY_BYTES, "%s names no server %s on this machine: give its name, such as core2, or its "
	         "configuration file", c->config_path, ctl_shown(which));
	return -ENOENT;
}

/* Whoever can read the CA's key needs no certificate to begin with: this one is used once, and not stored. */
void ctl_borrow_ca_key(struct ctl *c)
{
	struct config *hint = mem_new(sizeof(*hint));
	const struct tls_name name = {.cluster = c->config->cluster, .id = ADMIN_ID_FIRST, .kind = SERVER_ADMIN,
	                              .generation = 1};
	struct keyring *ring = mem_new(sizeof(*ring));
	char why[WHY_BYTES], dir[DIR_BYTES];

	if (c->config->kind == SERVER_HINT)
		*hint = *c->config;
	if (hint->kind == SERVER_HINT || load_here(c, "hint", hint, why) == 0) {
		snprintf(dir, sizeof(dir), "%s/" KEYRING_BELOW, hint->directory);
		if (keyring_load(ring, dir, why, sizeof(why)) == 0 && ring->has_ca_key &&
		    ring->trust.mode != TLS_OFF && keyring_issue(ring, name, 0, &c->keys->ring) == 0)
			ask_use_keys(c->ask, &c->keys->ring, NULL);
	}
	mem_free(hint);
	mem_free(ring);
}

static bool may_issue(const struct ctl *c, const struct config *server)
{
	if (server->cluster != c->config->cluster)
		return fail("that server belongs to cluster %" PRIu64, server->cluster);
	if (ctl_member_of(c))
		return fail("a project's machine cannot issue certificates: " KEYRING_MEMBER_REMEDY);
	return server->kind == SERVER_ACCESS || access(server->directory, F_OK) == 0 ||
	       fail("%s is not there: mount its disk, or run distcloud format first", server->directory);
}

/* A server that runs writes all its files when it renews, and nothing has to stop. */
static bool renew_into(struct ctl *c, const struct config *server, const char *dir, uint64_t before,
                       struct keyring *out)
{
	const bool ordered = cert_renew(c, server->id);
	const nsec_t end = clock_boottime() + c->timeout;
	char why[WHY_BYTES];

	while (ordered && (keyring_load(out, dir, why, sizeof(why)) < 0 || out->name.generation <= before)) {
		if (clock_boottime() > end)
			return fail("server %" PRIu32 " has not written its keys to %s: see its log",
			            server->id, dir);
		ask_pause(c->ask, ASK_AGAIN_AFTER);
	}
	return ordered;
}

/* An access server makes its directory at its first start, which may be still to come. */
static void make_dirs(const char *path)
{
	char part[CONFIG_PATH_MAX];

	for (size_t i = 1; i <= strlen(path); i++) {
		if (path[i] != '/' && path[i] != '\0')
			continue;
		snprintf(part, sizeof(part), "%.*s", (int)i, path);
		(void)mkdir(part, 0750); /* keyring_save() tells of a failure */
	}
}

static enum ctl_exit say_issued(const struct ctl *c, const struct tls_name *name, const char *dir,
                                const char *next)
{
	const struct issued_cert cert = {.id = name->id,
	                                 .kind = tls_kind_name(name->kind),
	                                 .generation = name->generation,
	                                 .directory = dir};

	if (c->json)
		return PRINT_JSON(issued_cert, &cert);
	printf("the certificate of %s %" PRIu32 " is in %s%s\n", cert.kind, cert.id, ctl_shown(dir), next);
	return CTL_OK;
}

/* It has not told of its keys in time, but the leader hears it. A new certificate would cut it off. */
static bool runs_unheard(const struct status_cert *cert, const struct config *server)
{
	return !cert->has.tls && cert->state == CERT_STATE_VALID && state_is_in_service(cert->server_state) &&
	       files_in_use(server->directory);
}

static enum ctl_exit issue_by_leader(struct ctl *c, const struct status_cert *cert, const struct config *server,
                                     const char *dir, struct keyring *ring, unsigned bad)
{
	const uint64_t in_use = cert->state == CERT_STATE_REVOKED ? 0 : cert->tls.generation;
	const bool lost = bad || (cert->tls.ca_key && !ring->has_ca_key);
	bool good;

	if (in_use && lost && files_in_use(server->directory) && host_has_address(server->listen)) {
		good = renew_into(c, server, dir, in_use, ring);
	} else if (in_use || (!lost && runs_unheard(cert, server))) {
		good = fail("server %" PRIu32
		            " runs with a valid certificate: distcloud cert renew %" PRIu32
		            " replaces that", server->id, server->id);
	} else {
		make_dirs(server->directory);
		good = issue_into(c, server, dir, ring) &&
		       (!(bad & KEYRING_CA_KEY) || cert_set_aside_ca_key(dir));
	}
	return good ? say_issued(c, &ring->name, dir, in_use ? "" : START_IT) : CTL_FAILED;
}

static enum ctl_exit issue_alone(struct ctl *c, const struct config *server, const char *dir)
{
	static struct keyring ring;
	const unsigned bad = cert_inspect(c, server, dir, &ring);

	if (!cert_repair(server, dir, &ring, bad))
		return CTL_FAILED;
	return say_issued(c, &ring.name, dir, cert_restart(c, server) ? "; the server is restarted" : START_IT);
}

/* A leader that still answers may have lost its majority, and fail halfway. */
static enum ctl_exit issue(struct ctl *c, const struct config *server, const char *dir)
{
	static struct keyring ring;
	const unsigned bad = cert_inspect(c, server, dir, &ring);
	const bool repairable = cert_is_repairable(server, &ring, bad);
	struct cert_view *view = !repairable || cert_has_leader(c) ? ctl_cert_view(c) : NULL;
	const bool off = view ? view->mode == TLS_OFF : ring.trust.version && ring.trust.mode == TLS_OFF;
	enum ctl_exit code = CTL_FAILED;
	char why[WHY_BYTES];

	if (off && keyring_load(&ring, dir, why, sizeof(why)) < 0)
		fail("the cluster has no CA, so the server needs no keys: delete %s, and start it", dir);
	else if (view)
		code = issue_by_leader(c, cert_lookup(view, server->id), server, dir, &ring, bad);
	else if (server->kind == SERVER_HINT && !off && bad & KEYRING_CERT && !ring.has_ca_key)
		fail("without a leader this needs the CA's key, which %s lacks: first repair a "
		     "voter that has it. If none has, stop this server, and run distcloud catalog "
		     "restore %s, which makes a new CA (how-to/restore.md in the manual)", dir,
		     server->directory);
	if (code != CTL_OK && repairable && (!view || !cert_has_leader(c)))
		code = issue_alone(c, server, dir);
	return code;
}

static enum ctl_exit ctl_cert_issue(struct ctl *c, const char *whose)
{
	static struct config server;
	char why[WHY_BYTES], dir[DIR_BYTES];

	if (strcmp(whose, "admin") == 0) {
		ctl_borrow_ca_key(c);
		return ctl_issue_admin(c) ? say_issued(c, &c->keys->ring.name, c->keys->dir, "") : CTL_FAILED;
	}
	if (find_server(c, whose, &server, why) < 0)
		return fail_with(CTL_FAILED, "%s", why);
	if (!may_issue(c, &server))
		return CTL_FAILED;
	snprintf(dir, sizeof(dir), "%s/" KEYRING_BELOW, server.directory);
	return issue(c, &server, dir);
}

static const char cert_issue_help[] =
	"usage: distcloud cert issue SERVER | admin\n\n"
	"Makes a key and a certificate for a server of this machine that is new, has a new directory or was\n"
	"revoked. Its earlier certificates are revoked. SERVER is its id, a name such as core2, or its\n"
	"configuration file. Run it after format, and start or restart the server.\n"
	"\n"
	"It also repairs key files that are damaged or lost. Without a leader, a voter's certificate is\n"
	"signed with the CA's key in its directory, and the voter is restarted.\n"
	"\n"
	"With admin they are for this command, and lie in admin-CLUSTER beside the configuration file. On a\n"
	"machine with a vote, root can always do that. Elsewhere, copy that directory from another machine\n"
	"first.\n";

const struct command command_cert_issue = {
	.words = "cert issue",
	.effect = COMMAND_CHANGES,
	.operands = "SERVER",
	.summary = "a certificate for a new server here; admin: for this command",
	.help = cert_issue_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(issued_cert),
	.run = ctl_cert_issue,
};
