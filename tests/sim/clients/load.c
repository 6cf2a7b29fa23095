#include "tests/sim/clients/load.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "access-server/volume/volume.h"
#include "common/base/mem.h"

#define SOURCE_PAGES 512u
#define READ_BYTES (1u << 20)
#define THINK (50 * 1000) /* the kernel, between an answer and the next call */
#define FILLER_VALUES 16u
#define CALL_MAX (30 * NSEC_SEC)

struct call {
	struct vol_req req; /* first */
	struct load *l;
	bool busy;
	nsec_t began, ended;
};

struct load {
	struct node *n;
	struct load_kind kind;
	char name[24];
	uint64_t dir, ino, handle;
	struct iobuf *source; /* writes take their bytes from somewhere in here */
	uint16_t *model;      /* for each page of the file: its page of `source` + 1; 0: a hole */
	uint64_t next_off, size;
	unsigned unsynced, running;
	bool stopping;
	nsec_t commit_began, lap_began, longest_call;
	uint64_t lap_bytes;
	nsec_t *commit;
	unsigned commits;
	unsigned fillers;     /* directories that fill the catalog */
	struct call other;    /* for what the scenario itself asks */
	struct call writer[];
};

struct resume {
	struct node_event ev; /* first */
	struct call *call;
};

static struct world *world_of(const struct load *l)
{
	return &l->n->c->w;
}

/* --- single calls --- */

static void on_other(struct vol_req *req)
{
	struct call *call = (struct call *)req;

	call->busy = false;
	call->ended = world_of(call->l)->now;
}

/* Returns the answered request. Every error is a violation. */
static const struct vol_req *run(struct load *l, struct node *n, struct vol_req req)
{
	struct world *w = world_of(l);
	nsec_t until = w->now + CALL_MAX;

	if (w->failed)
		return &l->other.req;
	l->other = (struct call){.req = req, .l = l, .busy = true};
	l->other.req.done = on_other;
	vol_submit(n->volume, &l->other.req);
	node_after(n);
	while (l->other.busy && !w->failed && w->now < until)
		world_run(w, w->now + NSEC_MSEC);
	if (l->other.busy || l->other.req.rc < 0)
		world_fail(w, "load: call %d on %s: %s", req.op, l->name, l->other.busy ? "hangs" : "fails");
	return &l->other.req;
}

static struct span name_of(const struct load *l)
{
	return (struct span){(const uint8_t *)l->name, (uint32_t)strlen(l->name)};
}

static uint64_t open_at(struct load *l, struct node *n, unsigned flags)
{
	return run(l, n, (struct vol_req){.op = VOL_OPEN, .ino = l->ino, .flags = flags})->out_handle;
}

static void close_at(struct load *l, struct node *n, uint64_t handle)
{
	run(l, n, (struct vol_req){.op = VOL_CLOSE, .ino = l->ino, .handle = handle});
}

/* --- the writers --- */

static struct vol_req write_of(struct load *l, uint64_t handle, uint64_t off, uint32_t bytes)
{
	uint64_t page = random_below(&world_of(l)->stream[STREAM_CLIENT], SOURCE_PAGES - bytes / PAGE_BYTES);

	return (struct vol_req){.op = VOL_WRITE, .ino = l->ino, .handle = handle, .off = off, .len = bytes,
	                        .data = {l->source, (uint32_t)page * PAGE_BYTES, bytes}};
}

static void note_write(struct load *l, const struct vol_req *req)
{
	for (uint32_t i = 0; i < req->len / PAGE_BYTES; i++)
		l->model[req->off / PAGE_BYTES + i] = (uint16_t)(req->data.off / PAGE_BYTES + i + 1);
	l->size = MAX(l->size, req->off + req->len);
}

/* Each writer has places of its own, so that the order of their writes does not matter. */
static uint64_t next_place(struct load *l, const struct call *call)
{
	const struct load_kind *k = &l->kind;
	uint64_t off = l->next_off, rows = k->file_bytes / k->bytes / k->depth;

	if (k->random)
		return (random_below(&world_of(l)->stream[STREAM_CLIENT], rows) * k->depth +
		        (uint64_t)(call - l->writer)) * k->bytes;
	l->next_off = (off + k->bytes) % k->file_bytes;
	return off;
}

static void on_done(struct vol_req *req);

static void next_call(struct node *n, struct node_event *ev)
{
	struct call *call = ((struct resume *)ev)->call;
	struct load *l = call->l;

	if (l->stopping) {
		l->running--;
		return;
	}
	if (l->kind.sync_every && l->unsynced == l->kind.sync_every) {
		call->req = (struct vol_req){.op = VOL_FSYNC, .ino = l->ino, .handle = l->handle,
		                             .flags = VOL_F_DSYNC};
		l->unsynced = 0;
	} else {
		if (l->unsynced++ == 0)
			l->commit_began = n->c->w.now;
		call->req = write_of(l, l->handle, next_place(l, call), l->kind.bytes);
	}
	call->began = n->c->w.now;
	call->req.done = on_done;
	vol_submit(n->volume, &call->req);
}

static void go_on(struct call *call)
{
	struct resume *r = mem_new(sizeof(*r));

	r->call = call;
	r->ev.run = next_call;
	node_event_at(call->l->n, world_of(call->l)->now + THINK, &r->ev);
}

static void on_done(struct vol_req *req)
{
	struct call *call = (struct call *)req;
	struct load *l = call->l;

	if (req->rc < 0) {
		world_fail(world_of(l), "load: call %d on %s gives %d", req->op, l->name, req->rc);
		return;
	}
	l->longest_call = MAX(l->longest_call, world_of(l)->now - call->began);
	if (req->op == VOL_WRITE) {
		note_write(l, req);
		l->lap_bytes += req->len;
	} else {
		l->commit = mem_resize(l->commit, l->commits + 1, sizeof(*l->commit));
		l->commit[l->commits++] = world_of(l)->now - l->commit_began;
	}
	go_on(call);
}

struct load *load_start(struct node *n, const struct load_kind *kind)
{
	return load_start_in(n, FILE_ROOT, kind);
}

struct load *load_start_in(struct node *n, uint64_t dir, const struct load_kind *kind)
{
	struct load *l = mem_new(sizeof(*l) + kind->depth * sizeof(l->writer[0]));
	struct random *r = &n->c->w.stream[STREAM_CLIENT];
	const struct vol_req *made;

	l->n = n;
	l->kind = *kind;
	l->dir = dir;
	snprintf(l->name, sizeof(l->name), "load-%" PRIx64, random_u64(r));
	l->model = mem_new_array(kind->file_bytes / PAGE_BYTES, sizeof(*l->model));
	l->source = iobuf_new_shared_reserve(SOURCE_PAGES * PAGE_BYTES);
	for (uint32_t i = 0; i < SOURCE_PAGES * PAGE_BYTES; i += 8)
		memcpy(l->source->data + i, &(uint64_t){random_u64(r)}, 8);
	for (uint32_t i = 0; n->c->shape.loads_shrink && i < SOURCE_PAGES * PAGE_BYTES; i += 256)
		memset(l->source->data + i, 0, 141);
	made = run(l, n, (struct vol_req){.op = VOL_CREATE, .ino = dir, .name = name_of(l),
	                                  .mode = S_IFREG | 0644, .flags = VOL_F_EXCL});
	l->ino = made->attr.ino;
	l->handle = made->out_handle;
	run(l, n, (struct vol_req){.op = VOL_FSYNC, .ino = l->ino, .handle = l->handle});
	l->lap_began = n->c->w.now;
	for (; l->running < kind->depth && !n->c->w.failed; l->running++) {
		l->writer[l->running].l = l;
		go_on(&l->writer[l->running]);
	}
	return l;
}

/* --- for the scenario --- */

static int compare_times(const void *a, const void *b)
{
	return (*(const nsec_t *)a > *(const nsec_t *)b) - (*(const nsec_t *)a < *(const nsec_t *)b);
}

struct load_lap load_lap(struct load *l)
{
	nsec_t now = world_of(l)->now;
	struct load_lap lap = {.rate = l->lap_bytes * NSEC_SEC / (uint64_t)MAX(now - l->lap_began, 1),
	                       .commits = l->commits, .longest_call = l->longest_call};

	for (unsigned i = 0; i < l->kind.depth && !l->stopping; i++)
		lap.longest_call = MAX(lap.longest_call, l->writer[i].began ? now - l->writer[i].began : 0);
	if (l->commits > 0) {
		qsort(l->commit, l->commits, sizeof(*l->commit), compare_times);
		lap.median = l->commit[l->commits / 2];
		lap.p99 = l->commit[l->commits * 99 / 100];
		lap.longest = l->commit[l->commits - 1];
	}
	l->lap_began = now;
	l->lap_bytes = l->commits = 0;
	l->longest_call = 0;
	return lap;
}

uint64_t load_ino(const struct load *l)
{
	return l->ino;
}

uint64_t load_size(const struct load *l)
{
	return l->size;
}

nsec_t load_sync(struct load *l)
{
	nsec_t began = world_of(l)->now;

	run(l, l->n, (struct vol_req){.op = VOL_FSYNC, .ino = l->ino, .handle = l->handle});
	return l->other.ended - began;
}

/* It writes behind everything that the load does. */
nsec_t load_take_over(struct load *l, struct node *other)
{
	nsec_t began = world_of(l)->now, took;
	uint64_t handle = open_at(l, other, 0);
	struct vol_req write = write_of(l, handle, l->kind.file_bytes, PAGE_BYTES);

	write.flags = VOL_F_DSYNC;
	run(l, other, write);
	took = l->other.ended - began;
	close_at(l, other, handle);
	return took;
}

nsec_t load_commit(struct load *l, uint64_t off)
{
	const nsec_t began = world_of(l)->now;
	struct vol_req write = write_of(l, l->handle, off, PAGE_BYTES);

	write.flags = VOL_F_DSYNC;
	note_write(l, &write);
	run(l, l->n, write);
	return l->other.ended - began;
}

nsec_t load_stop(struct load *l)
{
	struct world *w = world_of(l);
	nsec_t began = w->now;

	l->stopping = true;
	while (l->running > 0 && !w->failed && w->now < began + CALL_MAX)
		world_run(w, w->now + NSEC_MSEC);
	if (l->running > 0)
		world_fail(w, "load: the writes to %s do not end", l->name);
	load_sync(l);
	return w->now - began;
}

static bool page_is_right(const struct load *l, uint64_t page, const uint8_t *got)
{
	static const uint8_t zeros[PAGE_BYTES];

	return memcmp(got, l->model[page] ? l->source->data + (l->model[page] - 1u) * PAGE_BYTES : zeros,
	              PAGE_BYTES) == 0;
}

static void compare(struct load *l, struct node *reader)
{
	uint64_t handle = open_at(l, reader, VOL_F_READ_ONLY);
	struct world *w = world_of(l);

	for (uint64_t off = 0; off < l->size && !w->failed; off += READ_BYTES) {
		uint64_t len = MIN(l->size - off, READ_BYTES);
		const struct vol_req *got = run(l, reader, (struct vol_req){.op = VOL_READ, .ino = l->ino,
		                                .handle = handle, .off = off, .len = len});

		if (got->out_len != len)
			world_fail(w, "P3: %s is too short", l->name);
		for (uint64_t at = 0; at < len && !w->failed; at += PAGE_BYTES)
			if (!page_is_right(l, (off + at) / PAGE_BYTES, slice_data(got->out) + at))
				world_fail(w, "P1: %s has other bytes at %" PRIu64, l->name, off + at);
		iobuf_put(got->out.buf);
		l->other.req.out.buf = NULL;
	}
	close_at(l, reader, handle);
}

/* After a violation the volume may still have its requests, so they stay. */
static struct span filler_name(char name[32], unsigned n)
{
	return (struct span){(const uint8_t *)name, (uint32_t)snprintf(name, 32, "user.filler%u", n)};
}

/* Each MiB is a directory with extended attributes. */
void load_fill_catalog(struct load *l, unsigned mib)
{
	char name[32];

	while (mib-- > 0) {
		struct vol_req req = {.op = VOL_CREATE, .ino = FILE_ROOT, .mode = S_IFDIR | 0755,
		                      .name = filler_name(name, l->fillers++)};

		req = (struct vol_req){.op = VOL_SETXATTR, .ino = run(l, l->n, req)->attr.ino,
		                       .value = {l->source->data, (1u << 20) / FILLER_VALUES}};
		for (unsigned i = 0; i < FILLER_VALUES; i++) {
			req.name = filler_name(name, i);
			run(l, l->n, req);
		}
	}
}

static void remove_fillers(struct load *l)
{
	struct vol_req req = {.op = VOL_RMDIR, .ino = FILE_ROOT};
	char name[32];

	while (l->fillers > 0) {
		req.name = filler_name(name, --l->fillers);
		run(l, l->n, req);
	}
}

void load_end(struct load *l, struct node *reader)
{
	if (!l)
		return;
	load_stop(l);
	close_at(l, l->n, l->handle);
	compare(l, reader);
	remove_fillers(l);
	run(l, l->n, (struct vol_req){.op = VOL_UNLINK, .ino = l->dir, .name = name_of(l)});
	if (world_of(l)->failed)
		return;
	iobuf_put(l->source);
	mem_free(l->model);
	mem_free(l->commit);
	mem_free(l);
}
