/* Questions to the leader and to other servers: a verb and JSON out, JSON back. The leader's verbs are in
 * hint-server/admin/admin.c. All of these wait for the answer. */
#pragma once

#include "cli/base/command.h"
#include "cli/rpc/ask.h"
#include "common/admin/status/problems.h"
#include "common/tls/keyring.h"

/* --- leader.c, ask_all.c --- */
/* Asks the catalog's leader through the first hint server that answers, until c->timeout is over;
 * says why it has none on standard error. -EREMOTEIO: the leader refused, *reply says why. */
MUST_CHECK int ctl_ask_leader(struct ctl *c, const char *verb, json_t *args, json_t **reply);
/* The answer of a hint server that hears a leader, or else of any; NULL, with a message, if there is none. */
json_t *ctl_ask_monitor(struct ctl *c, const char *verb, json_t *args);
/* The answer of one server, by its entry in the status; NULL: none. */
json_t *ctl_ask_server(struct ctl *c, const struct status_server *server, const char *verb, json_t *args);
/* Asks through a hint server, since an access server may be behind NAT. NULL: no answer. */
json_t *ctl_ask_relayed(struct ctl *c, server_id_t id, const char *verb, json_t *args);
/* Calls each(server, its answer or NULL) for every server of this kind in the list; kind 0: any. */
void ctl_ask_all(struct ctl *c, const struct server_list *servers, enum server_kind kind, const char *verb,
                 json_t *args,
                 void (*each)(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx),
                 void *ctx);
/* The leader's status, in ctl_arena(); NULL, with a message, if there is none. */
struct cluster_status *ctl_get_status(struct ctl *c);

/* Asks every server that runs, and adds to its entry "version", "commit", "level_known", "old_program",
 * "unreached_hints" and "up_seconds"; and to the status "old_programs": ids of those whose program was
 * replaced meanwhile. */
void ctl_add_releases(struct ctl *c, struct cluster_status *status);
/* If the leader is of an earlier release, adds the lists of problems that it lacks, and corrects its health. */
void ctl_complete_problems(struct ctl *c, struct cluster_status *status);
bool ctl_lacks_verb(const json_t *refusal);          /* the server does not know the verb; NULL: false */
/* "0.2.0 (1a2b3c4)", until the next call. */
const char *ctl_release_text(const char *version, const char *commit);

/* --- escape.c --- */
/* Escapes all strings of a server's answer (common/base/text.h), unless JSON is to be printed. The functions
 * above that ask servers do that. */
void ctl_escape_answer(const struct ctl *c, json_t *answer);
json_t *ctl_path_args(const char *path); /* new arguments for a verb that takes a path */

/* --- connect.c --- */
/* The command's own certificate. It lies in admin-CLUSTER beside the configuration file. */
struct ctl_keys {
	struct keyring ring;
	char dir[CONFIG_PATH_MAX + 32];
	char unread[CONFIG_PATH_MAX + 128]; /* why it cannot be loaded; "" */
};

/* The only project that this command may see; 0: it is an administrator's. */
static inline project_t ctl_member_of(const struct ctl *c)
{
	return c->keys ? c->keys->ring.name.project : 0;
}

/* Loads the configuration and the keys, and calls run() with the first argument. flags: enum command_flag. */
enum ctl_exit ctl_with_cluster(struct ctl *c, unsigned flags,
                               enum ctl_exit (*run)(struct ctl *c, const char *argument));
void ctl_load_keys(struct ctl *c); /* before the first question; mem_free() c->keys after ask_free() */

/* --- learned_sys.c --- */
/* Adds the hint servers that this machine's servers have learned from the cluster. */
void ctl_add_learned_hints(struct config *config, const char *path);
/* Changes between the file's addresses of hint servers and the learned ones. False: they are the same. */
bool ctl_try_other_addresses(struct ctl *c);
