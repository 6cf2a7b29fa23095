/* Inside of check --network: network.c makes the plan and runs the steps, network_probe.c asks other machines,
 * network_ports.c stands in for this machine's servers, and network_report.c, network_tcp.c and
 * network_relays.c judge. */
#pragma once

#include "common/net/tcp_sys.h"
#include "common/server/sync_time_sys.h"
#include "cli/network/network.h"

#define NETWORK_WHY_BYTES 320
#define SMALL_SEGMENT 536        /* passes every tunnel */
#define NOT_TRIED 1              /* in place of 0 or an errno */
#define RELAY_TARGETS_MAX 16     /* machines whose core server each other one dials */
#define ELSEWHERE (-EREMOTE)     /* a connection was made, but did not arrive here */

struct own_found {
	int fd;                  /* listens in its place; or a negative errno */
	bool runs;               /* the server itself has the port */
	int sync_rc;
	struct sync_time sync;
};

struct other_found {
	const struct network_plan *plan;
	const struct network_server *server;
	int connect_rc;
	int ask_rc;
	char why[NETWORK_WHY_BYTES]; /* if it has refused */
};

/* Another machine: the servers of one site with the same host. */
struct machine_found {
	const struct network_found *all;
	const struct network_server *asked; /* a core server if one answers */
	char host[ADDR_TEXT_MAX];
	uint64_t ticket;         /* for its disk; the next ones are for the own servers */
	bool measured;
	nsec_t rtt;              /* of a question: includes the waits for both machines' processors */
	nsec_t least_rtt;        /* of the link alone, as TCP has seen it */
	nsec_t clock_ahead;      /* of its clock, compared with the one here */
	uint64_t packets[2], lost[2]; /* there, and back */
	unsigned mtu;            /* the largest packet that gets through; 0: unknown */
	bool black_hole;         /* larger ones vanish without a word */
	nsec_t sync;             /* 0: unknown */
	struct tcp_settings tcp; /* `congestion`: of its connection to here. Zero before 0.3.0 */
	int reach_rc[CONFIG_HERE_MAX]; /* of each own server, from there */
	unsigned targets;        /* core servers of further machines, as its own reaches them */
	struct relay_target {
		const struct network_server *server;
		int rc;
	} target[RELAY_TARGETS_MAX];
};

struct network_found {
	const struct network_plan *plan;
	struct tcp_settings tcp; /* of this machine */
	struct own_found *own;
	struct other_found *other;
	unsigned machines;
	struct machine_found *machine;
};

/* --- network_probe.c: these block, and any thread may call them --- */
void probe_server(void *other_found);
void probe_machine(void *machine_found);
bool probe_runs_here(const struct network_plan *p, const struct network_server *own);

/* --- network_ports.c --- */
void ports_open(struct network_found *f);
void ports_close(struct network_found *f); /* sets ELSEWHERE for each ticket that has not arrived */

/* --- network_tcp.c --- */
void network_judge_tcp(const struct network_found *f, struct report *r);

/* --- network_relays.c --- */
void relays_plan(struct network_found *f); /* chooses the targets of each machine */
void relays_judge(const struct network_found *f, struct report *r);

/* --- network_report.c --- */
void network_report(const struct network_found *f, struct report *r);
