#include "tests/sim/world/machine.h"

#include <stdio.h>
#include <utlist.h>

#include "access-server/nbd/nbd.h"
#include "common/base/mem.h"
#include "tests/sim/world/cluster.h"

struct machine {
	struct nbd *nbd;
	struct socket *sockets;
	uint64_t pids;
	bool lives[PROCESSES_MAX], noted[PROCESSES_MAX]; /* a process has one export */
};

void stream_add(struct stream *s, const void *bytes, size_t len)
{
	if (s->at == s->end)
		s->at = s->end = 0;
	s->p = mem_resize(s->p, s->end + len + 1, 1);
	memcpy(s->p + s->end, bytes, len);
	s->end += len;
}

uint64_t machine_spawn(struct node *n)
{
	CHECK(++n->machine->pids < PROCESSES_MAX);
	n->machine->lives[n->machine->pids] = true;
	return n->machine->pids;
}

void machine_reap(struct node *n, uint64_t pid)
{
	n->machine->lives[pid] = false;
}

struct socket *machine_connect(struct node *n, uint64_t pid, const char *only)
{
	struct socket *s = mem_new(sizeof(*s));

	s->pid = pid;
	s->only = only;
	DL_APPEND(n->machine->sockets, s);
	return s;
}

uint64_t machine_clients(const struct node *n)
{
	return nbd_get_stats(n->machine->nbd).clients;
}

static void socket_free(struct machine *m, struct socket *s)
{
	DL_DELETE(m->sockets, s);
	mem_free(s->in.p);
	mem_free(s->out.p);
	mem_free(s);
}

/* --- the NBD server's wishes. A process that was killed runs to the end of its event, without an effect --- */

static void stir(const struct socket *s)
{
	if (s->stir && !s->client_closed)
		s->stir(s->ctx);
}

static void changed(void *ctx, void *socket)
{
	const struct node *n = ctx;
	struct socket *s = socket;
	struct span span[3];
	unsigned spans;

	while (!n->keeper.left && (spans = nbd_conn_output(s->conn, span, ARRAY_LEN(span))) > 0) {
		size_t bytes = 0;

		if (s->client_closed) {
			nbd_conn_mute(s->conn);
			return;
		}
		for (unsigned i = 0; i < spans; i++) {
			stream_add(&s->out, span[i].p, span[i].len);
			bytes += span[i].len;
		}
		stir(s);
		nbd_conn_sent(s->conn, bytes);
	}
}

static void closed(void *ctx UNUSED, void *socket)
{
	struct socket *s = socket;

	s->conn = NULL;
	s->server_closed = true;
	stir(s);
}

static bool hung_up(void *ctx UNUSED, void *socket)
{
	return ((struct socket *)socket)->client_closed;
}

static bool socket_opens(void *ctx UNUSED, void *socket, const char *export)
{
	return strcmp(((struct socket *)socket)->only, export) == 0;
}

static int make_socket(void *ctx UNUSED, const char *export UNUSED, char path[NBD_SOCKET_PATH_BYTES] UNUSED)
{
	return -ENOTSUP;
}

static bool lives(void *ctx, struct nbd_process p)
{
	return ((struct node *)ctx)->machine->lives[p.pid];
}

static void set_note(struct node *n, struct nbd_process p, bool there)
{
	if (!n->keeper.left)
		n->machine->noted[p.pid] = there;
}

static int note(void *ctx, struct nbd_process p, const char *export UNUSED)
{
	set_note(ctx, p, true);
	return 0;
}

static void unnote(void *ctx, struct nbd_process p, const char *export UNUSED)
{
	set_note(ctx, p, false);
}

static bool is_noted(void *ctx, struct nbd_process p, const char *export UNUSED)
{
	return ((struct node *)ctx)->machine->noted[p.pid];
}

static bool is_this_host(void *ctx, const char *name)
{
	char own[16];

	snprintf(own, sizeof(own), "host%u", ((struct node *)ctx)->site);
	return strcmp(name, own) == 0;
}

static void on_log(void *ctx, const char *key, const char *text)
{
	struct node *n = ctx;

	world_trace(&n->c->w, "%u log %s: %s", n->id, key, text);
}

static const struct nbd_ops ops = {changed, closed, hung_up,  socket_opens, make_socket, lives,
                                   note,    unnote, is_noted, is_this_host, on_log};

/* --- the server --- */

void machine_server_begins(struct node *n)
{
	if (!n->c->shape.nbd)
		return;
	if (!n->machine)
		n->machine = mem_new(sizeof(*n->machine));
	n->machine->nbd = nbd_new(&n->env, n->volume, &(struct nbd_config){n->id, n->keeper.ledger}, &ops, n);
}

void machine_server_inherits(struct node *n)
{
	if (n->machine)
		nbd_inherit(n->machine->nbd, false);
}

/* Connections that were not accepted stay in the queue of the listening socket. */
void machine_server_ends(struct node *n)
{
	struct socket *s;

	if (!n->machine)
		return;
	nbd_free(n->machine->nbd);
	n->machine->nbd = NULL;
	DL_FOREACH(n->machine->sockets, s)
		if (s->conn)
			closed(n, s);
}

static bool is_readable(struct socket *s, struct nbd_room room[2])
{
	return s->conn && !s->unread && (s->in.at < s->in.end || s->client_closed) &&
	       nbd_conn_room(s->conn, room);
}

/* A read ends anywhere. */
static void read_once(struct node *n, struct socket *s, const struct nbd_room room[2])
{
	size_t len = MIN(s->in.end - s->in.at, room[0].len + room[1].len), first;

	if (len > 1 && world_chance(&n->c->w, STREAM_CLIENT, 300))
		len = (size_t)world_between(&n->c->w, STREAM_CLIENT, 1, (nsec_t)len);
	first = MIN(len, room[0].len);
	if (first > 0)
		memcpy(room[0].p, s->in.p + s->in.at, first);
	if (len > first)
		memcpy(room[1].p, s->in.p + s->in.at + first, len - first);
	s->in.at += len;
	nbd_conn_received(s->conn, len);
}

void machine_before_tick(struct node *n)
{
	struct socket *s, *next;

	if (!n->machine)
		return;
	DL_FOREACH_SAFE(n->machine->sockets, s, next) {
		struct nbd_room room[2] = {0};

		if (!s->conn && !s->server_closed) {
			const struct nbd_peer peer = {.process = {s->pid, 1}, .confined = s->only != NULL};

			s->conn = nbd_accept(n->machine->nbd, &peer, s);
			CHECK(s->conn);
		}
		for (; is_readable(s, room); room[1].len = 0)
			read_once(n, s, room);
		if (s->client_closed && s->server_closed)
			socket_free(n->machine, s);
	}
}

nsec_t machine_tick(struct node *n, nsec_t now)
{
	struct nbd_room room[2];
	struct socket *s;
	nsec_t due;

	if (!n->machine)
		return NSEC_NEVER;
	due = nbd_tick(n->machine->nbd, now);
	DL_FOREACH(n->machine->sockets, s)
		if (is_readable(s, room))
			return now;
	return due;
}

void machine_free(struct node *n)
{
	while (n->machine && n->machine->sockets)
		socket_free(n->machine, n->machine->sockets);
	mem_free(n->machine);
}
