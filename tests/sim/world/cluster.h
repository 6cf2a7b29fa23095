/* A simulated cluster and one run of it: sites, nodes, network, clients, history, checkers. */
#pragma once

#include "common/topology/map.h"
#include "tests/sim/checks/check_fence.h"
#include "tests/sim/checks/check_health.h"
#include "tests/sim/checks/check_level.h"
#include "tests/sim/checks/check_order.h"
#include "tests/sim/checks/check_returns.h"
#include "tests/sim/checks/check_votes.h"
#include "tests/sim/checks/check_wire.h"
#include "tests/sim/history/history.h"
#include "tests/sim/mixed/features.h"
#include "tests/sim/world/simnet.h"
#include "tests/sim/operators/voting.h"

struct client;
struct committed;
struct deleters;
struct images;
struct nbd_guests;
struct tenants;

#define CLUSTER_ID 0xd157c10dULL
#define SMALL_SITES 3
#define DEPOT "depot"
#define CLIENTS_MAX 512 /* of all lives of all mounts */
#define CLIENTS_LAST 40 /* of these are kept for when all is well again: three for each site */

/* Sizes and limits of one run, drawn from the seed or set by a scenario. */
struct shape {
	uint64_t seed;
	bool mixed;                 /* a run of mixed.h, */
	uint64_t features;          /* ... which has drawn these */
	unsigned sites;             /* 3 to 12 */
	unsigned cores_per_site;
	bool small;                  /* three sites have votes, and fewer may have core servers (shapes.h): */
	unsigned cores[SMALL_SITES]; /* ... so many at first, */
	unsigned machines[SMALL_SITES]; /* ... on so many machines */
	bool rooms;                  /* two of them have several machines, and the number of copies changes */
	bool four_copies;            /* at first */
	bool go_on;                  /* one of two data sites goes on alone */
	unsigned hints;             /* voters; one per site, as many sites as that */
	unsigned spares;            /* hint servers that come later, and are in nobody else's configuration */
	unsigned clients;           /* per access server, of each kind below */
	unsigned members;           /* more access servers in each site, which come later, for projects */
	bool projects;              /* a random run has some (renting.h) */
	bool classes;               /* ... and disk classes, which change (classing.h) */
	bool snapshots;             /* a random run has some, and clones (images.h) */
	unsigned clone_thirds;      /* of these are clones */
	bool guest;                 /* a mixed run has that of vm.h */
	bool local_files;           /* ... gives the clients' files local durability */
	bool names, appends, locks; /* run these kinds of clients too */
	nsec_t faults_for;          /* length of the first phase */
	nsec_t session_timeout, shared_timeout;
	nsec_t recover_after;       /* of files whose holder is away; 0: the default */
	nsec_t follow;              /* until leadership goes where the work is; 0: never */
	nsec_t follow_writer;       /* until a file's home goes where it is written; 0: never */
	bool moves;                 /* replicas are moved, core servers drained and brought back */
	bool added;                 /* one core server of each site comes later, or not at all */
	nsec_t rebalance_after;     /* until files go to core servers that came; 0: the default */
	nsec_t think;               /* mean pause between a client's operations */
	unsigned looking_site;      /* whose data clients only look at what others write; 0: none */
	bool stats;                 /* each mount has a client that makes passive stats, */
	unsigned only_stats_from;   /* ... and from this site on no other, so no handles; 0: there is none */
	unsigned writing_site;      /* the only one whose data clients write; 0: all do */
	uint32_t look_bytes;        /* a second, beyond which files are read without a lease; 0: as always */
	bool scans;                 /* readers go on with adjacent reads, and so are read ahead of */
	bool seeks;                 /* those who look ask for SEEK_DATA, too */
	bool data_syncs;            /* clients call fdatasync, as hypervisors do, and not fsync */
	bool lone_writers;          /* takeovers, each without a replica that has more (trap A1) */
	bool full_size;             /* buffers and journals have room for large files */
	uint8_t block_shift;        /* of new files; 0: FILE_BLOCK_SHIFT, as the history needs it */
	uint64_t backlog_bytes;     /* that a file may always have in the buffer; 0: as many as always */
	uint32_t relay_bytes;       /* the least of a write or a copy that is relayed; 0: as many as always */
	uint64_t disk_bytes;        /* of a core server */
	nsec_t seek_ns;             /* of those disks, all the run; 0: they do not seek */
	bool data_apart;            /* most have a second disk for the data, and only that one seeks or fills */
	nsec_t cold_ns;             /* the longest prefetch of their index; 0: it is never cold */
	uint64_t disk_left;         /* for its data while others fill it from the start; 0: they do not */
	unsigned full_sites;        /* whose disks those are; bits */
	unsigned requests_max;      /* that a leader takes at once; 0: as many as always */
	unsigned holds_max;         /* shared leases of a mount; 0: as many as always */
	unsigned trash_entries;     /* at most; 0: as many as always */
	unsigned held_max;          /* files that a mount keeps; 0: as many as always */
	uint64_t catalog_room;      /* that voters keep free; 0: so little that commits are small */
	unsigned repairs_max;       /* of files in the background at once, by a mount; 0: as many as always */
	bool evicts;                /* access servers keep only the versions of blocks without records */
	unsigned exceptions_max;    /* of a CLOSE; 0: as many as always */
	unsigned bad_max;           /* pages that a core server lists as bad; 0: as many as always */
	bool rests;                 /* mounts forget inodes while the kernel knows them: vol_evict() */
	bool restarts;              /* access servers are killed while their keepers live */
	bool nfs;                   /* some clients use it */
	bool nbd;                   /* access servers serve it (machine.h) */
	bool lists;                 /* directories are listed, in small pages */
	bool long_names;            /* few fit into a page */
	nsec_t turn;                /* clients take turns with writing a file, for so long; 0: all at once */
	bool nameless;              /* files are made as O_TMPFILE and linkat() do */
	bool name_dirs;             /* names are those of directories */
	nsec_t names_turn;          /* mounts take turns with names, for so long; 0: all at once */
	unsigned hold_after;        /* files made in a row until a directory is wanted alone; 0: as always */
	unsigned load_max;          /* names of it that are fetched at a time; 0: as always */
	nsec_t hold_rest;           /* and when again; 0: as always */
	bool loads_shrink;          /* the data of load.h compresses as a system's image does */
	bool reports;               /* servers report to the hint servers, which have monitors */
	bool notes;                 /* core servers note the maps, for a restore */
	bool old_programs;          /* all servers begin with an earlier release: */
	bool previous;              /* ... the previous one; otherwise the oldest */
	uint8_t earlier;            /* ... or with `previous`, so many releases before that */
	bool upgrade;               /* catalogs begin at the oldest level, and an operator raises it */
	unsigned drift_ppm;         /* clock rates differ by up to this */
	unsigned wan_ms_max;
	bool regions;               /* some sites are neighbours, and the others that far from them */
};

#define SEED_OF_LEVEL_28 1000500000 /* the kept seeds below it are runs without programs of level 28 */
#define SEED_OF_LEVEL_29 1000700000 /* ... and of level 29 */

/* The closed level at which a seed's servers begin, with `previous`. Each kept seed stays at the level where it
 * failed: below the first bound, none that begins so is 3 modulo 5. */
static inline unsigned shape_draw_level(uint64_t seed)
{
	const unsigned older = seed % 3 == 2 ? 26 : 27;

	if (seed < SEED_OF_LEVEL_28)
		return seed % 5 != 3 ? older : seed / 10 % 2 ? 28 : 29;
	if (seed % 5 == 2 || seed % 5 == 4)
		return older;
	return seed < SEED_OF_LEVEL_29 || seed % 5 == 1 ? 28 : 29;
}

/* A seed's `earlier`. */
static inline uint8_t shape_draw_earlier(uint64_t seed)
{
	return (uint8_t)(WIRE_LEVEL - 1 - shape_draw_level(seed));
}

/* With `previous`, the servers begin with the last release that lacks that level. */
static inline void shape_begin_below(struct shape *s, unsigned level)
{
	s->earlier = (uint8_t)(WIRE_LEVEL - level);
}

/* Of the programs that the servers begin with. */
static inline unsigned shape_first_level(const struct shape *s)
{
	return !s->old_programs ? WIRE_LEVEL : s->previous ? WIRE_LEVEL - 1u - s->earlier : WIRE_LEVEL_OLDEST;
}

/* From flash to a busy spinning disk. */
static inline nsec_t shape_cold_ns(uint64_t seed)
{
	return (NSEC_MSEC / 4) << (seed / 7 % 8);
}

struct cluster {
	struct world w;
	struct shape shape;
	struct simnet net;
	struct history hist;
	struct check_wire wire;
	struct check_fence fence;
	struct check_level level;
	struct check_order order;
	struct check_health health;
	struct check_votes votes;
	struct voting voting;
	struct check_returns returns;
	struct committed *committed; /* NULL: peers are hostile, so the disks are not judged */
	uint32_t reached;           /* bits: enum rare_path */
	struct tenants *tenants;    /* NULL: the run has no projects */
	struct deleters *deleters;  /* NULL: nobody uses the trash */
	struct images *images;      /* NULL: it has no snapshots or clones */
	struct nbd_guests *nbd_guests; /* NULL: it has none of client_nbd.h */
	struct node node[NODES_MAX];
	unsigned nodes;
	struct map_site site[SITES_MAX];  /* as configured */
	struct client *client[CLIENTS_MAX];
	unsigned clients;
	uint64_t last_value;        /* writes are numbered */
	bool quiet;                 /* clients begin nothing new */
	unsigned lost_alone; /* the number of copies when a room lost a disk while it was alone; 0: none did */
	bool disks_healed;          /* servers that are added from now on have space */
	bool calm;                  /* no fault in this run: clients may meet no error */
	bool replicas_altered;      /* a scenario has changed a store behind the protocol's back */
	bool wrong_catalog;         /* a scenario has replaced the directories of all hint servers */
	uint64_t root;              /* the directory that has the clients' files */
	const char *root_path;      /* ... as administrators name it; "" for the datastore's root */
	uint64_t depot;             /* a directory there for what listings do not follow; 0: the run has none */
	bool restored;              /* so there may be a lost+found, too */
	uint64_t dir;               /* inode of the names' directory */
	unsigned appends;           /* begun */
	uint64_t unknown_since[NODES_MAX]; /* names: event after which an outcome is unknown; 0 none */
	unsigned listings;          /* of the names' directory, under way */
	struct {
		session_id_t id;
		uint32_t life;
		bool loose;
	} standing[NODES_MAX];      /* names: of the mounts, when last looked at */
	uint32_t lock_owner;        /* the client that was granted the lock last, ... */
	uint32_t lock_granted;      /* ... and when */
	nsec_t lock_granted_at;     /* the stamp stands still while the history has no event */
	unsigned left_over;         /* the node that check_deleted looked at last */
	uint64_t leaseless, compared; /* as in vol_stats, of mounts that have ended */
	struct met met, met_under_faults;
	nsec_t longest_sync;        /* P6: the slowest flush so far */
};

static inline uint64_t cluster_depot(const struct cluster *c)
{
	return c->depot ? c->depot : c->root;
}

void cluster_init(struct cluster *c, const struct shape *shape, enum world_tracing tracing);
void cluster_fini(struct cluster *c);
void cluster_start(struct cluster *c);       /* all nodes */
struct node *cluster_find(struct cluster *c, server_id_t id); /* NULL: no such server */
bool cluster_access_knows(const struct node *access, const struct node *core);

server_id_t cluster_hint_id(unsigned site);
server_id_t cluster_spare_id(const struct cluster *c, unsigned i); /* from 0; in one site after the other */
server_id_t cluster_core_id(unsigned site, unsigned i);
server_id_t cluster_access_id(unsigned site);
struct node *cluster_member(struct cluster *c, unsigned i); /* from 0; in one site after the other */

/* Runs until cond() holds, asked every 10 ms, in a mixed run ever less often; false when `limit` of virtual
 * time passed first or a promise broke. */
bool cluster_wait(struct cluster *c, nsec_t limit, bool (*cond)(struct cluster *c));

#define FOR_EACH_NODE(c, n, of) \
	for (struct node *n = (c)->node; n < (c)->node + (c)->nodes; n++) \
		if (n->kind == (of))
