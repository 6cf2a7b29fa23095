/* The program distcloud-access: a volume behind its front ends, on one libuv loop.
 *
 * access_uv.c      session, volume and front ends, wired together
 * front_ends.c     the table of front ends
 * kept_uv.c        what it gets from its keeper and predecessor, and leaves to its successor
 * stop_uv.c        the end: dirty data, leases, front ends, connections, in that order
 * peer_shutdown.c  whether core and hint servers that are told to end are needed here
 * admin.c          what `distcloud` may ask, answered in JSON
 * admin_waits.c    the requests that wait, for `distcloud why`
 * report.c         its reports to the hint servers (machine_sys.c: of the machine and its guests)
 * main_uv.c        its command line
 *
 * What all servers have in common is in common/server. The state directory holds only the lock, the
 * identity and a note of an orderly stop: an access server remembers nothing else. */
#pragma once

#include "access-server/front_ends.h"
#include "access-server/keeper/keeper.h"
#include "access-server/keeper/memory.h"
#include "access-server/keeper/self.h"
#include "access-server/volume/volume.h"
#include "common/server/server_uv.h"

enum stop_phase {
	STOP_NOT,       /* serving */
	STOP_FLUSH,     /* front ends write their dirty data */
	STOP_SYNC,      /* the volume writes its own */
	STOP_RELEASE,   /* leases go back */
	STOP_CLOSE,     /* front ends close */
	STOP_NET,       /* connections close */
	STOP_DONE,
};

#define LEAVERS_MAX 64
struct leaver {                     /* a server that was told to end, and asks whether it is needed */
	server_id_t id;
	nsec_t since, asked;        /* when it first and last asked */
	bool gone;                  /* counted as ended, by peer_shutdown.c */
};

struct access_kept {
	int socket;                 /* to the keeper; -1: there is none */
	struct keeper_word word;    /* its first */
	int fd[KEPT_KINDS];
	bool successor;
	struct kept_memory memory;
	struct kept_self self; /* as it was inherited */
	uv_poll_t poll;
	bool listens;
	enum keeper_says touch;     /* as it was last told */
	nsec_t valid_until;         /* of the session, at the last look */
	bool told_end;              /* serving_tell() was last called with 0 */
};

struct started_front {
	const struct front_end *row;
	void *self;
};

/* Over the started front ends that have this function. */
#define FOR_EACH_FRONT(a, f, function) \
	for (const struct started_front *f = (a)->front; f < (a)->front + (a)->fronts; f++) \
		if (f->row->function)

struct access {
	struct server server;       /* the first member, see server_uv.h */
	struct volume *volume;
	struct access_kept kept;
	struct front_env front_env;
	struct started_front front[FRONTS_MAX];
	unsigned fronts;
	bool net_gone;
	unsigned maps_connected;    /* vol_maps() at our last connecting */
	nsec_t fenced_since;        /* 0 if it is not fenced */

	enum stop_phase phase;
	unsigned stopping, flushing, closing; /* how many front ends have not finished that step */
	nsec_t stop_by;             /* data that is not written by then is given up, */
	nsec_t stop_latest;         /* which progress can put off until then */
	nsec_t give_back_at;        /* when to look again for files that are held */
	uint64_t acknowledged, held; /* vol_stats at the last look */
	struct vol_req sync;
	bool syncing, told_lost;
	bool stopped_well;          /* the run before this one has ended with all data written */

	struct leaver leaver[LEAVERS_MAX];
	struct vol_req rescue;      /* writes unwritten data before they end */
	bool rescuing;
	nsec_t rescue_began, rescued; /* when the last complete one began */
};

/* --- access_uv.c --- */
/* Connects, starts the front ends, begins to serve. */
MUST_CHECK int access_start(struct server *s, char *why, size_t why_size);
nsec_t access_tick(struct server *s, nsec_t now);
void access_recv(struct server *s, const struct msg *m);
void access_peer_up(struct server *s, server_id_t peer);
void access_peer_down(struct server *s, server_id_t peer);

/* --- kept_uv.c, in the order of their use --- */

void access_meet_keeper(struct access *a, int socket); /* -1: there is none */
int access_configured(struct server *s);
MUST_CHECK int access_open_memory(struct access *a, char *why, size_t why_size);
void access_keep_keys(struct server *s, const struct keyring *ring);
void access_tell_ready(struct access *a);
void access_inherit(struct access *a); /* only a successor */
void access_tell_standing(struct access *a, nsec_t now); /* the cluster's level, and whether it is reached */
void access_leave_keeper(struct access *a);

/* --- stop_uv.c --- */
void access_stop(struct server *s);
void access_stop_now(struct server *s); /* second signal: unwritten data is lost */
/* Called from the loop after the ticks. Starts the next phase once the current one is complete. */
void access_stop_step(struct access *a, nsec_t now);

/* --- peer_shutdown.c --- */
void access_asked_by_leaver(struct access *a, const struct msg *m);

/* --- admin.c --- */
#define ACCESS_VERBS 7
extern const struct admin_handler access_verbs[ACCESS_VERBS];
void access_stats(struct server *s, struct arena *arena, struct server_stats *out);

/* --- report.c --- */
void access_report(struct server *s, struct server_report *r);
bool access_report_host(struct server *s, unsigned index, struct host_report *r);
