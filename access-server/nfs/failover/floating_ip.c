#include "access-server/nfs/failover/failover.h"

#include "common/base/mem.h"

#include <fcntl.h>
#include <stdio.h>

/* Behind all bytes that a program may lock. */
#define LOCK_BASE ((uint64_t)1 << 63)
#define RENEW NSEC_SEC
#define LOOK (100 * NSEC_MSEC)
#define AGAIN (2 * NSEC_SEC)
#define UNFIT_REST (30 * NSEC_SEC)
/* Only root sees it; behind it comes the address. */
#define CLIENTS_NAME "trusted.distcloud.nfs."

enum state { FREE, ASKING, READING, HELD, RETURNING, LEFT };

struct floating_ip {
	struct env *env;
	struct volume *v;
	const struct session *session;
	struct floating_ip_ops ops;
	void *ctx;
	struct front front;
	uint32_t ip;
	char name[sizeof(CLIENTS_NAME) + 8];

	enum state state;
	struct vol_req lock, read, write;
	bool locking, reading, writing, leaving;
	bool outdated;             /* what is being read was asked for in an earlier turn */
	nsec_t due;
	unsigned times;
	struct iobuf *before;      /* who was connected to the last holder */
	uint32_t before_bytes;
	uint8_t *told;             /* as the catalog has it */
	uint32_t told_bytes;
};

/* --- the lock --- */

static void on_lock(struct vol_req *req);

static void set_lock(struct floating_ip *s, uint8_t type)
{
	s->locking = true;
	s->lock = (struct vol_req){
		.op = VOL_SETLK, .flags = VOL_F_WAIT | VOL_F_STANDBY, .ino = project_root(vol_project(s->v)),
		.front = &s->front, .done = on_lock,
		.lock = {.owner = LOCK_BASE | be32toh(s->ip), .start = LOCK_BASE | be32toh(s->ip),
		         .end = LOCK_BASE | be32toh(s->ip), .type = type},
	};
	vol_submit(s->v, &s->lock);
}

static void give_back(struct floating_ip *s, nsec_t rest)
{
	if (s->state == HELD)
		s->ops.gone(s->ctx);
	s->state = RETURNING;
	s->due = s->env->now(s->env) + rest;
	set_lock(s, F_UNLCK);
}

/* --- who is connected, for the next holder --- */

static void name_list(const struct floating_ip *s, struct vol_req *req)
{
	req->ino = project_root(vol_project(s->v));
	req->front = (struct front *)&s->front;
	req->name = (struct span){(const uint8_t *)s->name, (uint32_t)strlen(s->name)};
}

static void read_list(struct floating_ip *s);

static void on_read(struct vol_req *req)
{
	struct floating_ip *s = container_of(req, struct floating_ip, read);

	s->reading = false;
	iobuf_put(s->before);
	s->before = NULL;
	s->before_bytes = 0;
	if (req->rc == 0 && req->out.buf && req->out.off == 0) {
		s->before = req->out.buf;
		s->before_bytes = req->out.len;
	} else {
		iobuf_put(req->out.buf);
	}
	if (s->state != READING)
		return;
	if (s->outdated) {
		read_list(s);
		return;
	}
	s->state = HELD;
	s->times = 0;
	s->due = 0;
}

static void read_list(struct floating_ip *s)
{
	s->state = READING;
	s->outdated = s->reading;
	if (s->reading)
		return;
	s->reading = true;
	s->read = (struct vol_req){.op = VOL_GETXATTR, .done = on_read};
	name_list(s, &s->read);
	vol_submit(s->v, &s->read);
}

static void on_written(struct vol_req *req)
{
	struct floating_ip *s = container_of(req, struct floating_ip, write);

	s->writing = false;
	if (req->rc < 0)
		s->told_bytes = UINT32_MAX; /* once more */
}

static void write_list(struct floating_ip *s)
{
	struct span now = s->ops.clients(s->ctx);

	if (s->writing || (now.len == s->told_bytes && (now.len == 0 || memcmp(now.p, s->told, now.len) == 0)))
		return;
	mem_free(s->told);
	s->told = mem_dup(now.len ? (const void *)now.p : "", MAX(now.len, 1));
	s->told_bytes = now.len;
	s->writing = true;
	s->write = (struct vol_req){.op = VOL_SETXATTR, .done = on_written, .value = {s->told, now.len}};
	name_list(s, &s->write);
	vol_submit(s->v, &s->write);
}

/* --- its way --- */

static void on_lock(struct vol_req *req)
{
	struct floating_ip *s = container_of(req, struct floating_ip, lock);

	s->locking = false;
	if (s->leaving && req->lock.type != F_UNLCK && req->rc == 0) {
		give_back(s, 0);
	} else if (s->leaving) {
		s->state = LEFT;
	} else if (s->state == ASKING && req->rc == 0) {
		read_list(s);
	} else {
		s->state = FREE;
		if (req->rc < 0)
			s->due = s->env->now(s->env) + AGAIN;
	}
}

/* The others have been told that it is here. */
static void renew(struct floating_ip *s, nsec_t now)
{
	struct span before = {s->before ? s->before->data : NULL, s->before_bytes};
	int rc = s->ops.here(s->ctx, s->times++, before);

	s->due = now + RENEW;
	if (rc < 0)
		give_back(s, UNFIT_REST);
	else
		write_list(s);
}

nsec_t floating_ip_tick(struct floating_ip *s, nsec_t now)
{
	bool valid = session_valid(s->session);

	if (s->leaving)
		return NSEC_NEVER;
	if (!valid && (s->state == HELD || s->state == READING)) {
		give_back(s, 0);
		return now + AGAIN;
	}
	if (now >= s->due && s->state == FREE && valid) {
		s->state = ASKING;
		set_lock(s, F_WRLCK);
	} else if (now >= s->due && s->state == HELD) {
		renew(s, now);
	}
	/* Not later than the session may end: the next holder waits for no more than that. */
	return valid ? MIN(MAX(s->due, now + LOOK), session_valid_until(s->session)) : now + LOOK;
}

void floating_ip_leave(struct floating_ip *s)
{
	if (s->leaving)
		return;
	s->leaving = true;
	if (s->state == HELD || s->state == READING)
		give_back(s, 0);
	else if (s->state == ASKING)
		vol_interrupt(s->v, &s->lock);
}

struct floating_ip *floating_ip_new(struct env *env, struct volume *v, const struct session *session,
                                    uint32_t ip, const struct floating_ip_ops *ops, void *ctx)
{
	struct floating_ip *s = mem_new(sizeof(*s));

	s->env = env;
	s->v = v;
	s->session = session;
	s->ops = *ops;
	s->ctx = ctx;
	s->ip = ip;
	snprintf(s->name, sizeof(s->name), CLIENTS_NAME "%08" PRIx32, be32toh(ip));
	vol_front_add(v, &s->front);
	return s;
}

/* What was under way has ended with the volume, without a word. */
void floating_ip_free(struct floating_ip *s)
{
	if (s->state == HELD)
		s->ops.gone(s->ctx);
	iobuf_put(s->before);
	mem_free(s->told);
	mem_free(s);
}
