/* What the volume measures for its reports (common/stats/report.h): the I/O of programs, by hypervisor and
 * image, and the requests that wait long.
 *
 * It only reads the rooms, sets no timer and sends nothing, so it cannot change what the volume does. A
 * request costs counters and one lookup in a table of fixed size. */
#pragma once

#include "access-server/volume/wait.h"
#include "common/stats/report.h"

/* Adds the volume's part to a server's report. */
void vol_report(struct volume *v, struct server_report *r);
/* The I/O of hypervisor number `index`, with rates since the last call; false: there is none. The first is
 * this machine. For an NFS client `client` is set, or zero for the sum of those that the table cannot hold. */
bool vol_report_host(struct volume *v, unsigned index, struct host_report *r);
/* An NFS client has lost the file to another one. */
void vol_note_fenced(struct volume *v, uint64_t ino);

/* --- the rest is for the top of the volume --- */

struct vol_images {
	unsigned hosts;
	struct host_images *host[REPORT_HOSTS_MAX];
};

struct stall {
	struct report_stall shown;
	nsec_t began, ended;
	unsigned reported; /* how often since it last changed, with a valid session */
};

struct vol_meter {
	struct io_meter io;
	struct vol_images images;
	nsec_t sampled;
	uint64_t waited_ns[WAIT_REASONS];
	unsigned losses_seen; /* of vol_lease.next_loss */
	uint64_t files_fenced;
	unsigned stalls;
	struct stall stall[REPORT_STALLS_MAX];
};

/* meter.c */
void meter_answered(struct volume *v, struct vol_req *req); /* before it leaves volume.timed */
void meter_tick(struct volume *v);
void meter_path(struct volume *v, uint64_t ino, char out[REPORT_PATH_BYTES]); /* stays if none is cached */

/* meter_images.c */
void images_add(struct volume *v, const struct vol_req *req, enum io_kind kind, uint64_t bytes, nsec_t took);
void images_free(struct volume *v);
