/* A volume with a scripted catalog: the test plays the leader. */
#pragma once

#include "tests/unit/volume/rig.h"

/* Lets time pass in steps of a millisecond; heartbeats are answered, kernel calls confirmed. */
void pass(nsec_t time);
static inline void settle(void)
{
	pass(2 * NSEC_MSEC);
}

/* The last message of that type not answered yet; NULL: none. */
struct asked *find_asked(enum msg_type type);
void answer(struct asked *a, struct msg *m);
/* Answers the oldest open question of that type. */
void answer_inode(enum msg_type type, enum status status, uint64_t ino, uint32_t mode, bool meta);
void answer_status(enum msg_type type, enum status status);
void answer_bytes(enum msg_type type, enum status status, const void *bytes, uint32_t len,
                  bool meta, uint64_t next);
void answer_lock(enum status status, uint8_t type);
void recall_meta(uint64_t ino, uint64_t id);
/* The leader asks who uses an inode without names: nobody here. */
bool orphan_given_up(uint64_t ino);
/* The leader asks whether the leases on the inode are needed. True: they were given up. */
bool spared(uint64_t ino);
void lock_ready(uint64_t ino, uint64_t owner);

/* Requests: each prints "done NAME rc ..." when it completes. */
struct vol_req *lookup(uint64_t dir, const char *name);
struct vol_req *create(uint64_t dir, const char *name, uint32_t mode, unsigned flags);
struct vol_req *named(enum vol_op op, uint64_t dir, const char *name);
struct vol_req *renamed(uint64_t dir, const char *name, uint64_t new_dir, const char *new_name,
                        uint32_t flags);
struct vol_req *linked(uint64_t ino, uint64_t dir, const char *name);
struct vol_req *readdir(uint64_t dir, uint64_t cookie, uint64_t len);
struct vol_req *readdir_resumed(uint64_t dir, uint64_t cookie, uint64_t len);
struct vol_req *readdir_plus(uint64_t dir, uint64_t cookie, uint64_t len);
#define LOCKED_INO 9
struct vol_req *locked(enum vol_op op, uint64_t handle, uint64_t owner, uint8_t type, uint64_t start,
                       uint64_t end, unsigned flags);
struct vol_req *plain(enum vol_op op, uint64_t ino, uint64_t handle, uint64_t owner);
uint64_t last_handle(void);

struct span text(const char *s);
