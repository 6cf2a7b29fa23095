/* An access server's real volume and session, with everything around them played by the test. What goes
 * out, what the kernel is told and what completes is written to a trace, one line each, to be compared with
 * what is expected.
 *
 * Two scripts stand on it, and a test program links one: volume/world.h for a file's data, and
 * names/world.h for names and locks. */
#pragma once

#include "access-server/volume/volume.h"
#include "common/session/session.h"
#include "common/wire/stale.h"

#define RIG_ACCESS 13
#define RIG_HINT 18
#define WROTE_MAX 256
#define ASKED_MAX 64

struct wrote { /* a write that was sent */
	server_id_t to;
	struct msg m;
};

struct asked {
	struct msg m;
	uint8_t body[4096]; /* the spans of m */
	bool answered;
};

struct world {
	struct env env;
	nsec_t now;
	uint64_t wall, random;
	struct session *session;
	struct volume *volume;
	struct front front, plain; /* one that remembers, one that does not */
	struct front *asker;     /* whose requests are */
	session_id_t given;      /* what op_session is answered with */
	bool mute;               /* heartbeats are not answered */
	uint32_t session_ms;     /* in answers to them */
	uint32_t shared_ms;      /* the same */
	uint8_t state;           /* of inodes in answers */
	uint64_t size;           /* the same */
	uint16_t generation;     /* the same */
	uint32_t settings;       /* of local durability; not 0: the file of volume/world.c is a group */
	char trace[32768];
	size_t len;

	/* --- volume/world.c --- */
	uint64_t ino;            /* the file that all speak of */
	uint16_t site[SLOTS];    /* of the file */
	unsigned more_servers;   /* in site 1 of the map: 12 and so on */
	uint64_t epoch;          /* of the next grant */
	bool recover;            /* in it */
	bool log;                /* ... its intent log is listed, */
	uint8_t home;            /* ... with these slots */
	bool log_waits, writer_waits; /* as q_durability said last */
	bool recovers;           /* seals and closes are answered by themselves, too */
	bool held;               /* exclusively by this server, says the catalog, whatever it is asked for */
	struct stale_run stale;  /* in it, if its mask is not 0 */
	bool lost;               /* op_reclaim is refused */
	bool meta;               /* a lease on its attributes comes with answers */
	server_id_t holder;      /* whom they name as the one who writes the file */
	uint32_t mode;           /* of it; 0: 0644 */
	uint8_t block_shift;     /* of it; 0: 16 */
	bool no_release;         /* op_release stays without answer */
	bool no_lease;           /* so do op_lease and op_reclaim */
	bool no_inode;           /* q_inode waits for inode_answered() */
	unsigned busy;           /* so many q_inode are refused first */
	unsigned busy_leases;    /* ... and so many op_lease */
	struct msg inode_asked;
	uint64_t reclaimed;      /* the epoch that op_reclaim named last */
	struct version told;     /* what op_release said last */
	struct version told_before; /* in grants */
	bool full;               /* no server grants space */
	uint64_t only;           /* each grants no more than that, once; 0: it does */
	struct msg_space space[40]; /* what each was told last about it */
	bool down[40];           /* sends to the server fail */
	nsec_t rtt[40];          /* of each server; 0: 11 is nearest, then 21 */
	bool quiet;              /* reads, lists, seals are not answered by themselves */
	struct wrote wrote[WROTE_MAX];
	unsigned wrotes;
	struct msg asked[WROTE_MAX]; /* read, list, seal, install, close: as sent, spans dropped */
	unsigned askeds;
	struct msg inbox[256];
	unsigned arriving;
	unsigned moves;          /* op_move came so many times */
	uint64_t invalidated[2048]; /* cookies that the front end has not answered yet */
	unsigned invalidateds;
	bool dropping;           /* it takes its time */
	unsigned logs;           /* lines of the log, */
	char logged[800];        /* ... and the last one */

	/* --- names/world.c --- */
	bool no_session;         /* heartbeats are answered NO_SESSION */
	bool kernel_waits;       /* invalidations of entries do not come back */
	uint64_t moved, swapped; /* of answers to renames */
	struct span note;        /* of an NFS client that was cut off; empty: there is none */
	uint64_t dir_size;       /* answers to changes bring the directory's lease and this size; 0: not */
	struct asked question[ASKED_MAX];
	unsigned questions;
	uint64_t cookie[64];     /* invalidations to confirm */
	unsigned cookies;
	char noted[800];         /* the last line of the log that is no fault */
};

extern struct world w;

void world_up(void); /* the script has it */
void world_down(void);
void say(const char *fmt, ...) PRINTF(1, 2);
/* The trace since the last call must be this. */
void expect(const char *text);
void forget_trace(void);

/* --- for the scripts --- */

struct rig_script {
	int (*send)(struct env *env, const struct msg *m);
	struct levels levels;
	struct volume_config config; /* without server and site */
	const struct volume_ops *volume_ops;
	const struct front_ops *front_ops;
};

void rig_up(const struct rig_script *script); /* nothing is sent before the first tick */
void rig_receive(struct msg *m);
/* The leader's answers. */
struct msg rig_session_reply(const struct msg *asked);
struct msg rig_heartbeat_reply(const struct msg *asked, bool valid);
/* These go with the world. */
struct vol_req *rig_request(enum vol_op op, uint64_t ino, void (*done)(struct vol_req *req));
struct iobuf *rig_buffer(uint32_t len);
void rig_submit(struct vol_req *req);
