#include "tests/unit/volume/rig.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "common/base/mem.h"

#define SESSION_MS 5000
#define MARGIN_MS 500
#define SHARED_MS 800

struct world w;

static struct vol_req *request[256];
static struct iobuf *buffer[256];
static unsigned requests, buffers;

void say(const char *fmt, ...)
{
	va_list ap;
	int n;

	va_start(ap, fmt);
	n = vsnprintf(w.trace + w.len, sizeof(w.trace) - w.len, fmt, ap);
	va_end(ap);
	w.len += (size_t)n;
	cr_assert_lt(w.len, sizeof(w.trace) - 1, "the trace is full");
	w.trace[w.len++] = '\n';
	w.trace[w.len] = '\0';
}

void expect(const char *wanted)
{
	cr_assert_str_eq(w.trace, wanted);
	forget_trace();
}

void forget_trace(void)
{
	w.len = 0;
	w.trace[0] = '\0';
}

static nsec_t env_now(struct env *env UNUSED)
{
	return w.now;
}

static uint64_t env_wall(struct env *env UNUSED)
{
	return w.wall;
}

static uint64_t env_random(struct env *env UNUSED)
{
	return w.random += 0x9e3779b97f4a7c15;
}

/* The session is made first, so its context cannot be the volume. */
static void on_up(void *ctx UNUSED, session_id_t given, session_id_t before, const struct msg_r_session *r)
{
	vol_session_ops.up(w.volume, given, before, r);
}

static void on_void(void *ctx UNUSED)
{
	vol_session_ops.shared_void(w.volume);
}

static void on_recalls(void *ctx UNUSED, struct span recalls)
{
	vol_session_ops.recalls(w.volume, recalls);
}

void rig_up(const struct rig_script *script)
{
	static const struct session_ops session_ops = {
	        .up = on_up, .shared_void = on_void, .recalls = on_recalls};
	const struct session_config session = {
	        .server = RIG_ACCESS, .kind = SERVER_ACCESS, .boot = 1, .hints = 1, .hint = {RIG_HINT}};
	struct volume_config volume = script->config;

	volume.server = RIG_ACCESS;
	volume.site = 1;
	memset(&w, 0, sizeof(w));
	w.env = (struct env){env_now, env_wall, script->send, env_random, .levels = script->levels};
	w.now = NSEC_SEC;
	w.wall = 1000;
	w.session_ms = SESSION_MS;
	w.shared_ms = SHARED_MS;
	w.session = session_new(&w.env, &session, &session_ops, NULL);
	w.volume = vol_new(&w.env, w.session, &volume, script->volume_ops, NULL);
	w.front = (struct front){.ops = script->front_ops};
	vol_front_add(w.volume, &w.front);
	vol_front_add(w.volume, &w.plain);
	w.asker = &w.front;
}

void world_down(void)
{
	vol_free(w.volume);
	session_free(w.session);
	for (unsigned i = 0; i < requests; i++) {
		iobuf_put(request[i]->out.buf);
		mem_free(request[i]);
	}
	for (unsigned i = 0; i < buffers; i++)
		iobuf_put(buffer[i]);
	requests = buffers = 0;
}

void rig_receive(struct msg *m)
{
	m->dst = RIG_ACCESS;
	if (!session_recv(w.session, m))
		vol_recv(w.volume, m);
}

struct msg rig_session_reply(const struct msg *asked)
{
	return (struct msg){.type = MSG_TYPE_r_session,
	                    .id = asked->id,
	                    .r_session = {.given = w.given, .session_ms = SESSION_MS, .margin_ms = MARGIN_MS}};
}

struct msg rig_heartbeat_reply(const struct msg *asked, bool valid)
{
	return (struct msg){.type = MSG_TYPE_heartbeat_reply,
	                    .id = asked->id,
	                    .heartbeat_reply = {.status = valid ? STATUS_OK : STATUS_NO_SESSION,
	                                        .session = asked->heartbeat.session,
	                                        .nonce = asked->heartbeat.nonce,
	                                        .term = 1,
	                                        .settings = w.settings,
	                                        .session_ms = w.session_ms,
	                                        .shared_ms = w.shared_ms}};
}

struct vol_req *rig_request(enum vol_op op, uint64_t ino, void (*done)(struct vol_req *req))
{
	struct vol_req *req = mem_new(sizeof(*req));

	cr_assert_lt(requests, ARRAY_LEN(request));
	request[requests++] = req;
	req->op = op;
	req->ino = ino;
	req->done = done;
	return req;
}

struct iobuf *rig_buffer(uint32_t len)
{
	cr_assert_lt(buffers, ARRAY_LEN(buffer));
	return buffer[buffers++] = iobuf_new(len);
}

void rig_submit(struct vol_req *req)
{
	req->front = w.asker;
	vol_submit(w.volume, req);
}
