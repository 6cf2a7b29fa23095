#include "tests/sim/clients/importer.h"

#include <stdio.h>
#include <sys/stat.h>

#include "access-server/volume/volume.h"
#include "common/base/bytes.h"
#include "tests/sim/scenarios/stage.h"

#define BLOCK_BYTES (1u << FILE_BLOCK_SHIFT)
#define BLOCK_PAGES (BLOCK_BYTES / PAGE_BYTES)

struct imported {
	uint64_t dir, ino, handle;
	char name[24];
	unsigned blocks;
	uint64_t word[IMPORTER_BLOCKS * BLOCK_PAGES]; /* that each page is filled with */
};

/* The volume may still have the request when a failed run ends. */
static struct {
	struct node *n;
	struct imported file[IMPORTER_FILES_MAX];
	unsigned files;
	struct vol_req req;
	struct imported *of; /* the file of that request; NULL: none is under way */
	uint64_t word;       /* of the latest write */
} guest;

static void on_done(struct vol_req *req)
{
	struct imported *f = guest.of;

	guest.of = NULL;
	iobuf_put(req->data.buf);
	req->data.buf = NULL;
	if (req->rc < 0) {
		if (req->op != VOL_WRITE || req->rc != -ENOSPC)
			world_fail(&guest.n->c->w, "call %d on %s gives %d", req->op, f->name, req->rc);
		return;
	}
	if (req->op == VOL_CREATE)
		f->ino = req->attr.ino;
	if (req->op == VOL_CREATE || req->op == VOL_OPEN || req->op == VOL_CLOSE)
		f->handle = req->op == VOL_CLOSE ? 0 : req->out_handle;
	if (req->op != VOL_WRITE)
		return;
	for (uint64_t at = req->off; at < req->off + req->len; at += PAGE_BYTES)
		f->word[at / PAGE_BYTES] = guest.word;
	f->blocks = MAX(f->blocks, (unsigned)DIV_UP(req->off + req->len, (uint64_t)BLOCK_BYTES));
}

static void begin(struct node *n, struct imported *f, struct vol_req req)
{
	const bool by_name = req.op == VOL_CREATE || req.op == VOL_UNLINK;

	CHECK(!guest.of);
	guest.of = f;
	guest.req = req;
	guest.req.ino = by_name ? f->dir : f->ino;
	if (by_name)
		guest.req.name = (struct span){(const uint8_t *)f->name, (uint32_t)strlen(f->name)};
	guest.req.handle = f->handle;
	guest.req.front = &n->front;
	guest.req.done = on_done;
	vol_submit(n->volume, &guest.req);
	node_after(n);
}

/* False: the call is still under way. */
static bool finish(void)
{
	struct cluster *c = guest.n->c;

	for (const nsec_t until = c->w.now + STAGE_OP_MAX; guest.of && c->w.now < until;) {
		stage_wait(c, NSEC_MSEC);
		stage_stop_if_failed(c);
	}
	return !guest.of;
}

static void call(struct node *n, struct imported *f, struct vol_req req)
{
	begin(n, f, req);
	if (!finish())
		world_fail(&n->c->w, "liveness: call %d on %s hangs", req.op, f->name);
	stage_stop_if_failed(n->c);
}

/* Opens the file instead, if it is not open. */
static void begin_write(struct imported *f, uint64_t off, uint32_t bytes)
{
	struct vol_req req = {.op = VOL_WRITE, .off = off, .len = bytes, .flags = VOL_F_DSYNC};

	if (!f->handle) {
		begin(guest.n, f, (struct vol_req){.op = VOL_OPEN});
		return;
	}
	req.data = (struct slice){iobuf_new_shared_reserve(bytes), 0, bytes};
	guest.word++;
	for (uint32_t at = 0; at < bytes; at += 8)
		put_u64le(req.data.buf->data + at, guest.word);
	begin(guest.n, f, req);
}

void importer_start(struct node *n, const uint64_t dir[2], unsigned files)
{
	CHECK(files <= IMPORTER_FILES_MAX);
	memset(&guest, 0, sizeof(guest));
	guest.n = n;
	guest.files = files;
	for (unsigned i = 0; i < files; i++) {
		struct imported *f = &guest.file[i];

		f->dir = dir[i % 2];
		snprintf(f->name, sizeof(f->name), "import%u", i);
		call(n, f, (struct vol_req){.op = VOL_CREATE, .mode = S_IFREG | 0644, .flags = VOL_F_EXCL});
		call(n, f, (struct vol_req){.op = VOL_FSYNC});
	}
}

uint64_t importer_ino(unsigned file)
{
	return guest.file[file].ino;
}

void importer_fill(unsigned blocks)
{
	for (unsigned i = 0, refused = 0; blocks > 0 && refused < guest.files && !guest.of; i++) {
		struct imported *f = &guest.file[i % guest.files];

		CHECK(f->blocks < IMPORTER_BLOCKS);
		begin_write(f, (uint64_t)f->blocks * BLOCK_BYTES, BLOCK_BYTES);
		if (!finish() || guest.req.op != VOL_WRITE)
			continue;
		refused = guest.req.rc < 0 ? refused + 1 : 0;
		blocks -= guest.req.rc >= 0;
	}
}

void importer_overwrite(void)
{
	struct random *r = &guest.n->c->w.stream[STREAM_CLIENT];
	struct imported *f = &guest.file[0];

	if (!guest.of && f->blocks > 0)
		begin_write(f, random_below(r, f->blocks * BLOCK_PAGES) * PAGE_BYTES, PAGE_BYTES);
}

bool importer_is_idle(void)
{
	return !guest.of;
}

void importer_close(void)
{
	if (!finish())
		world_fail(&guest.n->c->w, "liveness: call %d on %s hangs", guest.req.op, guest.of->name);
	stage_stop_if_failed(guest.n->c);
	for (struct imported *f = guest.file; f < guest.file + guest.files; f++)
		if (f->handle)
			call(guest.n, f, (struct vol_req){.op = VOL_CLOSE});
}

void importer_crash(void)
{
	CHECK(!guest.of);
	stage_reboot(guest.n->c, guest.n->id, true);
	for (struct imported *f = guest.file; f < guest.file + guest.files; f++)
		f->handle = 0;
}

static void compare_block(struct node *reader, struct imported *f, uint64_t block)
{
	bool same;

	call(reader, f, (struct vol_req){.op = VOL_READ, .off = block * BLOCK_BYTES, .len = BLOCK_BYTES});
	same = guest.req.out_len == BLOCK_BYTES;
	for (uint32_t at = 0; same && at < BLOCK_BYTES; at += 8)
		same = get_u64le(slice_data(guest.req.out) + at) ==
		       f->word[block * BLOCK_PAGES + at / PAGE_BYTES];
	iobuf_put(guest.req.out.buf);
	if (!same)
		world_fail(&reader->c->w, "P1: %s has other bytes in block %" PRIu64, f->name, block);
	stage_stop_if_failed(reader->c);
}

void importer_end(struct node *reader)
{
	importer_close();
	for (struct imported *f = guest.file; f < guest.file + guest.files; f++) {
		call(reader, f, (struct vol_req){.op = VOL_OPEN, .flags = VOL_F_READ_ONLY});
		for (uint64_t block = 0; block < f->blocks; block++)
			compare_block(reader, f, block);
		call(reader, f, (struct vol_req){.op = VOL_CLOSE});
		call(reader, f, (struct vol_req){.op = VOL_UNLINK});
	}
}
