/* A simulated process: one server with the real cores in it, its clock, its disk, its generator.
 *
 * A node is the adapter: what main_uv.c does for a server with libuv, node_*.c does here with
 * virtual time. Nothing here decides about the protocol. */
#pragma once

#include "access-server/volume/front.h"
#include "common/base/env.h"
#include "common/session/session.h"
#include "common/stats/reporter.h"
#include "common/topology/hint_list.h"
#include "common/wire/msg.h"
#include "core-server/inventory.h"
#include "hint-server/raft/renewal.h"
#include "tests/sim/world/sim_kv.h"
#include "tests/sim/world/world.h"
#include "tests/sim/world/keeper.h"

struct cluster;
struct disk;
struct kv;
struct store;
struct replica;
struct sim_disk_faults;
struct volume;
struct hint;
struct hint_config;
struct hint_status;

#define NODES_MAX 108
#define ACCESS_BUFFER_BYTES(shape) ((shape).full_size ? 256u << 20 : 4u << 20) /* its write buffer */

struct node {
	struct env env;            /* first */
	struct cluster *c;
	unsigned index;
	server_id_t id;
	enum server_kind kind;
	uint16_t site;
	project_t project;         /* access: the only one that it serves, from its next start on; */
	char project_name[PROJECT_NAME_BYTES];
	bool tenant;               /* access: it runs the programs of tenants.h, and no clients */
	char addr[64];
	uint8_t installed;         /* the level of the program that its next start runs */
	bool alive;
	bool serving;              /* core: the store is open */
	bool blank;                /* its disk is to be formatted at the next start */
	bool later;                /* not bought yet: it does not start */
	bool spare;                /* hint: it is in no configuration but its own */
	bool knows_all;            /* hint: its configuration has the spares, too */
	bool alone;                /* hint: it was formatted as a cluster of its own */
	struct hint_list hints;    /* core, access: its file of them, */
	bool hints_told;           /* ... which this process has got from the leader */
	unsigned gib;              /* core: it tells of a disk larger by this */
	uint32_t life;             /* grows with every start */
	nsec_t paused_until;       /* SIGSTOP: its events wait, the clock does not */
	struct event **held;       /* they */
	unsigned helds;
	nsec_t clock_true, clock_local; /* the clock runs on from here ... */
	int clock_rate_ppm;        /* ... so much faster than true time */
	nsec_t wall_ahead;         /* of its wall clock; may be negative */
	struct random random;
	nsec_t tick_at;            /* when its tick is due; NSEC_NEVER */
	uint64_t tick_seq;
	unsigned ticks_here;       /* at this instant: a core that spins is found */
	nsec_t ticked;
	struct disk *disk;
	struct sim_kv kv;
	struct store *store;
	struct replica *replica;
	struct session *session;
	struct volume *volume;
	struct front front;
	struct keeper keeper;
	struct nfs *nfs;           /* NULL: it serves none */
	struct machine *machine;   /* NULL: it serves no NBD */
	struct hint *hint;
	unsigned orders_logged;    /* hint: operators' orders in its audit log */
	unsigned orders_answered;
	struct reporter reporter;  /* these three: only with shape.reports */
	struct monitor *monitor;
	struct journal *journal;
	uint64_t ran_until_ms;     /* hint: when its last process ended, since 1970 */
	unsigned maps_seen;        /* access: the maps its connections follow */
	nsec_t waits_due;          /* access: when check_waits() looks again */
	bool replaced;             /* its disk was wiped or rolled back */
	bool may_be_refused;       /* the present disk has gone back */
	nsec_t full_until;         /* others filled its disk until then; NSEC_NEVER: they still do */
	bool rotted;               /* its last record may be gone, which is a step back */
	bool went_back;            /* its disk has been put back to an image */
	bool files_damaged;        /* the simulator has damaged its journal or log */
	struct renewal renewal;    /* of a hint server that has found that */
	bool renewing;             /* ... and has given up its files, but may not vote yet */
	bool began_marked;         /* this process has found its store marked as damaged */
	uint64_t opening;          /* its last question for a session */
	bool opening_excused;      /* the disk that it was about may be refused */
	uint32_t refused;          /* the life in which the catalog refused it */
	uint32_t restarting;       /* the life that is about to end because its disk failed */
	uint64_t complete_from;    /* core: told by the catalog */
	struct catalog_seen seen;  /* core: its file catalog.seen, */
	struct catalog_seen seen_image; /* ... and that in the image */
	struct notes notes;        /* core: of the catalog; they are durable at once */
	uint8_t *scrub_record;     /* core: its file; durable at once */
	size_t scrub_record_bytes;
	struct inventory inventory;
	uint64_t map_seen;
	bool one_disk_went_back;   /* of two, so its store may refuse to open */
	void *image;               /* of the kv, beside sim_disk_snapshot() */
	size_t image_bytes;
};

/* An event that happens inside a node: waits while it is paused, is dropped when it died. */
struct node_event {
	struct event e;            /* first */
	struct node *n;
	uint32_t life;
	void (*run)(struct node *n, struct node_event *ev);
	void (*free)(struct node_event *ev); /* what it owns, and itself; NULL: just the memory */
};

void node_event_at(struct node *n, nsec_t at, struct node_event *ev);

void node_init(struct node *n, struct cluster *c, server_id_t id, enum server_kind kind,
               uint16_t site);
void node_fini(struct node *n);
void node_start(struct node *n);   /* with what its disk holds */
void node_crash(struct node *n, bool power); /* power: what was not synced is lost or torn */
void node_pause(struct node *n, nsec_t until);
void node_resume(struct node *n); /* before that time */
void node_set_clock_rate(struct node *n, int ppm);
nsec_t node_clock(const struct node *n);

/* Only while it is down: an empty disk; back to what node_remember() saw. */
void node_wipe(struct node *n);
/* As sim_disk_set_faults(), but a disk that seeks all the run goes on doing so. */
void node_set_disk_faults(struct node *n, const struct sim_disk_faults *f);
void node_remember(struct node *n);
void node_restore(struct node *n);
bool node_disk_failed(const struct node *n); /* out of service until a restart */

void node_restart_soon(struct node *n);
void node_format_soon(struct node *n); /* as an operator does with a refused core server */

/* After an entry point of its cores was called: their tick, and when the next one is due. */
void node_after(struct node *n);
void node_recv(struct node *n, const struct msg *m);
void node_peer(struct node *n, server_id_t peer, bool up);

/* Per kind; called by the above only. */
void core_start(struct node *n);
void core_stop(struct node *n);
void core_recv(struct node *n, const struct msg *m);
void core_peer(struct node *n, server_id_t peer, bool up);
nsec_t core_tick(struct node *n, nsec_t now);
bool core_disk_failed(const struct node *n);
/* What is not the store's grows, so that `left` bytes are free on its disk; and goes again. */
void core_fill(struct node *n, uint64_t left);
#define HINT_RESERVE (4u << 10)
void hint_fill(struct node *n, uint64_t left); /* UINT64_MAX: not any more */
void core_unfill(struct node *n);
struct hint_status hint_node_status(const struct node *n); /* `failed` also without a catalog */
void hint_node_recv(struct node *n, const struct msg *m);
bool hint_disk_failed(const struct node *n);
void reports_start(struct node *n);
void reports_stop(struct node *n);
bool reports_recv(struct node *n, const struct msg *m); /* true: the monitor has taken it */
nsec_t reports_tick(struct node *n, nsec_t now);
void hint_configure(struct node *n, struct hint_config *out);
void hint_start(struct node *n);
void hint_stop(struct node *n);
nsec_t hint_node_tick(struct node *n, nsec_t now);
void access_start(struct node *n);
void access_stop(struct node *n);
void access_begin(struct node *n); /* of these two, only what concerns the process */
void access_end(struct node *n);
void access_note_met(const struct node *n); /* the features that its process has used */
void access_recv(struct node *n, const struct msg *m);
void access_peer(struct node *n, server_id_t peer, bool up);
nsec_t access_tick(struct node *n, nsec_t now);
/* The session configuration that core and access servers share. */
void node_session_config(struct node *n, struct session_config *out);
