/* Drills on the real cluster that need nobody awake. README.md has the steps, and
 * common/admin/verbs/drills.h the state that the leader keeps. */
#pragma once

#include "cli/commands/drill.h"
#include "cli/host/system.h"
#include "cli/rpc/call.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#include <stdio.h>

#define LENGTH_MOST_MS 120000u /* below the five minutes of the alerts, and the limit of the unit */
#define PREPARE_WITHIN (30 * NSEC_SEC)
#define LOOK_EVERY (250 * NSEC_MSEC)
#define LEADER_WITHIN (4 * NSEC_SEC)  /* an election takes less */
#define TROUBLE_LASTS NSEC_SEC        /* a server finds a new way to the leader sooner */
#define WHY_BYTES FAIL_WHY_BYTES

/* --- plan.c: what is to be broken, and whether it may be --- */

extern const struct command_option option_drill_site, option_server, option_fault, option_length, option_stall;
#define SETTINGS_OPTIONS &option_drill_site, &option_server, &option_fault, &option_length, &option_stall
#define SETTINGS_HELP \
	"  --site NAME         all core and hint servers of that site\n" \
	"  --server ID         that core or hint server. Without either, they all take turns\n" \
	"  --fault pause|kill  default pause\n" \
	"  --length TIME       of the fault, from 5s to 2min; default 30s\n" \
	"  --stall TIME        a longer stall fails the drill; default 5s\n"

const char *settings_check(const struct ctl *c);
/* The options, over `base` if that is not NULL. */
struct drill_settings settings_given(const struct ctl *c, const struct drill_settings *base);

struct drill_plan {
	struct cluster_status *status; /* NULL: there is no leader */
	struct server_list targets;    /* entries of its servers */
	char what[200];  /* "pause of core server 21 on st2" */
	char host[256];  /* this machine */
	server_id_t access;
	char mount[CONFIG_PATH_MAX];
	char why[WHY_BYTES]; /* it is refused; "": it is not */
};

/* False if the drill is refused. */
bool drill_plan(struct ctl *c, const struct drill_settings *settings, struct drill_plan *p);
/* Starts that machine's target.c. */
bool drill_wake(struct ctl *c, const struct status_server *server, char why[WHY_BYTES]);
bool drill_is_breakable(const struct status_server *server);
/* Its site is one of local durability. */
bool is_in_a_home(const struct cluster_status *status, uint64_t server);

/* --- order.c: what the runner and the targets share --- */

uint64_t drill_new_id(void);
/* *out gets the state of drills. False: `why` says why not. */
bool drill_step(struct ctl *c, struct drill_order order, struct drill_state *out, char why[WHY_BYTES]);
bool drill_note(struct ctl *c, struct drill_order note); /* sets the step itself */
bool drill_renew(struct ctl *c, uint64_t id, nsec_t *due); /* true if it was due, and is done */
/* An empty one, with id 0, unless it is that one. `status` may be NULL. */
const struct running_drill *drill_running(const struct cluster_status *status, uint64_t id);
void drill_catch_signals(void);
bool drill_is_interrupted(void);

struct watch {
	uint64_t id;
	nsec_t since; /* there has been trouble; 0: there is none */
};

/* Looks at the cluster once. Returns its status, or NULL without a leader. Sets `why` if the drill has to end:
 * for a problem that is not its own and has lasted so long, or because somebody has ended it. */
struct cluster_status *watch_look(struct ctl *c, struct watch *w, nsec_t lasting, char why[WHY_BYTES]);

/* --- load_sys.c: a child process that works on the mount, so that the runner never waits for that --- */

#define LOAD_FILE ".distcloud-drill"
#define LOAD_FILE_KEPT LOAD_FILE "-%" PRIu64 /* with the seed */

enum load_state { LOAD_STARTS, LOAD_WORKS, LOAD_CHECKED, LOAD_FAILED };

struct load_figures {
	enum load_state state;
	uint64_t ino, pages; /* of its file; each page was confirmed by an fsync */
	nsec_t stall;        /* the longest operation since load_measure(), also one that still lasts */
	const char *stalled; /* which kind it was */
	char why[WHY_BYTES]; /* it has failed */
};

struct load *load_start(const char *mount, uint64_t seed);
void load_measure(struct load *l);
void load_check(struct load *l); /* it stops writing, and reads everything back */
void load_get(struct load *l, struct load_figures *out);
/* Deletes the file, or keeps it under a name that no later drill deletes. True: it has that name now. */
bool load_end(struct load *l, bool keep_file);

/* --- schedule.c --- */

bool schedule_is_due(const struct drill_schedule *schedule, char why[WHY_BYTES]); /* by this machine's clock */
bool timer_remove(void); /* this machine's, if it has one */
