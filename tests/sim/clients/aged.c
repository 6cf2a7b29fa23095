#include "tests/sim/clients/aged.h"

#include <stdio.h>
#include <sys/stat.h>

#include "access-server/volume/rights.h"
#include "access-server/volume/volume.h"
#include "common/base/mem.h"
#include "common/wire/ioctls.h"
#include "hint-server/catalog/catalog.h"
#include "tests/sim/scenarios/stage.h"
#include "tests/support/chance.h"

#define MIB (1u << 20)
#define MIB_PAGES (MIB / PAGE_BYTES)
#define DEPTH 8
#define CALL_MAX (60 * NSEC_SEC)

struct call {
	struct vol_req req; /* first */
	bool busy;
};

struct aged {
	struct node *n;
	uint64_t ino, handle;
	uint32_t pages;
	unsigned hours;
	uint32_t *written; /* for each page: a bit for each hour in which it was */
	char name[24];
	struct call call[DEPTH];
};

static struct world *world_of(const struct aged *a)
{
	return &a->n->c->w;
}

static void on_done(struct vol_req *req)
{
	((struct call *)req)->busy = false;
}

static void begin(struct aged *a, struct call *call, struct vol_req req)
{
	if (world_of(a)->failed)
		return;
	*call = (struct call){req, true};
	call->req.done = on_done;
	vol_submit(a->n->volume, &call->req);
	node_after(a->n);
}

static const struct vol_req *finish(struct aged *a, const struct call *call)
{
	struct world *w = world_of(a);

	for (const nsec_t until = w->now + CALL_MAX; call->busy && !w->failed && w->now < until;)
		world_run(w, w->now + NSEC_MSEC / 10);
	if (!w->failed && (call->busy || call->req.rc < 0))
		world_fail(w, "aged: call %d %s", call->req.op, call->busy ? "hangs" : "fails");
	return &call->req;
}

static const struct vol_req *run(struct aged *a, struct vol_req req)
{
	begin(a, a->call, req);
	return finish(a, a->call);
}

/* Hour 0 is the image's. */
static struct span name_of(struct aged *a, unsigned hour)
{
	const int len = snprintf(a->name, sizeof(a->name), "aged-%u", hour);

	return (struct span){(const uint8_t *)a->name, (uint32_t)len};
}

/* As the page is at the end of that hour. */
static void fill_page(const struct aged *a, uint32_t page, unsigned hour, uint8_t *out)
{
	const uint32_t word[2] = {page + 1, a->written[page] & (uint32_t)((1ull << hour) - 1)};

	for (unsigned at = 0; at < PAGE_BYTES; at += sizeof(word))
		memcpy(out + at, word, sizeof(word));
}

static void write_pages(struct aged *a, uint32_t first, uint32_t pages)
{
	struct iobuf *data = iobuf_new_shared_reserve(pages * PAGE_BYTES);

	for (uint32_t i = 0; i < pages; i++)
		fill_page(a, first + i, a->hours, data->data + (size_t)i * PAGE_BYTES);
	run(a, (struct vol_req){.op = VOL_WRITE,
	                        .ino = a->ino,
	                        .handle = a->handle,
	                        .off = first * PAGE_BYTES,
	                        .len = pages * PAGE_BYTES,
	                        .data = {data, 0, pages * PAGE_BYTES}});
	iobuf_put(data);
}

static void sync_image(struct aged *a)
{
	run(a, (struct vol_req){.op = VOL_FSYNC, .ino = a->ino, .handle = a->handle});
}

struct aged *aged_new(struct node *n, uint32_t bytes)
{
	struct aged *a = mem_new(sizeof(*a));
	const struct vol_req *made;

	a->n = n;
	a->pages = bytes / PAGE_BYTES;
	a->written = mem_new_array(a->pages, sizeof(*a->written));
	made = run(a, (struct vol_req){.op = VOL_CREATE,
	                               .ino = FILE_ROOT,
	                               .name = name_of(a, 0),
	                               .mode = S_IFREG | 0644,
	                               .flags = VOL_F_EXCL});
	a->ino = made->attr.ino;
	a->handle = made->out_handle;
	for (uint32_t page = 0; page < a->pages; page += MIB_PAGES)
		write_pages(a, page, MIB_PAGES);
	sync_image(a);
	return a;
}

uint32_t aged_hour(struct aged *a, unsigned permille)
{
	static const struct who root = {0};
	uint8_t file[64];
	const uint8_t *end = snapshot_file_put(file, &(struct snapshot_file){a->ino, name_of(a, ++a->hours)});
	uint32_t pages = 0;

	CHECK(a->hours <= AGED_HOURS_MAX);
	run(a, (struct vol_req){.op = VOL_SNAPSHOT,
	                        .ino = FILE_ROOT,
	                        .who = &root,
	                        .mode = 0644,
	                        .value = {file, (uint32_t)(end - file)}});
	for (uint32_t page = 0; page < a->pages; page++) {
		if (!random_chance(&world_of(a)->stream[STREAM_CLIENT], permille))
			continue;
		a->written[page] |= 1u << (a->hours - 1);
		write_pages(a, page, 1);
		pages++;
	}
	sync_image(a);
	return pages;
}

void aged_reopen(struct aged *a)
{
	a->handle = run(a, (struct vol_req){.op = VOL_OPEN, .ino = a->ino})->out_handle;
}

void aged_touch(struct aged *a)
{
	write_pages(a, 0, 1);
	sync_image(a);
}

static void compare_mib(struct aged *a, struct call *call, unsigned hour)
{
	const struct vol_req *got = finish(a, call);
	uint8_t right[PAGE_BYTES];

	for (uint32_t i = 0; i < MIB_PAGES && !world_of(a)->failed; i++) {
		fill_page(a, (uint32_t)(got->off / PAGE_BYTES) + i, hour, right);
		if (got->out_len != MIB ||
		    memcmp(slice_data(got->out) + i * PAGE_BYTES, right, PAGE_BYTES) != 0)
			world_fail(world_of(a), "P1: aged: other bytes at %" PRIu64, got->off);
	}
	if (!world_of(a)->failed)
		iobuf_put(got->out.buf);
}

static void compare(struct aged *a, uint64_t ino, unsigned hour)
{
	const struct vol_req opening = {.op = VOL_OPEN, .ino = ino, .flags = VOL_F_READ_ONLY};
	struct vol_req req = {.op = VOL_READ, .ino = ino, .handle = run(a, opening)->out_handle, .len = MIB};

	for (uint32_t mib = 0; mib < a->pages / MIB_PAGES + DEPTH; mib++) {
		if (mib >= DEPTH)
			compare_mib(a, &a->call[mib % DEPTH], hour);
		req.off = (uint64_t)mib * MIB;
		if (mib < a->pages / MIB_PAGES)
			begin(a, &a->call[mib % DEPTH], req);
	}
	run(a, (struct vol_req){.op = VOL_CLOSE, .ino = ino, .handle = req.handle});
}

void aged_export(struct aged *a, unsigned hour)
{
	const struct vol_req lookup = {.op = VOL_LOOKUP, .ino = FILE_ROOT, .name = name_of(a, hour)};

	compare(a, run(a, lookup)->attr.ino, hour - 1);
}

bool aged_lags(const struct aged *a)
{
	struct catalog *catalog = stage_catalog(a->n->c);
	struct catalog_inode i;

	return !catalog || !catalog_inode(catalog, a->ino, &i) || i.fields.state & INODE_STALE;
}

bool aged_held(const struct aged *a)
{
	struct catalog *catalog = stage_catalog(a->n->c);
	struct catalog_inode i;

	return !catalog || !catalog_inode(catalog, a->ino, &i) || i.holder == session_id(a->n->session);
}

void aged_end(struct aged *a)
{
	compare(a, a->ino, a->hours);
	run(a, (struct vol_req){.op = VOL_CLOSE, .ino = a->ino, .handle = a->handle});
	for (unsigned hour = 0; hour <= a->hours; hour++)
		run(a, (struct vol_req){.op = VOL_UNLINK, .ino = FILE_ROOT, .name = name_of(a, hour)});
	if (world_of(a)->failed) /* the volume may still have its requests */
		return;
	mem_free(a->written);
	mem_free(a);
}
