/* A volume among three core servers (11, 21, 31, one per site) and a leader, all played by the test.
 * The leader answers by itself; what goes to the core servers is written to the trace, and the test
 * decides what they answer. */
#pragma once

#include "tests/unit/volume/rig.h"

#define INO ((uint64_t)77)
#define BLOCK ((uint64_t)65536)

void world_up_in(uint16_t second_site); /* 1: servers 11 and 21 share a site */
void world_up_with(unsigned more_servers); /* site 1 also has 12 and so on */
void pass(nsec_t time);          /* in steps of a millisecond */
static inline void settle(void)
{
	pass(6 * NSEC_MSEC);
}

/* Core server `s` answers every write it was sent and not answered yet. */
void ack(server_id_t s);
/* It answers the oldest one this way, showing `durable`. */
void refuse(server_id_t s, enum status status, struct version durable);
void answer(const struct msg *request, struct msg *reply); /* from the server it was sent to */
struct msg *asked(enum msg_type type, server_id_t s);      /* oldest open one; NULL: none */
void recall(enum lease_mode to, uint64_t id);
void orphan_check(void);         /* the leader asks whether the file is open */
void session_ends(void);         /* and a new one begins */
void inode_answered(void);       /* as the file is now */

/* The file is known and granted; a handle of it. */
uint64_t opened(void);
struct vol_req *request(enum vol_op kind, uint64_t handle); /* for again() */
void again(struct vol_req *req);  /* submits it, perhaps once more */
struct vol_req *op(enum vol_op kind, uint64_t handle);
struct vol_req *writes(uint64_t handle, uint64_t off, uint32_t len, uint8_t byte, unsigned flags);
struct vol_req *reads(uint64_t handle, uint64_t off, uint32_t len);
#define PENDING_RC 12345
int rc_of(const struct vol_req *req); /* PENDING_RC before done() */
