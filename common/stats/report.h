/* What servers tell the hint servers about themselves, in MSG_REPORT. Pure.
 *
 * Reports are statistics: no protocol decides anything by them, nobody answers them, and a lost one does no
 * harm. Counters count from the start of the process. Every list has a fixed limit. */
#pragma once

#include "common/stats/coder.h"
#include "common/stats/histogram.h"
#include "common/wire/level.h"

enum report_what {
	REPORT_SERVER = 1,   /* struct server_report, every second */
	REPORT_HOST = 2,     /* struct host_report, of access servers, every other second */
	REPORT_CLUSTER = 3,  /* between hint servers: hint-server/monitor/summary.h */
	REPORT_INCIDENT = 4, /* between hint servers: hint-server/monitor/journal.h */
	REPORT_PROJECTS = 15, /* between hint servers: hint-server/monitor/projects.h */
};

#define REPORT_PATH_BYTES 160
#define REPORT_SITE_BYTES 128 /* a site's name, escaped */
#define REPORT_WHY_BYTES 400
#define REPORT_REASONS_MAX 32
#define REPORT_LINKS_MAX 256
#define REPORT_STALLS_MAX 32
#define REPORT_BAD_PAGES_MAX 64u
#define REPORT_DIVERGED_MAX 16u
#define REPORT_IMAGES_MAX 100
#define REPORT_GUESTS_MAX 200
#define REPORT_GROUPS_MAX 256
#define REPORT_HOSTS_MAX 128  /* of one access server */

/* The plain numbers of a server. Those of another kind of server are 0. */
#define FIGURES(X) \
	X(boot)              /* its start in ns, plus a random number that a successor inherits */ \
	X(memory_bytes) X(cpu_ns) X(sent_bytes) X(received_bytes) \
	X(fenced)            /* 1: it had a valid session, and has none now */ \
	X(fencings)          /* how often that began */ \
	X(disk_oldest_ms)    /* core */ \
	X(space_bytes) X(free_bytes) X(bad_pages) X(replica_reads) X(replica_writes) \
	X(buffered_bytes)    /* access */ \
	X(project)           /* the only one that it serves; 0: all */ \
	X(stale_blocks) X(lost_pages) \
	X(losses)            /* how often unflushed data may have been dropped */ \
	X(files_fenced)      /* files that the server or one of its NFS clients lost to another one */ \
	X(backup_ms)         /* core, hint: the time of its newest image of the catalog; 0: it has none */ \
	X(backup_bytes)      /* of all its images */ \
	X(backup_late)       /* 1: a newer one is long overdue */ \
	X(backup_failed)     /* 1: the last one could not be written, */ \
	X(backup_full)       /* ... for lack of space */ \
	X(term)              /* hint */ \
	X(leader) X(sessions_expired) \
	X(expired_server)    /* whose session was the last of those */ \
	X(handed_over_term)  /* the last term in which it passed its leadership on by choice */ \
	X(ran_until_ms)      /* since 1970: when its previous process last ran; 0: unknown */ \
	X(http_failed)       /* 1: it is to serve HTTP, and cannot */ \
	X(incidents_failed)  /* 1: it cannot write its file of incidents */

/* A core server's passes over its disk. Its owner judges them, since only it knows for how long it has run. */
struct report_scrub {
	uint64_t running;              /* 1 or 0 */
	uint64_t bytes;                /* that the present pass has verified, or else the last one */
	uint64_t completed_ms;         /* since 1970: the end of the last complete pass; 0: there was none */
	int64_t unverified_ms;         /* since then, or since the record was begun */
	int64_t still_ms;              /* for so long the present pass has not advanced */
	bool scheduled;                /* the next pass begins by itself, */
	int64_t next_ms;               /* ... in so long */
	bool overdue, stalled;
	bool unsaved;                  /* the record cannot be written */
};

struct figures {
	char site[REPORT_SITE_BYTES];
	char version[32];
	unsigned kind;                 /* enum server_kind */
	int64_t up_ms, wall_ms;
#define X(name) uint64_t name;
	FIGURES(X)
#undef X
	uint64_t compression_before, compression_after, compression_declined; /* sent with the details */
	uint64_t local_behind_ms, local_commits; /* access, likewise: of local durability */
	uint64_t nbd_clients, nbd_connections, nbd_refused, nbd_reconnects; /* access, likewise */
	uint64_t retained_bytes; /* core, likewise: what only snapshots and clones see */
	uint64_t forwarded_bytes, vouchers_refused; /* core; from LEVEL_RELAYS on */
	uint64_t routes_closed;  /* access, likewise */
	uint64_t disk;           /* core: the identity of its store; 0: neither this nor `scrub` is sent */
	struct report_scrub scrub;
	struct histogram loop;         /* iterations of the event loop */
	struct io_meter io;            /* access: requests of programs; core and hint: of the disk */
	unsigned reasons;
	struct {
		char key[16];          /* of access-server/volume/wait.h */
		uint64_t ns;           /* that requests have waited for it */
	} reason[REPORT_REASONS_MAX];
};

struct report_link {
	server_id_t peer;
	uint64_t rtt_ns;               /* 0: unknown, or not connected */
	uint64_t sent_bytes;
	uint64_t breaks;               /* a connection that this server dials ended, or was silent for 0.7 s */
	/* These travel with the details. */
	uint64_t packets, lost;        /* sent with data; of those, what TCP had to repeat */
	bool lacks_bbr;                /* the peer is in another site, and the kernel refuses BBR */
};

/* A file whose request waited long, or that was lost. It is repeated for some seconds. */
struct report_stall {
	uint64_t ino;
	char path[REPORT_PATH_BYTES];
	int64_t ago_ms, waited_ms;     /* it began so long before the report, and has lasted so long */
	bool fenced;                   /* no wait: the file was lost */
	bool nbd;                      /* an NBD client has it open; this travels with the details */
	server_id_t culprit;           /* the first server that it waited for, or that took the file; 0: none */
	char reason[96];               /* completes "waited for"; "": unknown */
};

struct report_page {
	uint64_t ino, block;
	uint32_t page;
};

/* What a core server's scrub has learned by having replicas compared. All zero below LEVEL_COMPARE. */
struct report_comparisons {
	uint64_t uncompared;           /* files, in the present pass or else the last one */
	unsigned n_diverged;
	struct report_diverged {
		uint64_t ino;
		server_id_t server;    /* that differs from the others */
	} diverged[REPORT_DIVERGED_MAX];
};

/* Texts are escaped, and name the file. */
struct report_keys {
	bool in_use;                   /* it knows of a CA */
	uint32_t generation;           /* of its certificate; 0: it has no valid one */
	uint64_t outdated;             /* connections in the clear, or with an earlier certificate */
	bool ca_key;
	char failure[REPORT_WHY_BYTES]; /* why it cannot store them; "": it can */
	char damage[REPORT_WHY_BYTES]; /* why its next start would not find them; "": it would */
};

/* Written data that has changed in an access server's memory. */
struct report_damage {
	uint64_t times;                /* the rest is of the last time */
	int64_t ms_ago;
	uint64_t ino;
	char path[REPORT_PATH_BYTES];
};

/* Of an access server with nbd = yes. */
struct report_nbd {
	char failure[REPORT_WHY_BYTES]; /* why it cannot serve all that it should; "": it can */
	bool old_keeper;               /* which does not hold the sockets */
	struct report_damage lost;     /* writers that were refused, since their server had stopped */
};

/* Of an event loop that is the limit: saturation.h. All zero if it is not. */
struct report_saturation {
	uint64_t percent;              /* its utilization in the last minutes */
	uint64_t minutes;              /* for how long it has been the limit */
};

/* What the leader needs to name a server's machine and its problems. All zero below LEVEL_PROBLEMS. */
struct report_details {
	char host[72];                 /* its host name */
	char machine[72];              /* its machine's configured name, if any; from LEVEL_HOSTS on */
	server_id_t unreached_hint;    /* the first to which it has no connection; 0: none */
	server_id_t blocked_core;      /* core: one to which it cannot forward; from LEVEL_RELAYS on */
	uint64_t crashes;              /* access: that its mount has survived, */
	int64_t crashed_ms_ago;        /* ... the last of them */
	bool runs_previous;            /* access: a new program or configuration has failed */
	bool stopped_well;             /* access: its last run ended with all data written; sent only if true */
	/* core: it ends, since the disk under this directory has failed, or this file is its damaged index */
	char failed_disk[REPORT_PATH_BYTES];
	char guest_risk[REPORT_WHY_BYTES]; /* access: machine_guest_risk(); from LEVEL_GUEST_RISKS on */
	struct report_keys keys;
	struct report_damage damage;
	struct report_nbd nbd;
	struct report_saturation saturation; /* access */
	unsigned groups;               /* access: of local durability, with a file that is open for writing */
	uint64_t group[REPORT_GROUPS_MAX];
	struct report_comparisons comparisons; /* core */
	unsigned bad_pages;            /* core: the first of those that await repair */
	struct report_page bad_page[REPORT_BAD_PAGES_MAX];
};

struct server_report {
	struct figures figures;
	bool detailed;                 /* `details` is sent */
	struct report_details details;
	unsigned links, stalls;
	struct report_link link[REPORT_LINKS_MAX];
	struct report_stall stall[REPORT_STALLS_MAX];
};

struct report_image {
	uint64_t ino;
	char path[REPORT_PATH_BYTES];
	struct io_sums total;          /* since it became one of the busiest */
	struct io_sums rate;
	bool nbd;                      /* an NBD client has it open */
};

/* A hypervisor: the machine of an access server, or one of its NFS clients. */
struct host_report {
	char name[72];                 /* the host name, or the client's address */
	bool nfs;
	uint8_t client[16];            /* not on the wire: that address, as in struct vol_req */
	bool alive;
	uint64_t load_milli, memory_bytes, available_bytes; /* not of NFS clients, nor are the guests */
	struct io_sums rate;           /* of all images */
	struct io_sums rest;           /* total of all I/O that no listed image has counted */
	uint64_t nbd_clients;          /* from level 27 on; if 0, it and the images' `nbd` are not sent */
	unsigned guests, images;
	char guest[REPORT_GUESTS_MAX][64];
	struct report_image image[REPORT_IMAGES_MAX]; /* the busiest first; last: copies end behind them */
};

/* To read one, pass it zeroed, and ask cursor_done(&c->in) afterwards. */
void code_server_report(struct coder *c, struct server_report *r);
void code_host_report(struct coder *c, struct host_report *r);

/* Escapes a path, and cuts off its beginning if it is too long. An empty one becomes "inode N". */
void report_path(char out[REPORT_PATH_BYTES], const char *path, uint64_t ino);
