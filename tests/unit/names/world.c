#include "tests/unit/names/world.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/base/bytes.h"

static uint64_t handle;

struct span text(const char *s)
{
	return (struct span){(const uint8_t *)s, (uint32_t)strlen(s)};
}

/* --- the world --- */

static void print_sent(const struct msg *m)
{
	switch ((int)m->type) {
	case MSG_TYPE_q_lookup:
		say("ask lookup %" PRIu64 "/%.*s", m->q_lookup.dir, (int)m->q_lookup.name.len,
		    m->q_lookup.name.p);
		break;
	case MSG_TYPE_op_create:
		say("ask create %" PRIu64 "/%.*s lease %u", m->op_create.dir,
		    (int)m->op_create.name.len, m->op_create.name.p, m->op_create.lease);
		break;
	case MSG_TYPE_op_unlink:
		say("ask %s %" PRIu64 "/%.*s", m->op_unlink.rmdir ? "rmdir" : "unlink",
		    m->op_unlink.dir, (int)m->op_unlink.name.len, m->op_unlink.name.p);
		break;
	case MSG_TYPE_op_rename:
		say("ask rename %" PRIu64 "/%.*s %" PRIu64 "/%.*s", m->op_rename.dir,
		    (int)m->op_rename.name.len, m->op_rename.name.p, m->op_rename.new_dir,
		    (int)m->op_rename.new_name.len, m->op_rename.new_name.p);
		break;
	case MSG_TYPE_q_readdir:
		say("ask readdir %" PRIu64 " cookie %" PRIu64, m->q_readdir.dir, m->q_readdir.cookie);
		break;
	case MSG_TYPE_q_inodes:
		say("ask inodes %u", m->q_inodes.inos.len / 8);
		break;
	case MSG_TYPE_op_lock:
		say("ask lock %" PRIu64 " owner %" PRIu64 " type %u [%" PRIu64 ",%" PRIu64 "]",
		    m->op_lock.ino, m->op_lock.owner, m->op_lock.type, m->op_lock.start,
		    m->op_lock.end == UINT64_MAX ? 0 : m->op_lock.end);
		break;
	case MSG_TYPE_recall_ack:
		say("ack %" PRIu64 " id %" PRIu64, m->recall_ack.ino, m->recall_ack.id);
		break;
	default:
		say("ask %s", msg_type_name(m->type));
	}
}

static void receive(struct msg *m)
{
	m->src = RIG_HINT;
	rig_receive(m);
}

/* What the catalog remembers of an NFS client that was cut off. */
static bool asks_note(const struct msg *m)
{
	static const char name[] = "trusted.distcloud.nfs-away.";

	return m->type == MSG_TYPE_q_getxattr && m->q_getxattr.name.len > strlen(name) &&
	       memcmp(m->q_getxattr.name.p, name, strlen(name)) == 0;
}

static int env_send(struct env *env, const struct msg *m)
{
	struct asked *a;
	size_t n;

	(void)env;
	for (unsigned i = 0; i < w.questions; i++) {
		if (w.question[i].m.id == m->id && w.question[i].m.type == m->type && m->id &&
		    !w.question[i].answered)
			return 0; /* sent again */
	}
	cr_assert_lt(w.questions, ASKED_MAX);
	a = &w.question[w.questions++];
	n = msg_body_bytes(m);
	cr_assert_leq(n, sizeof(a->body));
	msg_encode_body(m, a->body);
	cr_assert_eq(msg_decode_body(a->body, n, &a->m), 0);
	a->m.id = m->id;
	a->answered = false;
	if (m->type != MSG_TYPE_heartbeat && m->type != MSG_TYPE_op_session &&
	    m->type != MSG_TYPE_q_map && m->type != MSG_TYPE_q_repair && !asks_note(m))
		print_sent(m);
	return 0;
}

static void answer_note(const struct asked *a)
{
	struct msg m = {.type = MSG_TYPE_r_bytes, .id = a->m.id};

	m.r_bytes.status = w.note.len ? STATUS_OK : STATUS_NO_ATTR;
	m.r_bytes.bytes = w.note;
	receive(&m);
}

/* What every test would answer in the same way; forgets what needs no answer. */
static void answer_routine(void)
{
	for (unsigned i = 0; i < w.questions; i++) {
		struct asked *a = &w.question[i];
		struct msg reply;

		if (a->answered)
			continue;
		if (a->m.type == MSG_TYPE_op_session) {
			reply = rig_session_reply(&a->m);
			answer(a, &reply);
		} else if (asks_note(&a->m)) {
			a->answered = true;
			answer_note(a);
		} else if (a->m.type == MSG_TYPE_heartbeat && !w.mute) {
			reply = rig_heartbeat_reply(&a->m, !w.no_session);
			answer(a, &reply);
		} else if (a->m.type == MSG_TYPE_recall_ack || a->m.type == MSG_TYPE_heartbeat) {
			a->answered = true;
		}
	}
	while (w.questions && w.question[w.questions - 1].answered)
		w.questions--;
}

static void on_invalidate(void *ctx, uint64_t ino, uint64_t off, uint64_t len, uint64_t cookie)
{
	(void)ctx;
	(void)len;
	say("kernel drops %s of %" PRIu64, off == VOL_ATTRIBUTES_ONLY ? "attributes" : "pages", ino);
	w.cookie[w.cookies++] = cookie;
}

static void on_invalidate_entry(void *ctx, uint64_t dir, struct span name, uint64_t cookie)
{
	(void)ctx;
	say("kernel drops %" PRIu64 "/%.*s", dir, (int)name.len, name.p);
	if (!w.kernel_waits)
		w.cookie[w.cookies++] = cookie;
}

static void on_expire_entry(void *ctx, uint64_t dir, struct span name, uint64_t cookie)
{
	(void)ctx;
	say("kernel looks at %" PRIu64 "/%.*s again", dir, (int)name.len, name.p);
	if (!w.kernel_waits)
		w.cookie[w.cookies++] = cookie;
}

void pass(nsec_t time)
{
	nsec_t end = w.now + time;

	while (w.now < end) {
		w.now += NSEC_MSEC;
		answer_routine();
		while (w.cookies)
			vol_invalidated(w.volume, w.cookie[--w.cookies]);
		session_tick(w.session, w.now);
		vol_tick(w.volume, w.now);
	}
}

static void on_note(void *ctx, const char *key, const char *text)
{
	(void)ctx;
	snprintf(w.noted, sizeof(w.noted), "%s %s", key, text);
}

void world_up(void)
{
	static const struct volume_ops volume_ops = {.note = on_note};
	static const struct front_ops front_ops = {
		.invalidate = on_invalidate, .invalidate_entry = on_invalidate_entry,
		.expire_entry = on_expire_entry, .pins_inodes = true};

	rig_up(&(struct rig_script){.send = env_send,
	                            .config = {.repair_every = 1000 * NSEC_SEC},
	                            .volume_ops = &volume_ops,
	                            .front_ops = &front_ops});
	w.given = 7;
	pass(20 * NSEC_MSEC);
	cr_assert(session_valid(w.session));
	expect("");
}

/* --- the leader's answers --- */

/* True if the question about one inode is answered. */
static bool answers(enum msg_type type, uint64_t ino, enum msg_type answer)
{
	struct msg m = {.type = type};
	uint8_t bytes[8];
	bool answered;

	put_u64le(bytes, ino);
	m.orphan_check.session = w.given; /* both have the same fields */
	m.orphan_check.inos = (struct span){bytes, sizeof(bytes)};
	w.len = 0;
	receive(&m);
	answered = w.len > 0 && strstr(w.trace, msg_type_name(answer));
	return answered;
}

bool orphan_given_up(uint64_t ino)
{
	const bool answered = answers(MSG_TYPE_orphan_check, ino, MSG_TYPE_orphan_answer);

	forget_trace();
	return answered;
}

bool spared(uint64_t ino)
{
	return answers(MSG_TYPE_spare_check, ino, MSG_TYPE_spare_answer);
}

struct asked *find_asked(enum msg_type type)
{
	for (unsigned i = 0; i < w.questions; i++) {
		if (w.question[i].m.type == type && !w.question[i].answered)
			return &w.question[i];
	}
	return NULL;
}

void answer(struct asked *a, struct msg *m)
{
	a->answered = true;
	m->id = a->m.id;
	receive(m);
}

static struct msg begin_answer(enum msg_type type, enum msg_type reply)
{
	struct asked *a = find_asked(type);
	struct msg m = {.type = reply};

	cr_assert(a, "nobody asked %s", msg_type_name(type));
	a->answered = true;
	m.id = a->m.id;
	return m;
}

void answer_inode(enum msg_type type, enum status status, uint64_t ino, uint32_t mode, bool meta)
{
	struct msg m = begin_answer(type, MSG_TYPE_r_inode);

	m.r_inode.status = (uint16_t)status;
	m.r_inode.ino = ino;
	m.r_inode.mode = mode;
	m.r_inode.nlink = 1;
	m.r_inode.state = w.state;
	m.r_inode.size = w.size;
	m.r_inode.generation = w.generation;
	m.r_inode.meta = meta;
	m.r_inode.block_shift = 22;
	m.r_inode.map = 1;
	m.r_inode.site0 = 1;
	m.r_inode.site1 = 2;
	m.r_inode.site2 = 3;
	m.r_inode.moved = w.moved;
	m.r_inode.swapped = w.swapped;
	if (type >= MSG_TYPE_op_session && w.dir_size) {
		m.r_inode.dir_meta = 1;
		m.r_inode.dir_size = w.dir_size;
	}
	receive(&m);
}

void answer_status(enum msg_type type, enum status status)
{
	struct msg m = begin_answer(type, MSG_TYPE_r_status);

	m.r_status.status = (uint16_t)status;
	receive(&m);
}

void answer_bytes(enum msg_type type, enum status status, const void *bytes, uint32_t len,
                  bool meta, uint64_t next)
{
	struct msg m = begin_answer(
		type, type == MSG_TYPE_q_readdir ? MSG_TYPE_r_dirents : MSG_TYPE_r_bytes);

	m.r_bytes.status = (uint16_t)status;
	m.r_bytes.meta = meta;
	m.r_bytes.next = next;
	m.r_bytes.bytes = (struct span){bytes, len};
	receive(&m);
}

void answer_lock(enum status status, uint8_t type)
{
	struct msg m = begin_answer(MSG_TYPE_q_getlk, MSG_TYPE_r_lock);

	m.r_lock.status = (uint16_t)status;
	m.r_lock.type = type;
	m.r_lock.pid = 99;
	receive(&m);
}

void recall_meta(uint64_t ino, uint64_t id)
{
	struct msg m = {.type = MSG_TYPE_recall};

	m.recall.ino = ino;
	m.recall.what = RECALL_META;
	m.recall.id = id;
	receive(&m);
}

void lock_ready(uint64_t ino, uint64_t owner)
{
	struct msg m = {.type = MSG_TYPE_lock_ready};

	m.lock_ready.ino = ino;
	m.lock_ready.owner = owner;
	receive(&m);
}

/* --- requests --- */

static void on_done(struct vol_req *r)
{
	static const char *const names[] = {
		[VOL_LOOKUP] = "lookup", [VOL_CREATE] = "create", [VOL_UNLINK] = "unlink",
		[VOL_RMDIR] = "rmdir", [VOL_RENAME] = "rename", [VOL_READDIR] = "readdir",
		[VOL_LINK] = "link", [VOL_GETXATTR] = "getxattr", [VOL_SETXATTR] = "setxattr",
		[VOL_LISTXATTR] = "listxattr", [VOL_READLINK] = "readlink", [VOL_SETLK] = "setlk",
		[VOL_GETLK] = "getlk", [VOL_FLUSH] = "flush", [VOL_CLOSE] = "close",
		[VOL_STATFS] = "statfs", [VOL_OPEN] = "open", [VOL_READ] = "read", [VOL_GETATTR] = "getattr",
	};

	if (r->out_handle)
		handle = r->out_handle;
	if (r->rc)
		say("done %s: %s", names[r->op], strerror(-r->rc));
	else if (r->op == VOL_LOOKUP || r->op == VOL_CREATE || r->op == VOL_LINK)
		say("done %s: %" PRIu64 "%s", names[r->op], r->attr.ino,
		    r->entry_valid > 0 ? " known" : "");
	else if (r->op == VOL_READDIR || r->op == VOL_GETXATTR || r->op == VOL_READLINK)
		say("done %s: %u bytes", names[r->op], r->out.len);
	else if (r->op == VOL_GETATTR)
		say("done getattr: size %" PRIu64, r->attr.size);
	else
		say("done %s", names[r->op]);
}

static struct vol_req *req_new(enum vol_op op, uint64_t ino)
{
	return rig_request(op, ino, on_done);
}

static struct vol_req *go(struct vol_req *r)
{
	rig_submit(r);
	settle();
	return r;
}

struct vol_req *named(enum vol_op op, uint64_t dir, const char *name)
{
	struct vol_req *r = req_new(op, dir);

	r->name = text(name);
	return go(r);
}

struct vol_req *lookup(uint64_t dir, const char *name)
{
	return named(VOL_LOOKUP, dir, name);
}

struct vol_req *create(uint64_t dir, const char *name, uint32_t mode, unsigned flags)
{
	struct vol_req *r = req_new(VOL_CREATE, dir);

	r->name = text(name);
	r->mode = mode;
	r->flags = flags;
	return go(r);
}

struct vol_req *renamed(uint64_t dir, const char *name, uint64_t new_dir, const char *new_name,
                        uint32_t flags)
{
	struct vol_req *r = req_new(VOL_RENAME, dir);

	r->name = text(name);
	r->new_ino = new_dir;
	r->new_name = text(new_name);
	r->rename_flags = flags;
	return go(r);
}

struct vol_req *linked(uint64_t ino, uint64_t dir, const char *name)
{
	struct vol_req *r = req_new(VOL_LINK, dir);

	r->name = text(name);
	r->new_ino = ino;
	return go(r);
}

struct vol_req *readdir(uint64_t dir, uint64_t cookie, uint64_t len)
{
	struct vol_req *r = req_new(VOL_READDIR, dir);

	r->off = cookie;
	r->len = len;
	return go(r);
}

struct vol_req *readdir_resumed(uint64_t dir, uint64_t cookie, uint64_t len)
{
	struct vol_req *r = req_new(VOL_READDIR, dir);

	r->flags = VOL_F_RESUMED;
	r->off = cookie;
	r->len = len;
	return go(r);
}

struct vol_req *readdir_plus(uint64_t dir, uint64_t cookie, uint64_t len)
{
	struct vol_req *r = req_new(VOL_READDIR, dir);

	r->flags = VOL_F_PLUS;
	r->off = cookie;
	r->len = len;
	return go(r);
}

struct vol_req *locked(enum vol_op op, uint64_t h, uint64_t owner, uint8_t type, uint64_t start,
                       uint64_t end, unsigned flags)
{
	struct vol_req *r = req_new(op, LOCKED_INO);

	r->handle = h;
	r->flags = flags;
	r->lock.owner = owner;
	r->lock.type = type;
	r->lock.start = start;
	r->lock.end = end;
	return go(r);
}

struct vol_req *plain(enum vol_op op, uint64_t ino, uint64_t h, uint64_t owner)
{
	struct vol_req *r = req_new(op, ino);

	r->handle = h;
	r->lock.owner = owner;
	return go(r);
}

uint64_t last_handle(void)
{
	return handle;
}
