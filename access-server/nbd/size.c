/* The size that a client is told, which cannot change while it has the export open.
 *
 * A qcow2 file has to grow, so its writer is told the largest size. But QEMU repairs a dirty image when it
 * opens it, with time and memory for each cluster of that size (trap N11). Such an image gets what it has, room
 * to write its whole disk once more, and DIRTY_SPARE. */
#include "access-server/nbd/state.h"

#define QCOW2_MAGIC 0x514649fbu
#define QCOW2_HEAD_BYTES 80 /* up to the end of the incompatible features, which version 2 lacks */
#define QCOW2_DIRTY 1u
#define DIRTY_SPARE ((uint64_t)1 << 40)
#define CLUSTER_MAX ((uint64_t)2 << 20)

static bool grows(struct nbd_export e)
{
	return e.qcow2 && !e.read_only;
}

bool size_needs_header(struct nbd_export e, uint64_t file_size)
{
	return grows(e) && file_size >= QCOW2_HEAD_BYTES;
}

struct vol_req size_header_req(uint64_t ino)
{
	return (struct vol_req){.op = VOL_READ, .ino = ino, .len = QCOW2_HEAD_BYTES};
}

uint64_t size_without_header(struct nbd_export e, uint64_t file_size)
{
	return grows(e) ? FILE_BYTES_MAX : file_size;
}

/* If the header cannot be read, the client finds that out itself. */
uint64_t size_by_header(const struct vol_req *read, uint64_t file_size)
{
	struct cursor c = {slice_data(read->out), read->rc == 0 ? (uint32_t)read->out_len : 0, false};
	uint64_t disk;

	if (c.left < QCOW2_HEAD_BYTES || nbd_take(&c, 4) != QCOW2_MAGIC || nbd_take(&c, 4) < 3)
		return FILE_BYTES_MAX;
	c = (struct cursor){slice_data(read->out) + 24, 8, false};
	disk = MIN(nbd_take(&c, 8), FILE_BYTES_MAX);
	if (!(slice_data(read->out)[QCOW2_HEAD_BYTES - 1] & QCOW2_DIRTY))
		return FILE_BYTES_MAX;
	return MIN(ALIGN_UP(file_size + disk, CLUSTER_MAX) + DIRTY_SPARE, FILE_BYTES_MAX);
}
