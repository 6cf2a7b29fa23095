#include "tests/sim/clients/tenants.h"

#include <stdio.h>
#include <sys/stat.h>

#include "common/base/mem.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/scenarios/stage.h"

#define ANSWER_MAX (3 * NSEC_SEC)
#define ORDER_MAX (60 * NSEC_SEC)
#define WRITE_PAGES 16u
#define THINK (2 * NSEC_MSEC)
#define AFTER_ERROR (100 * NSEC_MSEC)
#define FIRST_ID ((uint64_t)0x7e << 56)

void tenants_init(struct cluster *c)
{
	c->tenants = mem_new(sizeof(*c->tenants));
	c->tenants->asked = FIRST_ID;
}

void tenants_begin(struct cluster *c, uint8_t block_shift)
{
	tenants_init(c);
	stage_start(c);
	c->shape.block_shift = block_shift;
}

static void drop_data(struct vol_req *req)
{
	iobuf_put(req->data.buf);
	req->data.buf = NULL;
}

void tenants_free(struct tenants *t)
{
	if (!t)
		return;
	for (unsigned i = 0; i < NODES_MAX; i++)
		drop_data(&t->writer[i].req);
	mem_free(t);
}

/* --- the operator --- */

void tenants_sent(struct cluster *c, const struct msg *m)
{
	struct tenants *t = c->tenants;

	if (m->id == t->asked && t->status < 0)
		t->status = m->r_status.status; /* every answer begins with it */
}

int tenants_ask(struct cluster *c, server_id_t from, struct msg m)
{
	const nsec_t until = c->w.now + ANSWER_MAX;
	struct node *leader = stage_leader(c);
	struct tenants *t = c->tenants;

	t->status = -1;
	if (!leader || leader->paused_until > c->w.now)
		return -1;
	m.src = m.via = from;
	m.dst = SERVER_LEADER;
	m.id = ++t->asked;
	node_recv(leader, &m);
	node_after(leader);
	while (t->status < 0 && c->w.now < until && !c->w.failed)
		stage_wait(c, NSEC_MSEC);
	return t->status;
}

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

int tenants_verb(struct cluster *c, const char *verb, const char *json, nsec_t time)
{
	char *text = mem_printf("%s", json);
	const nsec_t until = c->w.now + time;
	struct msg m = {.type = MSG_TYPE_admin};
	int status = -1;

	for (char *p = text; (p = strchr(p, '\''));)
		*p = '"';
	m.admin = (struct msg_admin){.verb = span_of(verb), .json = span_of(text)};
	world_trace(&c->w, "the operator orders %s", text);
	for (unsigned n = 0; c->w.now < until && !c->w.failed; n++) {
		status = tenants_ask(c, cluster_access_id(1 + n % c->shape.sites), m);
		if (status >= 0 && status != STATUS_NOT_LEADER)
			break;
		stage_wait(c, AFTER_ERROR);
	}
	mem_free(text);
	return status;
}

static int order(struct cluster *c, enum project_word what, const char *name, const char *settings, nsec_t time)
{
	char *text = mem_printf("{'what': %d, 'name': '%s', 'nonce': %" PRIu64 "%s%s}", what, name,
	                        c->tenants->asked - FIRST_ID + 1, settings[0] ? ", " : "", settings);
	const int status = tenants_verb(c, "project", text, time);

	mem_free(text);
	return status;
}

int tenants_order(struct cluster *c, enum project_word what, const char *name, const char *settings)
{
	return order(c, what, name, settings, ORDER_MAX);
}

int tenants_try(struct cluster *c, enum project_word what, const char *name, const char *settings)
{
	return order(c, what, name, settings, 1);
}

project_t tenants_create(struct cluster *c, const char *name, const char *settings)
{
	struct catalog_project p = {0};

	stage_expect(c, tenants_order(c, PROJECT_CREATE, name, settings) == STATUS_OK && stage_leader(c) &&
	                catalog_project_called(hint_catalog(stage_leader(c)->hint), span_of(name), &p),
	             "a project is made");
	return p.number;
}

struct node *tenants_join(struct cluster *c, unsigned member, project_t project, const char *name)
{
	struct node *n = cluster_member(c, member);

	n->project = project;
	snprintf(n->project_name, sizeof(n->project_name), "%s", name);
	n->later = false;
	node_start(n);
	return n;
}

void tenants_leave(struct node *n)
{
	if (n->alive)
		node_crash(n, true);
	n->later = true;
}

/* --- calls --- */

uint64_t tenants_word(uint64_t ino, uint64_t page)
{
	return (ino + (page << 20)) * 0x9e3779b97f4a7c15ULL | 1;
}

static void submit(struct node *n, struct vol_req *req)
{
	struct iobuf *data = req->op == VOL_WRITE ? iobuf_new_shared_reserve((uint32_t)req->len) : NULL;

	for (uint64_t at = 0; data && at < req->len; at += 8)
		put_u64le(data->data + at, tenants_word(req->ino, (req->off + at) / PAGE_BYTES));
	req->data = (struct slice){data, 0, data ? (uint32_t)req->len : 0};
	req->front = &n->front;
	vol_submit(n->volume, req);
}

static void on_call(struct vol_req *req)
{
	drop_data(req);
	container_of(req, struct tenants, call)->calling = false;
}

const struct vol_req *tenants_call(struct node *n, struct vol_req req)
{
	static const struct vol_req none = {.rc = -ETIMEDOUT};
	struct cluster *c = n->c;
	struct tenants *t = c->tenants;
	const nsec_t until = c->w.now + STAGE_OP_MAX;

	if (c->w.failed)
		return &none;
	t->call = req;
	t->call.done = on_call;
	t->calling = true;
	submit(n, &t->call);
	node_after(n);
	while (t->calling && c->w.now < until && !c->w.failed)
		stage_wait(c, NSEC_MSEC);
	if (t->calling)
		world_fail(&c->w, "liveness: call %d on %" PRIu64 " at %u hangs", req.op, req.ino, n->id);
	return t->calling ? &none : &t->call;
}

/* --- the writers --- */

static uint32_t draw(const struct tenant_writer *w, uint32_t below)
{
	return (uint32_t)random_below(&w->n->c->w.stream[STREAM_CLIENT], below);
}

static struct vol_req named(struct tenant_writer *w, enum vol_op op, unsigned file)
{
	snprintf(w->name, sizeof(w->name), "t%u", file);
	return (struct vol_req){.op = op, .ino = project_root(w->n->project), .name = span_of(w->name),
	                        .mode = S_IFREG | 0644, .flags = op == VOL_CREATE ? VOL_F_EXCL : 0};
}

/* False: there is nothing to do. */
static bool choose(struct tenant_writer *w, struct vol_req *out)
{
	struct tenants *t = w->n->c->tenants;
	const struct tenant_file *f = &t->file[w->file];
	const bool ends = !w->file_pages || w->pages >= w->goal || (w->refused && w->churns);
	const unsigned old = draw(w, MAX(t->files, 1u));

	*out = (struct vol_req){.ino = f->ino, .handle = w->handle};
	if (w->handle && !w->failed && f->synced < w->pages && (ends || w->refused || draw(w, 4) == 0)) {
		out->op = VOL_FSYNC;
	} else if (w->handle && (ends || w->failed)) {
		out->op = VOL_CLOSE;
	} else if (w->handle) {
		out->op = VOL_WRITE;
		out->off = (uint64_t)w->pages * PAGE_BYTES;
		out->len = (uint64_t)MIN(WRITE_PAGES, w->goal - w->pages) * PAGE_BYTES;
	} else if (!w->file_pages || t->files == TENANT_FILES_MAX) {
		return false;
	} else if (w->churns && !t->file[old].removed && file_project(t->file[old].ino) == w->n->project) {
		t->file[old].removed = true;
		*out = named(w, VOL_UNLINK, old);
	} else {
		w->file = t->files++;
		*out = named(w, VOL_CREATE, w->file);
	}
	return true;
}

static void on_done(struct vol_req *req);

static void next_call(struct node *n, struct node_event *ev UNUSED)
{
	struct tenant_writer *w = &n->c->tenants->writer[n->index];

	w->busy = choose(w, &w->req);
	w->req.done = on_done;
	if (w->busy)
		submit(n, &w->req);
}

static void go_on(struct tenant_writer *w, nsec_t pause)
{
	struct node_event *ev = mem_new(sizeof(*ev));

	w->busy = true;
	ev->run = next_call;
	node_event_at(w->n, w->n->c->w.now + pause, ev);
}

static void on_done(struct vol_req *req)
{
	struct tenant_writer *w = (struct tenant_writer *)req;
	struct cluster *c = w->n->c;
	struct tenant_file *f = &c->tenants->file[w->file];

	world_trace(&c->w, "%u: %s of %" PRIu64 " at %" PRIu64 ": %d", w->n->id, vol_op_name(req->op), req->ino,
	            req->off, req->rc);
	if (req->rc == -ENOSPC && req->op != VOL_WRITE && req->op != VOL_CREATE)
		world_fail(&c->w, "P8: %s on %u fails with ENOSPC, which is for writes", vol_op_name(req->op),
		           w->n->id);
	if (req->rc < 0 && req->rc != -ENOSPC && c->calm)
		world_fail(&c->w, "liveness: %s on %u fails with %d", vol_op_name(req->op), w->n->id, req->rc);
	drop_data(req);
	w->failed = req->rc < 0 && req->rc != -ENOSPC;
	if (req->op == VOL_WRITE) {
		w->refused = req->rc == -ENOSPC;
		w->pages += req->rc == 0 ? (uint32_t)(req->out_len / PAGE_BYTES) : 0;
	} else if (req->op == VOL_CLOSE) {
		w->handle = 0;
	} else if (req->op == VOL_FSYNC && req->rc == 0) {
		f->synced = w->pages;
	} else if (req->op == VOL_CREATE && req->rc == 0) {
		f->ino = req->attr.ino;
		w->handle = req->out_handle;
		w->goal = w->churns ? 1 + draw(w, MAX(w->file_pages, 1u)) : w->file_pages;
		w->pages = 0;
		w->refused = false;
	}
	go_on(w, req->rc < 0 ? AFTER_ERROR : w->churns ? 10 * THINK : THINK);
}

void tenants_started(struct node *n)
{
	struct tenant_writer *w = &n->c->tenants->writer[n->index];

	drop_data(&w->req);
	*w = (struct tenant_writer){.n = n, .file_pages = w->file_pages, .churns = w->churns};
	go_on(w, THINK);
}

void tenants_write(struct node *n, uint32_t file_pages, bool churns)
{
	struct tenant_writer *w = &n->c->tenants->writer[n->index];

	w->file_pages = file_pages;
	w->churns = churns;
	if (!w->busy && n->alive)
		go_on(w, THINK);
}

static bool all_rest(struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->tenants->writer[i].busy && c->node[i].alive)
			return false;
	return true;
}

void tenants_rest(struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++)
		c->tenants->writer[i].file_pages = 0;
	if (!cluster_wait(c, ORDER_MAX, all_rest))
		world_fail(&c->w, "liveness: the writers of a project do not end");
}
