/* Key files of this machine's servers that are damaged or lost. A hint server with the CA's key gets its
 * certificate from that key when there is no leader to ask: the leader may be that very server. */
#include "cli/cert/cert.h"

#include "cli/host/system.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#include <stdio.h>
#include <stdlib.h>

#define ANSWERS_WITHIN NSEC_SEC
#define GENERATIONS_UNSEEN 8 /* orders that were cut short may be in the log, and raise the floor later */
#define WHY_BYTES (CONFIG_PATH_MAX + 128)

/* The newest that this command or a server of this machine has. */
static void find_trust(const struct ctl *c, struct trust *out)
{
	struct keyring *ring = mem_new(sizeof(*ring));
	struct config *server = mem_new(sizeof(*server));
	char file[CONFIG_PATH_MAX + 8], why[WHY_BYTES];

	*out = c->keys->ring.trust;
	for (const struct config_here *here = c->config->here; here < c->config->here + c->config->servers;
	     here++) {
		config_find_file(c->config_path, here->name, file);
		if (config_load_server(server, file, here->name, 0, why, sizeof(why)) < 0)
			continue;
		snprintf(file, sizeof(file), "%s/" KEYRING_BELOW, server->directory);
		(void)keyring_salvage(ring, file, NULL);
		if (ring->trust.version > out->version)
			*out = ring->trust;
	}
	mem_free(server);
	mem_free(ring);
}

unsigned cert_inspect(const struct ctl *c, const struct config *server, const char *dir, struct keyring *out)
{
	struct trust *spare = mem_new(sizeof(*spare));
	unsigned bad;

	find_trust(c, spare);
	bad = keyring_salvage(out, dir, spare);
	mem_free(spare);
	if (out->name.id != server->id || out->name.kind != server->kind ||
	    out->name.cluster != server->cluster)
		out->cert.len = 0;
	return keyring_has_valid_cert(out) ? bad : bad | KEYRING_CERT;
}

bool cert_set_aside_ca_key(const char *dir)
{
	char *from = mem_printf("%s/ca.pem", dir), *to = mem_printf("%s.damaged", from);
	const bool good = files_rename(from, to);

	if (good)
		ctl_warn("%s was damaged, and is kept as %s. The server gets the CA's key from another "
		         "voter; if there is none, replace the CA "
		         "(how-to/keys.md in the manual)", from, to);
	mem_free(from);
	mem_free(to);
	return good;
}

bool cert_has_leader(struct ctl *c)
{
	struct certs_reply reply;

	for (const struct config_hint *h = c->config->hint; h < c->config->hint + c->config->hints; h++)
		if (CALL_AT(c->ask, h->id, h->addr, SERVER_LEADER, ANSWERS_WITHIN, certs, NULL, &reply, NULL) ==
		    0)
			return true;
	return false;
}

/* One that runs may have the last copy of the CA's key in its memory, so it is not restarted without. */
bool cert_is_repairable(const struct config *server, const struct keyring *found, unsigned bad)
{
	return server->kind == SERVER_HINT && bad && found->trust.mode != TLS_OFF &&
	       (found->has_ca_key || (!(bad & KEYRING_CERT) && !files_in_use(server->directory))) &&
	       host_has_address(server->listen);
}

/* The leader records it later, which revokes the lost one (hint-server/admin/enrol.c). */
static bool sign_itself(const struct config *server, struct keyring *ring)
{
	struct tls_name name = {
		.cluster = server->cluster, .id = server->id, .kind = SERVER_HINT, .generation = 1};

	for (unsigned i = 0; i < ring->trust.floors; i++)
		if (ring->trust.floor[i].id == server->id)
			name.generation = ring->trust.floor[i].generation;
	name.generation += GENERATIONS_UNSEEN;
	keyring_machine(name.machine);
	return keyring_issue(ring, name, clock_wall() / NSEC_SEC, ring) == 0 ||
	       fail("OpenSSL makes no certificate");
}

bool cert_repair(const struct config *server, const char *dir, struct keyring *found, unsigned bad)
{
	char why[WHY_BYTES];

	if ((bad & KEYRING_CERT && !sign_itself(server, found)) ||
	    (bad & KEYRING_CA_KEY && !cert_set_aside_ca_key(dir)))
		return false;
	return keyring_save(found, KEYRING_TRUST | KEYRING_CERT, dir, why, sizeof(why)) == 0 ||
	       fail("%s", why);
}

bool cert_restart(const struct ctl *c, const struct config *server)
{
	char *path = realpath(c->config_path, NULL); /* servers get it, and run in another directory */
	const char *file = c->config_path[0] == '/' ? c->config_path : path;
	bool done = false;

	for (const struct config_here *here = c->config->here; here < c->config->here + c->config->servers;
	     here++)
		if (file && here->id == server->id)
			done = service_stop(file, here->name, server) &&
			       service_start(file, here->name, server);
	free(path);
	return done;
}
