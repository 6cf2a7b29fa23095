/* Sessions: how a server comes, is recognised, and goes. */
#include "common/topology/capacity.h"
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

/* --- the end --- */

static void lose_slots(struct catalog *c, session_id_t s)
{
	struct key k = key2('r', s, 0);
	struct kv_span v;

	while (db_seek(c, &k, 9, &v))
		db_del(c, &k);
}

static void note_ended(struct catalog *c, struct server_record *s, session_id_t ended)
{
	memmove(s->ended + 1, s->ended, (CATALOG_ENDED_MAX - 1) * sizeof(s->ended[0]));
	s->ended[0] = (struct ended_session){ended, c->index};
}

void session_end(struct catalog *c, const struct session_record *s)
{
	struct key k = key1('s', s->id);
	struct server_record server;
	uint64_t ino = 0;

	ending_add(c, s->id);
	while (db_next2(c, 'k', s->id, ino, &ino))
		locks_drop_session(c, ino, s->id);
	lose_slots(c, s->id);
	ids_drop(c, s->id);
	db_del(c, &k);
	c->meta.sessions--;
	meta_changed(c);
	if (server_load(c, s->server, &server)) {
		server.session = 0;
		if (!catalog_project_lives(c, s->project)) /* it cannot come back */
			server.flags |= CATALOG_SERVER_FORGOTTEN;
		note_ended(c, &server, s->id);
		server_store(c, &server);
	}
	if (c->watch && c->watch->session_ended)
		c->watch->session_ended(c->watch_ctx, s->id, s->server);
}

enum status op_session_end(struct catalog *c, const struct msg *op, struct catalog_reply *reply)
{
	struct session_record s;

	(void)reply;
	if (!session_load(c, op->op_session_end.ended, &s))
		return STATUS_NO_SESSION;
	session_end(c, &s);
	return STATUS_OK;
}

enum status catalog_can_forget(struct catalog *c, server_id_t server)
{
	struct server_record s;

	if (!server_load(c, server, &s) || (s.kind != SERVER_ACCESS && s.kind != SERVER_CORE))
		return STATUS_NOT_FOUND;
	if (s.flags & CATALOG_SERVER_FORGOTTEN)
		return STATUS_EXISTS;
	if (s.kind == SERVER_CORE && !(s.flags & CATALOG_SERVER_DRAINED))
		return STATUS_NOT_EMPTY;
	return s.session ? STATUS_BUSY : STATUS_OK;
}

/* The server is not missed any more. Its record is kept, but not shown: otherwise a late request of its last
 * process could pass for that of a new server with the same id. */
enum status op_forget(struct catalog *c, const struct msg *op, struct catalog_reply *reply)
{
	enum status status = catalog_can_forget(c, op->op_forget.server);
	struct server_record s;

	(void)reply;
	if (status != STATUS_OK || !server_load(c, op->op_forget.server, &s))
		return status;
	s.flags = (uint8_t)(s.flags & ~SERVER_BY_LEADER) | CATALOG_SERVER_FORGOTTEN;
	server_store(c, &s);
	return STATUS_OK;
}

/* --- the beginning --- */

/* A counter that jumps too far would leave no numbers above it. */
#define STARTS_AHEAD_MAX ((uint64_t)1 << 32)

static bool copy_text(char *out, size_t size, struct span text)
{
	if (text.len >= size || (text.len > 0 && memchr(text.p, 0, text.len)))
		return false;
	memset(out, 0, size);
	if (text.len > 0)
		memcpy(out, text.p, text.len);
	return true;
}

/* By the configured name, or else by the address, since a site is an L3 network. 0: neither is known. */
static uint16_t find_site(const struct map *m, struct span name, const char *addr)
{
	char host[ADDR_TEXT_MAX], *end;

	for (unsigned i = 0; i < m->sites && name.len > 0; i++)
		if (strlen(m->site[i].name) == name.len &&
		    memcmp(m->site[i].name, name.p, name.len) == 0)
			return m->site[i].id;
	if (name.len > 0)
		return 0;
	memcpy(host, addr[0] == '[' ? addr + 1 : addr, strlen(addr) + (addr[0] != '['));
	end = strchr(host, addr[0] == '[' ? ']' : ':');
	if (end)
		*end = 0;
	return map_site_of(m->site, m->sites, host);
}

static bool among(const uint64_t *past, unsigned n, uint64_t id)
{
	for (unsigned i = 0; i < n; i++)
		if (id != 0 && past[i] == id)
			return true;
	return false;
}

bool catalog_knows_disk(struct catalog *c, server_id_t id, uint64_t disk)
{
	struct server_record s;

	if (!server_load(c, id, &s))
		return false;
	/* At level 25 a disk that is condemned again and again drops out of the past ones
	 * (op_disk_position.c). */
	return s.disk == disk || among(s.past_disk, SERVER_PAST_DISKS, disk) ||
	       (s.disk == 0 && s.flags & CATALOG_SERVER_REFUSED) ||
	       s.flags & CATALOG_SERVER_ABSENT; /* it may have got another one since the restore's source */
}

session_id_t catalog_last_session(struct catalog *c, server_id_t id)
{
	struct server_record s;

	return server_load(c, id, &s) ? MAX(s.session, s.ended[0].id) : 0;
}

static void push(uint64_t *past, unsigned n, uint64_t id)
{
	memmove(past + 1, past, (n - 1) * sizeof(past[0]));
	past[0] = id;
}

static void remember_past(const struct catalog *c, struct server_record *s, const struct msg_op_session *op)
{
	/* An uncounted start may be the late word of a process that ran before the recorded one. */
	const bool follows = op->kind == SERVER_CORE && !op->uncounted && catalog_level(c) >= LEVEL_PAST_BOOTS;

	if (op->boot != s->boot) {
		push(s->past, SERVER_PAST_BOOTS, s->boot);
		push(s->past_lacked, SERVER_PAST_BOOTS, follows ? op->journal + 1 : 0);
	}
	if (op->disk != s->disk) {
		push(s->past_disk, SERVER_PAST_DISKS, s->disk);
		memset(s->past_lacked, 0, sizeof(s->past_lacked));
	}
}

/* A8: every start raises the counter, and the journal only grows, so a lower value means that the disk forgot
 * something. So does a disk that was replaced and comes back, however far it had been. A disk that is new, or
 * still at its first start, knows that it has nothing. */
static bool shows_less(const struct server_record *s, const struct msg_op_session *op)
{
	if (op->disk != s->disk)
		return among(s->past_disk, SERVER_PAST_DISKS, op->disk);
	if (op->start <= 1)
		return false;
	if (op->start < s->start || op->journal < s->journal)
		return true;
	return op->start == s->start && op->boot != s->boot;
}

bool catalog_disk_went_back(struct catalog *c, const struct msg_op_session *op)
{
	struct server_record s;

	return op->kind == SERVER_CORE && server_load(c, op->server, &s) && op->disk == s.disk &&
	       op->boot != s.boot && shows_less(&s, op);
}

/* A server with a session never has this mark. The request may be a late one of a dead process, so the
 * registered process may be alive: without its session it registers again, which removes the mark. */
static void mark_refused(struct catalog *c, struct server_record *s)
{
	struct session_record session;

	s->flags |= CATALOG_SERVER_REFUSED;
	server_store(c, s);
	if (catalog_level(c) >= LEVEL_REFUSAL_ENDS && session_load(c, s->session, &session))
		session_end(c, &session);
}

/* True if the process that sent the request is dead. Of two processes with the same disk, the one that opened
 * it later is alive. But a disk may have been reset to when it was new: that is believed if the server has no
 * session. Starts that were not counted share a number: one that was taken up before, and shows less now, was
 * followed by a process that has written. */
static bool is_dead(const struct server_record *s, const struct msg_op_session *op)
{
	if (op->kind != SERVER_CORE || op->disk != s->disk || op->boot == s->boot)
		return among(s->past, SERVER_PAST_BOOTS, op->boot);
	if (op->opened > s->opened)
		return op->uncounted && among(s->past, SERVER_PAST_BOOTS, op->boot) && shows_less(s, op);
	return among(s->past, SERVER_PAST_BOOTS, op->boot) || (op->start <= 1 && s->session != 0);
}

/* True if no process ever served from this disk: it remembers no registration, although it has lost nothing.
 * So the answer was lost, and the process that asked is dead. The disk then lacks nothing that was written
 * since. */
static bool never_served(const struct server_record *s, const struct msg_op_session *op)
{
	return op->disk == s->disk && s->start <= 1 && op->opened > s->opened && op->journal >= s->journal;
}

/* Replicas were placed by its site, so a new address does not change that while the disk may have some. */
static bool keeps_site(const struct catalog *c, const struct server_record *s, const struct msg_op_session *op)
{
	return catalog_level(c) >= LEVEL_NAMED_SITES && op->kind == SERVER_CORE && s->site != 0 &&
	       op->disk == s->disk &&
	       (!(s->flags & CATALOG_SERVER_DRAINED) || s->flags & CATALOG_SERVER_GIVEN_UP);
}

/* A start that the disk had no room to count is judged like any other, but not remembered: the next process may
 * come with the same number. Heartbeats tell when the disk has it. */
static void keep_counters(struct server_record *s, const struct msg_op_session *op, bool same_life)
{
	const bool uncounted = op->uncounted && op->kind == SERVER_CORE && op->start > 1 && op->opened > 1;

	if (uncounted && same_life)
		return;
	s->opened = op->opened - uncounted;
	s->start = op->start - uncounted;
}

/* A process registers again when its store has become large, or its file system has grown. An earlier
 * registration may still arrive later. */
static bool has_grown_since(const struct catalog *c, const struct server_record *s,
                            const struct msg_op_session *op)
{
	if (catalog_level(c) >= LEVEL_GROWTH)
		return op->total < s->total;
	return catalog_level(c) >= LEVEL_LARGE_STORES && op->total < CAPACITY_MAX && s->total >= CAPACITY_MAX;
}

/* Whether the server may have a session, from what is remembered; *s takes what it shows.
 *
 * A server without a disk has no counter of its own: it is told the one remembered here and comes
 * again with a higher one. So a request of a dead process that arrives late never passes for a newer
 * process than the one that lives. */
static enum status recognise(struct catalog *c, const struct msg_op_session *op,
                             struct server_record *s, const char *addr)
{
	bool known = s->id != 0, core = op->kind == SERVER_CORE;
	bool same_life = known && op->boot == s->boot;

	if (known && s->kind != op->kind)
		return STATUS_INVALID;
	if (!core && op->start > s->start + STARTS_AHEAD_MAX)
		return STATUS_INVALID;
	if (known && (is_dead(s, op) || (!core && !same_life && op->start <= s->start)))
		return STATUS_NO_SESSION;
	if (!core && op->disk != 0 && among(s->past_disk, SERVER_PAST_DISKS, op->disk))
		return STATUS_DISK;
	/* A process forgets nothing while it runs: such a registration only arrived late. */
	if (known && core && !same_life && shows_less(s, op)) {
		/* If the disk was replaced and the new one serves, this may be a late message of the old
		 * one. */
		if (op->disk == s->disk || s->session == 0)
			mark_refused(c, s);
		return STATUS_DISK;
	}
	s->flags &= (uint8_t)~(CATALOG_SERVER_REFUSED | CATALOG_SERVER_FORGOTTEN | CATALOG_SERVER_ABSENT);
	if (core && (!known || op->disk != s->disk ||
	             (op->start <= 1 && op->boot != s->boot && !never_served(s, op)))) {
		s->complete_from = meta_last_file(&c->meta);
		s->flags |= known ? CATALOG_SERVER_BLANK : 0;
		if (known)
			refill_add(c, op->server);
	}
	if (known)
		remember_past(c, s, op);
	s->id = op->server;
	s->kind = op->kind;
	if (!same_life) /* a new disk never had what its predecessor acknowledged */
		s->began = known && op->disk == s->disk ? op->journal : UINT64_MAX;
	if (!keeps_site(c, s, op))
		s->site = find_site(c->map, op->site, addr);
	s->boot = op->boot;
	s->disk = op->disk;
	keep_counters(s, op, same_life);
	s->journal = same_life ? MAX(s->journal, op->journal) : op->journal;
	if (!same_life || !has_grown_since(c, s, op))
		s->total = op->total;
	memcpy(s->addr, addr, sizeof(s->addr));
	return STATUS_OK;
}

static session_id_t begin_session(struct catalog *c, const struct server_record *s, project_t project)
{
	struct session_record fresh = {
		.id = meta_new_session(c),
		.server = s->id,
		.kind = s->kind,
		.boot = s->boot,
		.index = c->index,
		.project = project,
	};

	session_store(c, &fresh);
	c->meta.sessions++;
	return fresh.id;
}

static bool valid(const struct msg_op_session *op, char addr[ADDR_TEXT_MAX])
{
	if (op->server == 0 || op->server == SERVER_LEADER)
		return false;
	if (op->kind < SERVER_CORE || op->kind > SERVER_ADMIN)
		return false;
	return copy_text(addr, ADDR_TEXT_MAX, op->addr) && (op->kind != SERVER_CORE || addr[0]);
}

enum status op_session(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_session *op = &m->op_session;
	struct msg_r_session *r = &reply->m.r_session;
	char addr[ADDR_TEXT_MAX];
	struct server_record s;
	struct session_record old;
	enum status status;
	bool live, repeated;

	if (!valid(op, addr))
		return STATUS_INVALID;
	if (op->kind == SERVER_CORE && find_site(c->map, op->site, addr) == 0)
		return STATUS_NOT_FOUND;
	if (!project_admits(c, op))
		return STATUS_NOT_PERMITTED;
	if (op->disk != 0 && catalog_identity(c, op->server, op->disk) == CATALOG_IDENTITY_REFUSED)
		return STATUS_DISK;
	server_load(c, op->server, &s);
	live = session_load(c, s.session, &old);
	/* The same boot means a request that was sent twice. Another one means that the old process is gone. */
	repeated = live && old.boot == op->boot && old.project == op->project;
	status = recognise(c, op, &s, addr);
	if (status == STATUS_OK && op->kind == SERVER_CORE) {
		r->named = machine_store(c, s.id, op->machine) || op->receipt_key;
		receipt_key_store(c, s.id, op->receipt_key);
		status = map_register(c, &s);
	}
	if (status == STATUS_NO_SESSION)
		r->start = s.start;
	if (status != STATUS_OK)
		return status;
	if (live && !repeated) {
		session_end(c, &old);
		note_ended(c, &s, old.id);
	}
	if (!repeated)
		s.session = begin_session(c, &s, op->project);
	server_store(c, &s);
	r->given = s.session;
	r->session_ms = c->meta.session_ms;
	r->margin_ms = c->meta.margin_ms;
	r->map = c->meta.map;
	r->files_complete_from = s.complete_from;
	return STATUS_OK;
}

enum status op_machine(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct map_server *at = map_find_server(c->map, c->session.server);
	const bool balances = c->meta.balance == c->meta.map;
	struct map *next;

	(void)reply;
	if (c->session.kind != SERVER_CORE)
		return STATUS_INVALID;
	receipt_key_store(c, c->session.server, m->op_machine.receipt_key);
	if (!machine_store(c, c->session.server, m->op_machine.machine))
		return m->op_machine.machine.len == 0 && m->op_machine.receipt_key ? STATUS_OK : STATUS_INVALID;
	if (!at)
		return STATUS_OK;
	next = map_copy(c->map, c->map->servers);
	machine_load(c, at->id, next->server[at - c->map->server].machine);
	map_change(c, next);
	if (balances) /* no share has changed, so spreading need not wait again */
		balance_at_once(c, c->meta.map);
	return STATUS_OK;
}
