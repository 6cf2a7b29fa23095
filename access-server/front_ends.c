/* The table of front ends, in the order in which they start. They are freed in the reverse order. */
#include "access-server/front_ends.h"

extern const struct front_end fuse_front_end, nfs_front_end, nbd_front_end;

const struct front_end *const front_ends[] = {
	&fuse_front_end,
	&nfs_front_end,
	&nbd_front_end,
	NULL,
};
static_assert(ARRAY_LEN(front_ends) - 1 <= FRONTS_MAX, "raise FRONTS_MAX");
