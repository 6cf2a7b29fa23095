/* Reads the headers of disk images. Anybody may have written them, also a guest into its raw disk. Nothing here
 * opens a file, and the names in the results are only text. */
#pragma once

#include "cli/snapshots/qcow2.h"

enum header_format { FORMAT_OTHER, FORMAT_QCOW, FORMAT_QCOW2, FORMAT_QED, FORMAT_VMDK };

struct header_name {
	bool is_there;
	char text[QCOW2_BACKING_MAX + 1]; /* "": the header does not tell it */
};

struct header {
	enum header_format format;
	bool damaged; /* it begins as that format, and the rest says nothing */
	struct header_name backing, data_file;
	/* Of qcow2: */
	unsigned bits, refcount_order;
	uint64_t size, refcount_table, refcount_clusters;
	bool corrupt; /* QEMU has marked it so */
	bool backing_is_qcow2, backing_is_raw;
	bool labelled; /* it is an export */
	bool knows_parent; /* not an export of 0.3.0 */
	struct qcow2_label label;
	struct qcow2_parent parent;
};

void header_parse(struct span start, struct header *out); /* of a file's first bytes */
MUST_CHECK int header_read(int fd, struct header *out);
/* True if a sound qcow2 header's file ends before its last cluster. QEMU would read zeros there. */
bool header_is_cut_off(int fd, const struct header *h);
