/* Shared by the files of the keeper's own process. */
#pragma once

#include <limits.h>
#include <sys/types.h>

#include "access-server/keeper/keeper.h"
#include "access-server/keeper/watchdog.h"

/* A SIGHUP that came by sigqueue(3) is answered in the same way. */
#define RELOAD_ANSWER SIGUSR1
enum reload_answer { RELOAD_DONE, RELOAD_BUSY, RELOAD_REMOUNT, RELOAD_FAILED };

/* A program with its configuration. */
struct build {
	int program; /* -1: there is none */
	int config;  /* -1: the file counts */
	uint32_t level; /* the newest that it knows, once it was ready */
};

#define NO_BUILD ((struct build){-1, -1, 0})

struct child {
	pid_t pid;   /* 0: there is none */
	int socket;  /* -1: it is closed */
	nsec_t since;
	bool ready, careful;
	nsec_t late; /* the keeper has killed it, since it was not ready or silent for so long; otherwise 0 */
	struct watchdog watchdog;
};

struct keeper {
	char **argv;
	char path[PATH_MAX];     /* where a new program is installed */
	int oom_score;           /* as it was at the start */
	int signals;
	int kept[KEPT_KINDS];    /* without configuration and program */
	pid_t guard;

	struct build good;     /* of the last server that was ready */
	struct build next;     /* being checked or started */
	struct build previous; /* what `good` has replaced, */
	nsec_t replaced_at;      /* ... and when */

	struct child server, check;
	bool replacing;          /* the server was killed for `next` */
	bool handing_over;       /* ... or for the next keeper */
	bool going_back;         /* ... or for `previous` */
	bool on_trial;           /* `good` has not reached the cluster yet, and `previous` had */
	bool next_broken;
	pid_t asker;             /* waits for the end of the reload; 0: nobody */
	unsigned stops;          /* signals that said so */
	nsec_t start_at;         /* 0: no start is due */
	unsigned failed_starts, short_lives;
	unsigned hangs;          /* servers that were killed for their silence, and had not lived long */
	nsec_t faulted_at;       /* the last crash that the server caused itself */
	struct keeper_word word; /* for the next server */
};

/* child_sys.c */
#define CHILD_NOT_EXECUTED 127 /* an exit status */
void children_prepare(struct keeper *k); /* signals, the program's path, the out-of-memory killer */
/* c->pid is 0 if the system has no process for it. */
void child_start(struct keeper *k, struct child *c, const struct build *v, struct keeper_word word);
void child_gone(struct child *c);
void build_close(struct build *v);
NORETURN void end_as(int wait_status);

/* systemd_sys.c */
bool systemd_restarts_with_sigint(void);
void systemd_hand_over(struct keeper *k); /* no server is running */
bool systemd_take_over(struct keeper *k); /* false: no keeper has left anything */
