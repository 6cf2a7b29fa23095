/* One connection of an NFS client: bytes in, calls out; answers in, bytes out.
 *
 * A call belongs to the connection until its answer has left or the connection is gone. A call whose connection
 * ended goes on: the client may have it repeated over the next one. */
#include "access-server/nfs/listen/conn_uv.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <utlist.h>

#define HEAD_BYTES_MAX (64u << 10)
#define BULK_BYTES_MAX (1u << 20)
/* for answers without bulk data; the longest is the target of a link */
#define ANSWER_BYTES_MAX 8192
#define BUFS_MAX 64
/* So long a client may answer nothing, or accept no data. */
#define STUCK_MSEC 120000
#define RESEND_WITHIN NSEC_SEC

static uv_stream_t *stream_of(struct nfs_conn *c)
{
	return (uv_stream_t *)&c->tcp;
}

/* --- what a client uses --- */

static bool is_over(const struct nfs_conn *c)
{
	const struct nfs_listen_config *max = &c->l->config;

	return c->calls > 0 && (c->calls >= max->calls_max || c->bytes >= max->bytes_max ||
	                        c->l->stats.bytes >= max->all_bytes_max);
}

/* The data of an answer counts from the start, because it could not be limited later. */
static uint64_t bytes_of(const struct serving *s)
{
	const struct nfs_call *c = &s->call;

	return sizeof(*s) + record_bytes(&c->record) + (s->read ? MIN(nfs_call_wants(c), BULK_BYTES_MAX) : 0);
}

static void serving_begin(struct serving *s)
{
	s->bytes = bytes_of(s);
	s->conn->calls++;
	s->conn->bytes += s->bytes;
	s->conn->l->stats.calls++;
	s->conn->l->stats.calls_total++;
	s->conn->l->stats.bytes += s->bytes;
}

static void nfs_conn_free(struct nfs_conn *c)
{
	if (c->l)
		DL_DELETE(c->l->conns, c);
	mem_free(c);
}

static void serving_end(struct serving *s)
{
	struct nfs_conn *c = s->conn;

	c->calls--;
	c->bytes -= s->bytes;
	if (c->l) {
		c->l->stats.calls--;
		c->l->stats.bytes -= s->bytes;
	}
	iobuf_put(s->call.keep[0]);
	iobuf_put(s->call.keep[1]);
	record_free(&s->call.record);
	mem_free(s->head);
	mem_free(s);
	if (c->closed && c->calls == 0)
		nfs_conn_free(c);
}

/* --- answers --- */

static void on_idle(uv_idle_t *idle)
{
	(void)idle; /* its only purpose is to be active */
}

void nfs_conn_mark(struct nfs_conn *c)
{
	struct nfs_listen *l = c->l;

	if (c->dirty || c->closing)
		return;
	c->dirty = true;
	DL_APPEND2(l->dirty, c, dirty_prev, dirty_next);
	if (!l->idle_on) {
		l->idle_on = true;
		CHECK(uv_idle_start(&l->idle, on_idle) == 0);
	}
}

static bool is_kept(const struct nfs_call *c, struct span data)
{
	for (unsigned i = 0; i < ARRAY_LEN(c->keep); i++) {
		const struct iobuf *b = c->keep[i];

		if (b && data.p >= b->data && data.p + data.len <= b->data + b->size)
			return true;
	}
	return false;
}

static void add_buf(struct serving *s, const uint8_t *p, size_t len)
{
	if (len == 0)
		return;
	s->bufs[s->bufs_n++] = uv_buf_init((char *)(uintptr_t)p, (unsigned)len);
	s->left += len;
}

/* Data that stays in place until the answer is sent is sent from there. Everything else is copied now. */
static void take_answer(struct serving *s, const struct xdr_out *x)
{
	size_t from = 0;
	bool kept = true;

	for (unsigned i = 0; i < x->pieces_n; i++)
		kept = kept && is_kept(&s->call, x->pieces[i].data);
	if (!kept) {
		s->head = mem_new(xdr_out_bytes(x));
		xdr_out_copy(x, s->head);
		add_buf(s, s->head, xdr_out_bytes(x));
		return;
	}
	s->head = mem_dup(x->p, x->len);
	for (unsigned i = 0; i < x->pieces_n; i++) {
		add_buf(s, s->head + from, x->pieces[i].at - from);
		add_buf(s, x->pieces[i].data.p, x->pieces[i].data.len);
		from = x->pieces[i].at;
	}
	add_buf(s, s->head + from, x->len - from);
}

static void answer(struct serving *s, const struct xdr_out *x)
{
	take_answer(s, x);
	DL_APPEND(s->conn->answers, s);
	nfs_conn_mark(s->conn);
}

static void on_done(struct nfs_call *call)
{
	struct serving *s = container_of(call, struct serving, call);
	uint8_t buf[ANSWER_BYTES_MAX];
	struct xdr_out x = xdr_out(buf, sizeof(buf));

	DL_DELETE(s->conn->asked, s);
	if (s->conn->closing) {
		serving_end(s); /* also frees the connection if this was its last call */
		return;
	}
	if (call->status == RPC_NO_CALL) {
		nfs_conn_mark(s->conn); /* it may be read again */
		serving_end(s);
		return;
	}
	if (!nfs_call_write(call, &x)) {
		log_error("nfs.answer", "an answer to %s is too long",
		          nfs_call_is_4(call) ? "a compound" : nfs3_proc_name(call->rpc.proc));
		x = xdr_out(buf, sizeof(buf));
		call->status = RPC_SYSTEM_ERR;
		CHECK(nfs_call_write(call, &x));
	}
	answer(s, &x);
}

/* --- sending --- */

static unsigned get_bufs(const struct nfs_conn *c, uv_buf_t bufs[BUFS_MAX], size_t *total)
{
	const struct serving *s;
	unsigned n = 0;

	*total = 0;
	DL_FOREACH(c->answers, s) {
		if (n + s->bufs_n > BUFS_MAX)
			break;
		for (unsigned i = 0; i < s->bufs_n; i++) {
			if (s->bufs[i].len == 0)
				continue;
			bufs[n++] = s->bufs[i];
			*total += s->bufs[i].len;
		}
	}
	return n;
}

static void sent(struct nfs_conn *c, size_t bytes)
{
	while (bytes > 0) {
		struct serving *s = c->answers;

		for (unsigned i = 0; i < s->bufs_n && bytes > 0; i++) {
			size_t n = MIN(s->bufs[i].len, bytes);

			s->bufs[i].base += n;
			s->bufs[i].len -= n;
			s->left -= n;
			bytes -= n;
		}
		if (s->left > 0)
			return;
		DL_DELETE(c->answers, s);
		serving_end(s);
	}
}

static void broken(struct nfs_conn *c, int rc)
{
	log_info("nfs.broken", "NFS connection from %s: %s", c->peer, uv_strerror(rc));
	nfs_conn_close(c);
}

static void on_written(uv_write_t *req, int status)
{
	struct nfs_conn *c = container_of(req, struct nfs_conn, write);

	clock_awake();
	c->writing = false;
	if (c->closing)
		return;
	if (status < 0) {
		broken(c, status);
		return;
	}
	sent(c, c->write_bytes);
	nfs_conn_mark(c);
}

/* Sends as much as the kernel accepts. The rest follows when it accepts more. */
static int send_answers(struct nfs_conn *c)
{
	uv_buf_t bufs[BUFS_MAX];

	while (!c->writing && c->answers) {
		size_t total;
		unsigned n = get_bufs(c, bufs, &total);
		int rc = uv_try_write(stream_of(c), bufs, n);

		if (rc < 0 && rc != UV_EAGAIN)
			return rc;
		if (rc > 0)
			sent(c, (size_t)rc);
		if (rc > 0 && (size_t)rc == total)
			continue;
		n = get_bufs(c, bufs, &c->write_bytes);
		rc = uv_write(&c->write, stream_of(c), bufs, n, on_written);
		if (rc < 0)
			return rc;
		c->writing = true;
	}
	return 0;
}

/* --- calls --- */

/* Programs that need no files. */
static bool answers_itself(uint32_t prog)
{
	return prog == PORTMAP_PROGRAM || prog == NLM4_PROGRAM;
}

static void answer_itself(struct serving *s)
{
	struct portmap m = {s->conn->l->services, s->conn->l->services_n, s->conn->host};
	union {
		uint8_t portmap[PORTMAP_REPLY_BYTES_MAX], nlm4[NLM4_REPLY_BYTES_MAX];
	} buf;
	struct xdr_out x = xdr_out((uint8_t *)&buf, sizeof(buf));
	struct xdr_in in = record_in(&s->call.record);

	CHECK(rpc_get_call(&in, &s->call.rpc) == RPC_SUCCESS);
	rpc_begin(&x);
	if (s->call.rpc.prog == PORTMAP_PROGRAM)
		portmap_answer(&m, &s->call.rpc, &in, &x);
	else
		nlm4_answer(&s->call.rpc, &in, &x);
	CHECK(rpc_end(&x));
	answer(s, &x);
}

static void answer_fault(struct serving *s, const struct rpc_reply *r)
{
	uint8_t buf[RPC_REPLY_BYTES_MAX];
	struct xdr_out x = xdr_out(buf, sizeof(buf));

	rpc_begin(&x);
	rpc_put_reply(&x, r);
	CHECK(rpc_end(&x));
	answer(s, &x);
}

/* A client that mounts begins with NULL or with MOUNT. One whose connection broke begins with what was not
 * answered. So does one that was idle, with something new: only while clients may come from another server is
 * it taken for the former. With version 4 it sets up a session first, and the server knows when that is
 * done. */
static bool is_resent(struct nfs_conn *c, const struct rpc_call *call)
{
	const nsec_t now = clock_boottime();

	if (!c->heard)
		c->resumes = call->prog == NFS3_PROGRAM && call->proc != NFS3_PROC_null;
	c->heard = true;
	if (!c->resumes || now - c->l->took_over >= c->l->config.resume_max)
		return false;
	return call->vers == NFS4_VERSION || now - c->since < RESEND_WITHIN;
}

/* Takes ownership of the record. */
static int start_call(struct nfs_conn *c, const struct record *record)
{
	struct serving *s = mem_new(sizeof(*s));
	enum rpc_status status;
	struct rpc_reply r;

	s->conn = c;
	s->call.record = *record;
	s->call.from = c->from;
	s->call.project = nfs_listen_project(c->l, &c->from);
	s->call.to = c->own;
	s->call.done = on_done;
	status = nfs_call_read(&s->call, &r);
	if (status < RPC_DENIED && !nfs_listen_serves(c->l, s->call.rpc.prog, s->call.rpc.vers)) {
		status = r.status = RPC_PROG_MISMATCH;
		r.low = r.high = c->l->config.version;
	}
	s->read = status == RPC_SUCCESS;
	serving_begin(s);
	s->call.resent = is_resent(c, &s->call.rpc);
	if (status == RPC_SUCCESS) {
		DL_APPEND(c->asked, s);
		nfs_call(c->l->nfs, &s->call);
	} else if (status == RPC_PROG_UNAVAIL && answers_itself(s->call.rpc.prog)) {
		answer_itself(s);
	} else if (status == RPC_NO_CALL) {
		serving_end(s);
		return ERR_CORRUPT;
	} else {
		answer_fault(s, &r);
	}
	return 0;
}

/* --- receiving --- */

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *buf)
{
	struct nfs_conn *c = container_of(h, struct nfs_conn, tcp);
	uint8_t *p = c->l->buf;
	size_t len = READ_BYTES;

	(void)suggested;
	(void)record_space(&c->rx, &p, &len);
	*buf = uv_buf_init((char *)p, (unsigned)len);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf);

static void read_on(struct nfs_conn *c, bool on)
{
	int rc = 0;

	if (c->reading == on)
		return;
	c->reading = on;
	if (on)
		rc = uv_read_start(stream_of(c), on_alloc, on_read);
	else
		uv_read_stop(stream_of(c));
	if (rc < 0)
		broken(c, rc);
}

/* Keeps bytes that cannot be processed yet in memory of their own. */
static void keep_rest(struct nfs_conn *c, struct span rest)
{
	uint8_t *old = c->rest_memory;

	c->rest_memory = rest.len > 0 ? mem_dup(rest.p, rest.len) : NULL;
	c->rest = (struct span){c->rest_memory, rest.len};
	mem_free(old);
}

static void take(struct nfs_conn *c, struct span bytes)
{
	struct record record;
	int rc = 0;

	c->starved = false;
	while (rc == 0 && !is_over(c)) {
		rc = record_take(&c->rx, &bytes, &record);
		if (rc == 0)
			break;
		if (rc == 1)
			rc = start_call(c, &record);
	}
	if (rc == ERR_CORRUPT) {
		c->l->stats.bad_streams++;
		log_warn("nfs.bad_stream", "%s sent what is no RPC call: its connection is closed", c->peer);
		nfs_conn_close(c);
		return;
	}
	c->starved = rc == -ENOMEM;
	if (c->starved)
		ports_retry(c->l);
	keep_rest(c, bytes);
	read_on(c, !c->starved && !is_over(c));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct nfs_conn *c = container_of(stream, struct nfs_conn, tcp);
	struct nfs_listen *l = c->l;
	struct span bytes = {(const uint8_t *)buf->base, (uint32_t)MAX(n, 0)};

	clock_awake();
	if (n == 0)
		return;
	if (n == UV_EOF) {
		nfs_conn_close(c);
		return;
	}
	if (n < 0) {
		broken(c, (int)n);
		return;
	}
	c->read_at = clock_boottime();
	DL_DELETE(l->conns, c);
	DL_APPEND(l->conns, c);
	if (bytes.p != l->buf) {
		record_filled(&c->rx, (size_t)n);
		bytes.len = 0;
	}
	take(c, bytes);
}

static bool get_info(const struct nfs_conn *c, struct tcp_info *info)
{
	socklen_t len = sizeof(*info);
	int fd;

	memset(info, 0, sizeof(*info));
	return uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 &&
	       getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, &len) == 0;
}

nsec_t nfs_conn_heard(const struct nfs_conn *c)
{
	struct tcp_info info;

	return get_info(c, &info) ? MIN(info.tcpi_last_ack_recv, info.tcpi_last_data_recv) * NSEC_MSEC : 0;
}

/* The client has given this connection up, and sends what was not answered over another one. Calls that still
 * wait here are old then: a write among them would undo a newer one. */
static bool is_left(const struct nfs_conn *c)
{
	struct tcp_info info;

	return get_info(c, &info) && info.tcpi_state != TCP_ESTABLISHED;
}

void nfs_conn_flush(struct nfs_conn *c)
{
	int rc = send_answers(c);

	if (rc < 0)
		broken(c, rc);
	else if (c->reading || is_over(c))
		return;
	else if (is_left(c))
		nfs_conn_close(c);
	else
		take(c, c->rest);
}

/* --- life --- */

static void text_of(const struct sockaddr_storage *a, char *out, size_t size)
{
	const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)a;
	char text[64] = "?";

	(void)uv_ip_name((const struct sockaddr *)a, text, sizeof(text));
	if (a->ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&six->sin6_addr))
		memmove(text, text + strlen("::ffff:"), strlen(text) - strlen("::ffff:") + 1);
	snprintf(out, size, "%s", text);
}

static void set_addr(struct nfs_client_addr *to, const struct sockaddr_storage *a)
{
	const struct sockaddr_in *four = (const struct sockaddr_in *)a;
	const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)a;

	if (a->ss_family == AF_INET6) {
		memcpy(to->ip, &six->sin6_addr, 16);
		to->port = ntohs(six->sin6_port);
		return;
	}
	to->ip[10] = to->ip[11] = 0xff;
	memcpy(to->ip + 12, &four->sin_addr, 4);
	to->port = ntohs(four->sin_port);
}

static void watch_peer(struct nfs_conn *c)
{
	static const struct {
		int level, name, value;
	} options[] = {
		{SOL_SOCKET, SO_KEEPALIVE, 1},
		{IPPROTO_TCP, TCP_NODELAY, 1},
		{IPPROTO_TCP, TCP_KEEPIDLE, SILENT_ALIVE_SEC},
		{IPPROTO_TCP, TCP_KEEPINTVL, SILENT_ALIVE_SEC},
		{IPPROTO_TCP, TCP_USER_TIMEOUT, STUCK_MSEC},
	};
	int fd;

	if (uv_fileno((uv_handle_t *)&c->tcp, &fd) < 0)
		return;
	for (unsigned i = 0; i < ARRAY_LEN(options); i++)
		(void)setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(int));
}

static void on_closed(uv_handle_t *h)
{
	struct nfs_conn *c = container_of(h, struct nfs_conn, tcp);
	struct nfs_listen *l = c->l;
	struct serving *s, *next;

	DL_FOREACH_SAFE(c->answers, s, next)
		serving_end(s);
	c->answers = NULL;
	record_rx_fini(&c->rx);
	mem_free(c->rest_memory);
	c->closed = true;
	l->stats.conns--;
	if (c->calls == 0)
		nfs_conn_free(c);
	ports_handle_closed(l);
}

/* With a reset nothing stays of it in the kernel either. */
static void end(struct nfs_conn *c, bool reset)
{
	struct nfs_listen *l = c->l;
	struct serving *s;

	CHECK(!c->closing);
	DL_FOREACH(c->asked, s)
		s->call.abandoned = true;
	if (c->dirty)
		DL_DELETE2(l->dirty, c, dirty_prev, dirty_next);
	c->dirty = false;
	c->closing = true;
	if (!reset || uv_tcp_close_reset(&c->tcp, on_closed) < 0)
		uv_close((uv_handle_t *)&c->tcp, on_closed);
}

void nfs_conn_close(struct nfs_conn *c)
{
	end(c, false);
}

/* The address may come back, and the client with the port that it has now: it must not meet this connection. */
void nfs_conn_leave(struct nfs_conn *c)
{
	struct nfs *n = c->l->nfs;
	struct serving *s, *next;

	end(c, true);
	DL_FOREACH_SAFE(c->asked, s, next)
		nfs_left(n, &s->call);
}

int nfs_conn_accept(struct nfs_listen *l, uv_stream_t *port, struct nfs_conn **out)
{
	struct nfs_conn *c = mem_new(sizeof(*c));
	struct sockaddr_storage peer = {0}, own = {0};
	int len = sizeof(peer), own_len = sizeof(own), rc;

	c->l = l;
	c->since = clock_boottime();
	CHECK(uv_tcp_init(l->loop, &c->tcp) == 0);
	record_rx_init(&c->rx, (struct record_limits){HEAD_BYTES_MAX, BULK_BYTES_MAX}, nfs_call_look, NULL);
	l->handles++;
	l->stats.conns++;
	DL_APPEND(l->conns, c);
	rc = uv_accept(port, stream_of(c));
	if (rc == 0)
		rc = uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&peer, &len);
	if (rc == 0)
		rc = uv_tcp_getsockname(&c->tcp, (struct sockaddr *)&own, &own_len);
	if (rc < 0) {
		nfs_conn_close(c);
		return rc;
	}
	set_addr(&c->from, &peer);
	set_addr(&c->own, &own);
	text_of(&peer, c->peer, sizeof(c->peer));
	text_of(&own, c->host, sizeof(c->host));
	*out = c;
	return 0;
}

void nfs_conn_start(struct nfs_conn *c)
{
	watch_peer(c);
	read_on(c, true);
}
