/* Writes that wait for room.
 *
 * On btrfs and ZFS even an overwrite needs new blocks, so no reservation protects it from whoever fills the
 * file system. To its owner a write that waits is a slow one: any part of it may be on the disk, and no sync
 * covers it.
 *
 * That holds for a durable write too, whichever of its two steps failed, since all its bytes are written
 * again. It does not hold for a sync: the kernel may have dropped what that should have covered (trap A13). */
#include "common/disk/disk.h"

#define AGAIN_AFTER (500 * NSEC_MSEC)

static bool has_to_wait(const struct disk_req *req)
{
	return (req->result == -ENOSPC || req->result == -EDQUOT) && req->op == DISK_WRITE;
}

void disk_complete(struct disk *d, struct disk_req *req)
{
	d->starved -= req->refused;
	req->refused = has_to_wait(req);
	if (!req->refused) {
		d->pending[req->era]--;
		req->done(req);
		return;
	}
	d->starved++;
	d->waiting_n++;
	req->next_waiting = d->waiting;
	d->waiting = req;
}

void disk_forget_pending(struct disk *d)
{
	d->pending[0] = d->pending[1] = 0;
	d->starved = d->waiting_n = 0;
	d->waiting = NULL;
	d->again_at = 0;
}

nsec_t disk_tick(struct disk *d, nsec_t now)
{
	struct disk_req *req;

	if (!d->waiting)
		return NSEC_NEVER;
	if (!d->again_at)
		d->again_at = now + AGAIN_AFTER;
	if (now < d->again_at)
		return d->again_at;
	d->again_at = 0;
	while ((req = d->waiting) != NULL) {
		d->waiting = req->next_waiting;
		d->waiting_n--;
		d->ops->submit(d, req);
	}
	return NSEC_NEVER;
}
