/* One writer for an image. A guest has the image from the moment when it has passed QEMU's tests. No write of
 * it may succeed after one that another guest has begun since then: its view of the image is older. */
#pragma once

#include "common/base/base.h"

struct writer_write {
	uint64_t guest;     /* a number for each time that a process has passed the tests; not 0 */
	nsec_t since;       /* when it did */
	nsec_t begun, done;
};

struct check_writers {
	struct writer_write newest[2]; /* that which began last, and the same of any other guest */
};

/* Notes a write that has succeeded just now. Returns the guest whose write forbids that; 0: none. */
uint64_t check_writers_note(struct check_writers *c, struct writer_write w);
