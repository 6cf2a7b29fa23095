/* The commands of `distcloud`: each asks servers and prints. */
#pragma once

#include "common/config/config.h"
#include "cli/rpc/ask.h"
#include "hint-server/problems/problems.h"

/* Exit codes of the program, for scripts. */
enum ctl_exit {
	CTL_OK = 0,
	CTL_DEGRADED = 1,    /* status: the cluster works, but something wants attention */
	CTL_FAILED = 2,      /* no answer, or the answer was an error */
	CTL_USAGE = 64,
};

struct ctl {
	const struct config *config;
	const char *config_path;
	bool config_given;   /* by the option */
	struct ask *ask;
	struct ctl_keys *keys; /* cert.h; NULL: the command asks no server */
	struct setup_options *setup; /* setup/options.h */
	struct project_options *project; /* project.h */
	nsec_t timeout;      /* how long to look for a leader */
	bool json;
	bool accept_loss;    /* file recover */
	bool confirm;        /* catalog restore */
	bool less_safety;    /* server drain, site remove */
	const char *alone, *prefer; /* policy set; NULL: as it is */
	bool finish;         /* upgrade */
	bool no_vote;        /* vote add */
	char **arguments;    /* all of the command's; NULL behind the last */
	bool network;        /* check */
	const char *to, *image; /* rescue */
	const char *since;   /* incidents; NULL: all */
};

enum ctl_exit ctl_status(struct ctl *c);
enum ctl_exit ctl_file_show(struct ctl *c, const char *path);
enum ctl_exit ctl_file_recover(struct ctl *c, const char *path);
enum ctl_exit ctl_why(struct ctl *c, const char *path);
/* Adds "bad_pages": [{"server", "ino", "block", "page", "path", "lost"}], which core servers found and nobody
 * has repaired yet, at most 64 of each. Also adds the problem of a lost page if the leader lacks it: it
 * learns of one with the next reports, and below LEVEL_PROBLEMS never.
 * only: if not 0, only the file with this inode gets "path", "lost" and a problem. */
void ctl_add_bad_pages(struct ctl *c, json_t *status, uint64_t only);
/* Asks every server that runs, and adds to its entry "version", "commit", "level_known", "old_program",
 * "unreached_hints" and "up_seconds"; and to the status "old_programs": ids of those whose program was
 * replaced meanwhile. */
void ctl_add_releases(struct ctl *c, json_t *status);
/* If the leader is of an earlier release, adds the lists of problems.h that it lacks, and corrects "health". */
void ctl_complete_problems(struct ctl *c, json_t *status);
bool ctl_lacks_verb(const json_t *refusal);          /* the server does not know the verb; NULL: false */
bool ctl_server_runs(const json_t *server);          /* by its entry in the status */
const char *ctl_release_text(const json_t *server);  /* "0.2.0 (1a2b3c4)", until the next call */
/* Shows who runs which release and what to do next; with c->finish raises the cluster's level. */
enum ctl_exit ctl_upgrade(struct ctl *c);
/* These take servers, machines or sites from c->arguments. The first takes any of them. */
enum ctl_exit ctl_ok_to_stop(struct ctl *c, const char *first);
enum ctl_exit ctl_machine_ok_to_stop(struct ctl *c, const char *first);
enum ctl_exit ctl_site_ok_to_stop(struct ctl *c, const char *first);
/* Whether that entry of the status' servers may be stopped now, by its "problems". *why is a sentence;
 * mem_free() it. */
bool ctl_may_stop(const json_t *status, const json_t *server, char **why);
/* The same for an array of entries that stop together. It says nothing of the programs on their mounts. */
bool ctl_may_stop_all(const json_t *status, const json_t *servers, char **why);
enum ctl_exit ctl_site_list(struct ctl *c);
/* Adds a site of the configuration to a cluster that was formatted without it. */
enum ctl_exit ctl_site_add(struct ctl *c, const char *name);
json_t *ctl_site_described(const struct config *c, const char *name); /* for the verb; NULL: it has none */
enum ctl_exit ctl_site_formatted(struct ctl *c, const char *unused);
enum ctl_exit ctl_server_list(struct ctl *c);
enum ctl_exit ctl_server_show(struct ctl *c, const char *id);
/* Moves all replicas off the core server, or out of the site; or allows them there again. */
enum ctl_exit ctl_server_drain(struct ctl *c, const char *id);
enum ctl_exit ctl_server_undrain(struct ctl *c, const char *id);
/* Makes the cluster forget an access server that was taken away. */
enum ctl_exit ctl_server_forget(struct ctl *c, const char *id);
enum ctl_exit ctl_site_remove(struct ctl *c, const char *name);
enum ctl_exit ctl_site_restore(struct ctl *c, const char *name);
/* These take their ids from c->arguments. */
enum ctl_exit ctl_vote_add(struct ctl *c, const char *first);
enum ctl_exit ctl_vote_remove(struct ctl *c, const char *first);
enum ctl_exit ctl_vote_move(struct ctl *c, const char *first);
struct vote_wish_text {
	server_id_t id;
	const char *goal;    /* "vote", "no-vote" or "gone" */
	const char *addr;    /* needed for a server that is no member yet; may be NULL */
};
/* Orders one change of the votes and waits for it, as long as it advances; says on standard error why not.
 * CTL_OK: *done is the leader's answer. CTL_DEGRADED: it is ordered, and goes on by itself. May be repeated. */
enum ctl_exit ctl_change_votes(struct ctl *c, const struct vote_wish_text *wish, unsigned n, json_t **done);
/* Adds the hint servers that this machine's servers have learned from the cluster. */
void ctl_add_learned_hints(struct config *config, const char *path);
/* Changes between the file's addresses of hint servers and the learned ones. False: they are the same. */
bool ctl_try_other_addresses(struct ctl *c);
/* Starts or stops moving files to core servers that were added. */
enum ctl_exit ctl_rebalance(struct ctl *c, bool start);
enum ctl_exit ctl_rebalance_status(struct ctl *c);
enum ctl_exit ctl_policy_show(struct ctl *c, const char *none);
enum ctl_exit ctl_policy_set(struct ctl *c, const char *none);
void ctl_warn_of_two_sites(void); /* for commands that may lead to a cluster with exactly two data sites */
extern const char ctl_two_sites_note[]; /* what that prints */
enum ctl_exit ctl_quorate(struct ctl *c, const char *none);
/* Prints how many files still have to move; always: also if there are none. */
void ctl_print_moves(const json_t *moves, bool always);
enum ctl_exit ctl_top(struct ctl *c, const char *unused); /* on a terminal it goes on until it is interrupted */
void ctl_add_overview(struct ctl *c, json_t *status);     /* "io" and warnings, if there are statistics */
void ctl_print_io(const json_t *with_io);
enum ctl_exit ctl_incidents(struct ctl *c, const char *unused);
bool ctl_parse_since(const char *text, int64_t now_ms, int64_t *since_ms);
enum ctl_exit ctl_scrub(struct ctl *c);
enum ctl_exit ctl_scrub_status(struct ctl *c);
/* Prints what the configuration in `path` says; CTL_DEGRADED if something in it is probably a mistake. */
enum ctl_exit ctl_check(const char *path, bool json);
/* Formats the directory of a server by running its own program. `server`: one of the machine that `path`
 * configures, or its own file; NULL: all of that machine. */
enum ctl_exit ctl_format(const char *path, const char *server);
/* One server of that file; name NULL: its only one. new_machine: as in user_confine() (host/system.h). */
enum ctl_exit ctl_format_server(const char *file, const char *name, bool new_machine);
MUST_CHECK int ctl_beside_program(char *out, size_t size, const char *name); /* a path from this program's */
/* Becomes the program of the disaster drills, with these arguments; returns only if it cannot. */
enum ctl_exit ctl_drill(char **argv);

/* Asks the catalog's leader through the first hint server that answers, until c->timeout is over;
 * says why it has none on standard error. -EREMOTEIO: the leader refused, *reply says why. */
MUST_CHECK int ctl_ask_leader(struct ctl *c, const char *verb, json_t *args, json_t **reply);
/* The answer of a hint server that hears a leader, or else of any; NULL, with a message, if there is none. */
json_t *ctl_ask_monitor(struct ctl *c, const char *verb, json_t *args);
/* The answer of one server, by its entry in the status; NULL: none. */
json_t *ctl_ask_server(struct ctl *c, const json_t *server, const char *verb, json_t *args);
/* Asks through a hint server, since an access server may be behind NAT. NULL: no answer. */
json_t *ctl_ask_relayed(struct ctl *c, server_id_t id, const char *verb, json_t *args);
/* Calls each(server, its answer or NULL) for every server of this kind in the status' list; kind NULL: any. */
void ctl_ask_all(struct ctl *c, const json_t *servers, const char *kind, const char *verb, json_t *args,
                 void (*each)(struct ctl *c, const json_t *server, json_t *answer, void *ctx), void *ctx);
/* The leader's status; NULL, with a message, if there is none. */
json_t *ctl_get_status(struct ctl *c);

/* The path in the datastore that the user means: one below a mount of a datastore on this machine
 * is taken from there (nothing is asked of the mount, it may hang); any other is one already.
 * mem_free() it. */
char *ctl_datastore_path(const char *path);

/* Escapes all strings of a server's answer (common/base/text.h), unless JSON is to be printed. The functions
 * above that ask servers do that. */
void ctl_escape_answer(const struct ctl *c, json_t *answer);
json_t *ctl_path_args(const char *path); /* new arguments for a verb that takes a path */
const char *ctl_shown(const char *text); /* an argument, escaped; lives until the second call after */

enum ctl_exit ctl_print_json(const json_t *value); /* CTL_OK, or CTL_FAILED with a message */

/* 1536 -> "1.5 KiB", in a buffer that lives until the fourth call after. */
const char *ctl_size_text(uint64_t bytes);
/* For printf's %-*s, which counts bytes: as wide as `columns` characters of this text in UTF-8. */
int ctl_width(const char *text, int columns);
const char *ctl_text(const json_t *object, const char *key); /* "" if absent */
uint64_t ctl_number(const json_t *object, const char *key);  /* 0 if absent */
