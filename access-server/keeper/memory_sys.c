#include "access-server/keeper/memory.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "access-server/fuse/device/saved.h"

#define HEAD_BYTES (KEPT_SELF_AT + KEPT_SELF_BYTES)
#define PART_LEAST ((uint64_t)4 << 30)

struct head {
	uint64_t format;     /* the first field in every release */
	uint64_t part_bytes; /* of the ledger, and of each size of buffers */
	char fixed[4080];    /* what the configuration says of the session and the mount */
};

/* Buffers of one size may take all of the budget, and the reserve beyond it. */
static uint64_t part_for(const struct config *c)
{
	uint64_t bytes = PART_LEAST;

	while (bytes < 2 * c->memory)
		bytes *= 2;
	return bytes;
}

static struct head head_for(const struct config *c)
{
	struct head h = {LEDGER_FORMAT, part_for(c), ""};

	snprintf(h.fixed, sizeof(h.fixed), "%" PRIu64 "\n%s\n%" PRIu32 "\n%s\n%s\n%s\n%s\n%d", c->cluster,
	         c->name, c->id, c->listen, c->directory, c->mount, c->mount_options, c->mount_as_glusterfs);
	if (c->project)
		snprintf(h.fixed + strlen(h.fixed), sizeof(h.fixed) - strlen(h.fixed), "\n%u", c->project);
	return h;
}

const char *kept_memory_refuses(int fd, const struct config *c)
{
	const struct head mine = head_for(c);
	struct head h;

	if (pread(fd, &h, sizeof(h), 0) != sizeof(h) || h.format != LEDGER_FORMAT)
		return "this program cannot read the running one's ledger";
	if (strncmp(h.fixed, mine.fixed, sizeof(h.fixed)) != 0)
		return "the cluster's id or name, or id, listen, directory, mount, mount_options, mount_type "
		       "or project of the server have changed";
	return h.part_bytes < mine.part_bytes ? "memory has grown too much" : NULL;
}

static uint64_t ledger_at(void)
{
	return HEAD_BYTES + ALIGN_UP(sizeof(struct saved_mount), HEAD_BYTES);
}

static uint64_t bytes_with(const struct head *h)
{
	return ledger_at() + (1 + IOBUF_SHARED_SIZES) * h->part_bytes;
}

static bool create(struct kept_memory *m, const struct head *h)
{
	m->fd = memfd_create("distcloud-ledger", MFD_CLOEXEC);
	return m->fd >= 0 && ftruncate(m->fd, (off_t)bytes_with(h)) == 0 && pwrite(m->fd, h, sizeof(*h), 0) > 0;
}

int kept_memory_open(struct kept_memory *m, const struct config *c, char *why, size_t why_size)
{
	struct head h = head_for(c);
	const bool there = m->fd < 0 ? create(m, &h) : pread(m->fd, &h, sizeof(h), 0) == sizeof(h);
	uint8_t *p =
		there ? mmap(NULL, bytes_with(&h), PROT_READ | PROT_WRITE, MAP_SHARED, m->fd, 0) : MAP_FAILED;

	if (p == MAP_FAILED) {
		const int rc = -errno;

		snprintf(why, why_size,
		         "cannot reserve %" PRIu64 " GiB of addresses for shared memory: %s; lift the "
		         "limits on address space and file size (ulimit -v, -f)",
		         bytes_with(&h) >> 30, err_text(rc));
		return rc;
	}
	/* A core dump would fill all of it, and has no need for the guests' data. */
	(void)madvise(p, bytes_with(&h), MADV_DONTDUMP);
	(void)madvise(p, bytes_with(&h), MADV_DONTFORK);
	m->mount = p + HEAD_BYTES;
	iobuf_share(p + ledger_at() + h.part_bytes, h.part_bytes);
	m->ledger = ledger_open(p + ledger_at(), h.part_bytes);
	return 0;
}
