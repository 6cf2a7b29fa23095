/* The NBD server as a front end of the program (front_ends.h): its sockets on the event loop.
 *
 * Whatever keeps it from listening is reported, and does not end the server: guests on the mount go on. */
#include <stdio.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>
#include <utlist.h>

#include "access-server/front_ends.h"
#include "access-server/nbd/peers.h"
#include "access-server/nbd/sockets.h"
#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"
#include "common/base/hash.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/text.h"
#include "common/wire/external/nbd_protocol.h"

#define SPANS_MAX 192
#define READS_PER_TURN 8
#define ACCEPTS_PER_TURN 16
#define ACCEPT_AGAIN (100 * NSEC_MSEC)
#define SEND_BUFFER (1 << 20)

struct nbd_front {
	const struct front_env *env;
	const struct config *config;
	struct nbd *nbd;
	struct sockets sockets;
	struct endpoint *listeners; /* the common one, then the one that was used longest ago */
	unsigned listening, endpoints;
	nsec_t accept_at;           /* 0: no listener is pausing */
	uint64_t strangers;
	char failure[REPORT_WHY_BYTES];
	front_done *stopped;
	void *stopped_ctx;
};

/* A listening socket, or a connection. */
struct endpoint {
	uv_poll_t poll;
	struct endpoint *prev, *next;
	struct nbd_front *f;
	int fd, events;
	char name[SOCKET_NAME_BYTES]; /* of the listening socket */
	struct nbd_conn *conn;
};

static struct endpoint *endpoint_new(struct nbd_front *f, int fd, const char name[SOCKET_NAME_BYTES])
{
	struct endpoint *e = mem_new(sizeof(*e));

	e->f = f;
	e->fd = fd;
	memcpy(e->name, name, sizeof(e->name));
	CHECK(uv_poll_init(&f->env->server->loop, &e->poll, fd) == 0);
	f->endpoints++;
	return e;
}

static void on_endpoint_gone(uv_handle_t *handle)
{
	struct endpoint *e = container_of(handle, struct endpoint, poll);
	struct nbd_front *f = e->f;

	mem_free(e);
	if (--f->endpoints == 0 && f->stopped)
		f->stopped(f->stopped_ctx);
}

static void endpoint_close(struct endpoint *e)
{
	uv_close((uv_handle_t *)&e->poll, on_endpoint_gone);
	close(e->fd);
}

static void endpoint_watch(struct endpoint *e, int events, uv_poll_cb on_events)
{
	if (events != e->events)
		CHECK((events ? uv_poll_start(&e->poll, events, on_events) : uv_poll_stop(&e->poll)) == 0);
	e->events = events;
}

/* --- connections --- */

/* False: there is no more to read now. */
static bool receive(struct endpoint *e)
{
	struct nbd_room room[2] = {0};
	const unsigned n = nbd_conn_room(e->conn, room);
	const struct iovec iov[] = {{room[0].p, room[0].len}, {room[1].p, room[1].len}};
	const ssize_t got = n ? readv(e->fd, iov, (int)n) : -1;

	if (!n || (got < 0 && (errno == EAGAIN || errno == EINTR)))
		return false;
	nbd_conn_received(e->conn, (size_t)MAX(got, 0));
	return (size_t)got == room[0].len + room[1].len;
}

static void on_changed(void *ctx, void *socket);

static void on_connection(uv_poll_t *poll, int status, int events)
{
	struct endpoint *e = container_of(poll, struct endpoint, poll);

	if (status < 0) { /* libuv has stopped the poll */
		e->events = 0;
		nbd_conn_mute(e->conn);
	}
	for (unsigned i = 0; i < READS_PER_TURN && (status < 0 || events & UV_READABLE) && receive(e); i++)
		continue;
	if (status < 0 || events & UV_WRITABLE)
		on_changed(e->f, e);
}

/* True if something is left. */
static bool send_replies(struct endpoint *e)
{
	struct span span[SPANS_MAX];
	struct iovec iov[SPANS_MAX];
	unsigned n;

	while ((n = nbd_conn_output(e->conn, span, SPANS_MAX)) > 0) {
		size_t bytes = 0;
		ssize_t sent;

		for (unsigned i = 0; i < n; i++) {
			iov[i] = (struct iovec){(void *)span[i].p, span[i].len};
			bytes += span[i].len;
		}
		sent = sendmsg(e->fd, &(struct msghdr){.msg_iov = iov, .msg_iovlen = n}, MSG_NOSIGNAL);
		if (sent < 0 && errno != EAGAIN && errno != EINTR) {
			nbd_conn_mute(e->conn);
			return false;
		}
		nbd_conn_sent(e->conn, (size_t)MAX(sent, 0));
		if ((size_t)sent != bytes)
			return true;
	}
	return false;
}

static void on_changed(void *ctx UNUSED, void *socket)
{
	struct endpoint *e = socket;
	struct nbd_room room[2];
	const int writes = send_replies(e) ? UV_WRITABLE : 0;

	endpoint_watch(e, writes | (nbd_conn_room(e->conn, room) ? UV_READABLE : 0), on_connection);
}

static void on_closed(void *ctx UNUSED, void *socket)
{
	endpoint_close(socket);
}

static bool hung_up(void *ctx UNUSED, void *socket)
{
	return peer_has_hung_up(((struct endpoint *)socket)->fd);
}

/* --- listening --- */

/* The socket's mode says the same, but anybody could have changed that. */
static const char *objection(const struct nbd_front *f, int rc, const struct nbd_peer *peer)
{
	if (rc < 0)
		return rc == -ESRCH ? "it has ended, or the server's /proc does not show it" : err_text(rc);
	if (peer->who.uid == 0 || peer->who.uid == geteuid() ||
	    (f->sockets.has_group && who_in_group(&peer->who, f->sockets.group)))
		return NULL;
	return "it is neither root nor in nbd_group";
}

static void welcome(struct endpoint *listener, int fd)
{
	const int buffer = SEND_BUFFER;
	struct nbd_front *f = listener->f;
	struct endpoint *e = endpoint_new(f, fd, listener->name);
	struct nbd_peer peer;
	const char *no = objection(f, peer_of_socket(fd, &peer), &peer);

	if (strcmp(e->name, NBD_COMMON_SOCKET) != 0)
		peer.confined = hash64(e->name, sizeof(e->name)) | 1;
	if (no) {
		f->strangers++;
		log_warn("nbd.refused", "process %" PRIu64 " of user %" PRIu32 ": %s", peer.process.pid,
		         peer.who.uid, no);
	} else {
		e->conn = nbd_accept(f->nbd, &peer, e);
	}
	mem_free((void *)peer.who.groups);
	if (!e->conn)
		endpoint_close(e);
	else if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &buffer, sizeof(buffer)) < 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof(buffer));
}

static void note_use(struct endpoint *listener)
{
	struct nbd_front *f = listener->f;

	if (listener == f->listeners)
		return;
	DL_DELETE(f->listeners, listener);
	DL_APPEND(f->listeners, listener);
}

static void on_listener(uv_poll_t *poll, int status UNUSED, int events UNUSED)
{
	struct endpoint *e = container_of(poll, struct endpoint, poll);

	note_use(e);
	for (unsigned i = 0; i < ACCEPTS_PER_TURN; i++) {
		const int fd = accept4(e->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd >= 0) {
			welcome(e, fd);
			continue;
		}
		if (errno == EAGAIN)
			return;
		log_warn("nbd.refused", "no connection can be accepted: %s", err_text(-errno));
		endpoint_watch(e, 0, NULL);
		e->f->accept_at = clock_boottime() + ACCEPT_AGAIN;
		return;
	}
}

static void listener_add(struct nbd_front *f, const struct socket_file *file)
{
	struct endpoint *e = endpoint_new(f, file->fd, file->name);

	DL_APPEND(f->listeners, e);
	f->listening++;
	endpoint_watch(e, UV_READABLE, on_listener);
}

static void listener_drop(struct nbd_front *f, struct endpoint *e)
{
	DL_DELETE(f->listeners, e);
	f->listening--;
	endpoint_close(e);
}

static void keep_listeners(struct nbd_front *f)
{
	int fd[NBD_SOCKETS_MAX];
	struct endpoint *e;
	unsigned n = 0;

	DL_FOREACH(f->listeners, e)
		fd[n++] = e->fd;
	sockets_keep(&f->sockets, fd, n);
}

struct in_use {
	const char *name;
	bool found;
};

static void look_at_export(void *ctx, const char *export)
{
	struct in_use *u = ctx;
	char name[SOCKET_NAME_BYTES];

	socket_name(export, name);
	u->found |= strcmp(name, u->name) == 0;
}

/* A client needs its socket to reconnect. */
static bool drop_unused_listener(struct nbd_front *f)
{
	struct endpoint *oldest = f->listeners->next;
	struct in_use u = {oldest->name, false};

	nbd_each_export(f->nbd, look_at_export, &u);
	if (u.found) {
		note_use(oldest);
		return false;
	}
	socket_remove(&f->sockets, oldest->name);
	listener_drop(f, oldest);
	return true;
}

static int make_socket(void *ctx, const char *export, char path[NBD_SOCKET_PATH_BYTES])
{
	struct nbd_front *f = ctx;
	struct socket_file file;
	struct endpoint *e;

	socket_name(export, file.name);
	snprintf(path, NBD_SOCKET_PATH_BYTES, "%.*s/%s", CONFIG_NBD_DIRECTORY_MAX - 1, f->sockets.path,
	         file.name);
	DL_FOREACH(f->listeners, e)
		if (strcmp(e->name, file.name) == 0)
			break;
	if (e && socket_is_there(&f->sockets, file.name)) {
		note_use(e);
		return 0;
	}
	if (e)
		listener_drop(f, e);
	for (unsigned tries = 0; f->listening == NBD_SOCKETS_MAX && !drop_unused_listener(f); tries++)
		if (tries == NBD_SOCKETS_MAX)
			return -EMFILE;
	file.fd = socket_listen(&f->sockets, file.name);
	if (file.fd >= 0)
		listener_add(f, &file);
	keep_listeners(f);
	return MIN(file.fd, 0);
}

/* --- the other wishes of the NBD server --- */

static bool socket_opens(void *ctx UNUSED, void *socket, const char *export)
{
	char name[SOCKET_NAME_BYTES];

	socket_name(export, name);
	return strcmp(name, ((struct endpoint *)socket)->name) == 0;
}

static bool lives(void *ctx UNUSED, struct nbd_process p)
{
	return peer_lives(p);
}

static int note(void *ctx, struct nbd_process p, const char *export)
{
	return note_add(&((struct nbd_front *)ctx)->sockets, p, export);
}

static void unnote(void *ctx, struct nbd_process p, const char *export)
{
	note_remove(&((struct nbd_front *)ctx)->sockets, p, export);
}

static bool is_noted(void *ctx, struct nbd_process p, const char *export)
{
	return note_exists(&((struct nbd_front *)ctx)->sockets, p, export);
}

static bool is_this_host(void *ctx, const char *name)
{
	return strcmp(name, ((struct nbd_front *)ctx)->config->machine) == 0 || peer_is_host_name(name);
}

static void on_log(void *ctx UNUSED, const char *key, const char *text)
{
	log_warn(key, "%s", text);
}

static const struct nbd_ops ops = {
	.changed = on_changed,
	.closed = on_closed,
	.hung_up = hung_up,
	.socket_opens = socket_opens,
	.make_socket = make_socket,
	.lives = lives,
	.note = note,
	.unnote = unnote,
	.is_noted = is_noted,
	.is_this_host = is_this_host,
	.log = on_log,
};

/* --- start --- */

static bool enabled(const struct config *c)
{
	return c->nbd;
}

static bool has_remains(const struct front_env *env)
{
	return env->kept_fd[KEPT_NBD_OUT] >= 0 || ledger_inherited(env->server->ledger, ROW_NBD_CLIENT).n > 0;
}

static bool keeper_is_old(const struct nbd_front *f)
{
	return f->config->nbd && f->env->has_keeper && !(f->env->keeper_flags & KEEPER_HOLDS_NBD);
}

static int start(const struct front_env *env, void **self, char *why UNUSED, size_t why_size UNUSED)
{
	struct server *s = env->server;
	struct nbd_front *f = *self = mem_new(sizeof(*f));
	int *store = f->sockets.store;

	f->env = env;
	f->config = &s->config;
	f->nbd = nbd_new(&s->env, env->volume, &(struct nbd_config){s->config.id, s->ledger}, &ops, f);
	f->sockets = (struct sockets){
		.path = s->config.nbd_directory[0] ? s->config.nbd_directory : CONFIG_NBD_DIRECTORY,
		.dir = -1, .notes = -1, .lock = -1,
		.store = {env->kept_fd[KEPT_NBD_IN], env->kept_fd[KEPT_NBD_OUT]}};
	if (store[0] < 0 && env->keeper_flags & KEEPER_HOLDS_NBD)
		(void)socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, store);
	return 0;
}

static void keep(void *self, int fd[KEPT_KINDS])
{
	const struct nbd_front *f = self;

	fd[KEPT_NBD_IN] = f->sockets.store[0];
	fd[KEPT_NBD_OUT] = f->sockets.store[1];
}

static void listen_on_all(struct nbd_front *f)
{
	const char *group = f->config->nbd_group;
	struct socket_file *file;
	unsigned n;

	f->sockets.has_group = *group && peer_find_group(group, &f->sockets.group);
	if (*group && !f->sockets.has_group)
		snprintf(f->failure, sizeof(f->failure),
		         "its nbd_group %s does not exist, so only root connects", group);
	if (sockets_open(&f->sockets, f->failure, sizeof(f->failure)) < 0) {
		sockets_close(&f->sockets);
		return;
	}
	file = mem_new_array(NBD_SOCKETS_MAX, sizeof(*file));
	n = sockets_resume(&f->sockets, file);
	for (unsigned i = 0; i < n; i++) {
		if (file[i].fd >= 0)
			listener_add(f, &file[i]);
		else
			snprintf(f->failure, sizeof(f->failure), "%.100s/%s: %s", f->sockets.path, file[i].name,
			         err_text(file[i].fd));
	}
	mem_free(file);
	log_info("nbd.up", "serving NBD at %s/" NBD_COMMON_SOCKET, f->sockets.path);
}

static void serve(void *self, bool careful UNUSED)
{
	struct nbd_front *f = self;

	if (f->config->nbd)
		listen_on_all(f);
	keep_listeners(f);
	if (f->failure[0])
		log_error("nbd.failed", "%s; remove the cause, and reload this server", f->failure);
	if (keeper_is_old(f))
		log_warn("nbd.keeper",
		         "NBD needs a newer keeper, which systemctl restart starts: until then its "
		         "clients pause for a second or more whenever this server is replaced");
	nbd_inherit(f->nbd, !f->config->nbd);
}

/* --- serving --- */

static nsec_t tick_after(void *self, nsec_t now)
{
	struct nbd_front *f = self;
	const nsec_t due = nbd_tick(f->nbd, now);
	struct endpoint *e;

	if (f->accept_at && now >= f->accept_at) {
		f->accept_at = 0;
		DL_FOREACH(f->listeners, e)
			endpoint_watch(e, UV_READABLE, on_listener);
	}
	return f->accept_at ? MIN(due, f->accept_at) : due;
}

static bool expects_request(void *self, nsec_t now)
{
	return nbd_expects(((struct nbd_front *)self)->nbd, now);
}

static void fail_waiting(void *self)
{
	nbd_fail_waiting(((struct nbd_front *)self)->nbd);
}

/* --- reports --- */

/* An idle guest has none after a restart, and still needs this server. */
static uint64_t connections(void *self)
{
	const struct nbd_stats s = nbd_get_stats(((struct nbd_front *)self)->nbd);

	return MAX(s.connections, s.clients);
}

static void report(void *self, struct server_stats *out)
{
	const struct nbd_front *f = self;
	const struct nbd_stats s = nbd_get_stats(f->nbd);

	out->has.nbd = true;
	out->nbd = (struct stats_nbd){
		.connections = connections(self), .directory = f->sockets.path, .sockets = f->listening,
		.clients = s.clients, .writers = s.writers, .requests = s.requests, .in_flight = s.in_flight,
		.reconnects = s.reconnects, .refused = s.refused + f->strangers, .malformed = s.malformed,
	};
}

/* A successor has no names in its cache. False: no client has that file open. */
static bool name_image(const struct nbd_front *f, uint64_t ino, char path[REPORT_PATH_BYTES])
{
	const char *known = nbd_path_of(f->nbd, ino);
	const char *project = f->config->project_name;
	char *whole;

	if (!known || strncmp(path, "inode ", 6) != 0)
		return known;
	whole = mem_printf("%s%s/%s", *project ? "/" : "", project, known + strspn(known, "/"));
	report_path(path, whole, ino);
	mem_free(whole);
	return true;
}

static void report_server(void *self, struct server_report *r)
{
	const struct nbd_front *f = self;
	const struct nbd_stats s = nbd_get_stats(f->nbd);
	struct report_nbd *d = &r->details.nbd;

	r->figures.nbd_clients = s.clients;
	r->figures.nbd_connections = s.connections;
	r->figures.nbd_refused = s.refused + f->strangers + s.malformed;
	r->figures.nbd_reconnects = s.reconnects;
	text_escape(d->failure, sizeof(d->failure), f->failure);
	d->old_keeper = keeper_is_old(f);
	for (unsigned i = 0; i < r->stalls; i++)
		r->stall[i].nbd = name_image(f, r->stall[i].ino, r->stall[i].path);
	if (s.lost_writers == 0)
		return;
	d->lost.times = s.lost_writers;
	d->lost.ms_ago = (clock_boottime() - s.lost_at) / NSEC_MSEC;
	report_path(d->lost.path, s.lost_path, 0);
}

static void report_machine(void *self, struct host_report *r)
{
	const struct nbd_front *f = self;

	r->nbd_clients = nbd_get_stats(f->nbd).clients;
	for (unsigned i = 0; i < r->images; i++)
		r->image[i].nbd = name_image(f, r->image[i].ino, r->image[i].path);
}

/* --- shutdown. The files of the sockets stay, so that the next server listens on them again --- */

static void stop(void *self, front_done *done, void *ctx)
{
	struct nbd_front *f = self;

	while (f->listeners)
		listener_drop(f, f->listeners);
	keep_listeners(f);
	nbd_stop(f->nbd);
	f->stopped = done;
	f->stopped_ctx = ctx;
	if (f->endpoints == 0)
		done(ctx);
}

static void free_server(void *self)
{
	struct nbd_front *f = self;

	nbd_free(f->nbd);
	sockets_close(&f->sockets);
	mem_free(f);
}

const struct front_end nbd_front_end = {
	.name = "nbd",
	.enabled = enabled,
	.start = start,
	.free = free_server,
	.has_remains = has_remains,
	.tick_after = tick_after,
	.expects_request = expects_request,
	.fail_waiting = fail_waiting,
	.report = report,
	.connections = connections,
	.report_server = report_server,
	.report_machine = report_machine,
	.stop = stop,
	.keep = keep,
	.serve = serve,
};
