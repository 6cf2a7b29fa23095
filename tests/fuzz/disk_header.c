/* What snapshot export reads of a guest's disk, and of the files in its target directory. */
#include "cli/snapshots/chain.h"

#include "tests/fuzz/fuzz.h"

#include <sys/mman.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const int fd = memfd_create("disk", MFD_CLOEXEC);
	struct header h;

	header_parse((struct span){data, (uint32_t)size}, &h);
	CHECK(memchr(h.backing.text, 0, sizeof(h.backing.text)));
	CHECK(memchr(h.data_file.text, 0, sizeof(h.data_file.text)));
	CHECK(!h.damaged || (!h.labelled && !h.backing.is_there));
	CHECK(fd >= 0 && write(fd, data, size) == (ssize_t)size && header_read(fd, &h) == 0);
	if (h.format == FORMAT_QCOW2 && !h.damaged)
		(void)header_is_cut_off(fd, &h);
	if (h.labelled)
		(void)qcow2_is_unchanged(fd, &h.label);
	(void)chain_builds_on(&h, "/monday");
	close(fd);
	return 0;
}
