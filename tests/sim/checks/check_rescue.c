#include "tests/sim/checks/check_rescue.h"

#include <sys/mman.h>
#include <unistd.h>

#include "cli/rescue/private.h"
#include "common/base/mem.h"
#include "tests/support/image_memory.h"

#define DISKS_MAX 8

struct rescued {
	struct rescue r;
	struct bare disk[DISKS_MAX];
	struct candidate candidate[DISKS_MAX];
	int fd;
	uint8_t bytes[FILE_BYTES], pages[FILE_BYTES], below[FILE_BYTES];
};

static struct cluster *running;

static void let_disk_work(struct bare *b UNUSED)
{
	stage_wait(running, 5 * NSEC_MSEC); /* it has no faults */
}

/* Bit i of `subset` is the i-th core server. */
static void take_disks(struct rescued *x, unsigned subset)
{
	x->r.disks = 0;
	for (const struct node *n = running->node; n < running->node + running->nodes; n++) {
		if (n->kind != SERVER_CORE)
			continue;
		if (subset & 1)
			x->disk[x->r.disks++] = (struct bare){.cluster = CLUSTER_ID, .server = n->id,
			                                      .store = n->store, .notes = n->notes,
			                                      .complete_from = n->complete_from,
			                                      .work = let_disk_work};
		subset >>= 1;
	}
}

/* False: the rescue says that the copy lacks something. */
static bool copy_file(struct rescued *x, uint64_t ino)
{
	struct rescue *r = &x->r;
	struct plan *p = mem_new(sizeof(*p));
	bool whole;

	CHECK(sources_load_catalog(r) && ftruncate(x->fd, 0) == 0);
	plan_make(r, p, ino);
	CHECK(content_copy(r, p, x->fd) == 0);
	whole = report_verdict(&p->outcome) < INCOMPLETE;
	plan_free(r, p);
	mem_free(p);
	while (r->maps)
		map_free(r->map[--r->maps]);
	mem_free(r->tenure);
	return whole;
}

static bool is_like(struct rescued *x, const struct image *like)
{
	return pread(x->fd, x->bytes, FILE_BYTES, 0) == (ssize_t)like->size &&
	       memcmp(x->bytes, like->bytes, like->size) == 0;
}

static void open_catalog(struct rescue *r, const struct restorer *copy)
{
	struct catalog_image_reading reading = {.cluster = CLUSTER_ID, .into = r->kv = kv_new_mem()};

	CHECK(catalog_image_decode(&reading, copy->image, copy->image_bytes) == 0);
	CHECK(catalog_open(&r->catalog, r->kv) == 0);
}

bool check_rescue(struct cluster *c, const struct restorer *copy, uint64_t ino, const struct image *like)
{
	const unsigned cores = c->shape.sites * c->shape.cores_per_site;
	struct rescued *x = mem_new(sizeof(*x));
	bool whole = false;

	running = c;
	x->r = (struct rescue){.disk = x->disk, .choice.candidate = x->candidate, .pages.data = x->pages,
	                       .below.data = x->below, .progress_at = NSEC_NEVER};
	x->fd = memfd_create("rescued", MFD_CLOEXEC);
	CHECK(x->fd >= 0 && cores <= DISKS_MAX);
	catalog_reply_init(&x->r.reply);
	if (copy)
		open_catalog(&x->r, copy);
	for (unsigned subset = 1; subset < 1u << cores && !c->w.failed; subset++) {
		take_disks(x, subset);
		if (!copy_file(x, ino))
			continue;
		whole = true;
		if (!is_like(x, like))
			world_fail(&c->w, "P13: a rescue from disks %#x has wrong data in file %" PRIu64
			           ", and does not call it incomplete", subset, ino);
	}
	if (copy)
		catalog_close(x->r.catalog);
	kv_close(x->r.kv);
	catalog_reply_fini(&x->r.reply);
	close(x->fd);
	mem_free(x->r.map);
	mem_free(x);
	return whole;
}
