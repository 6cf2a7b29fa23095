/* Writes a qcow2 image of version 3 whose content is known beforehand, as QEMU's specification of the format
 * describes it. The header comes last, so a file that lacks anything is no image.
 *
 * An internal snapshot shares all L2 tables and data. So QEMU writes nothing in place, and each change shows in
 * the L1 table. */
#pragma once

#include "cli/snapshots/snapshots.h"

#define QCOW2_SECTOR_BYTES 512u   /* QEMU knows no other sizes of a disk than multiples of it */
#define QCOW2_BACKING_MAX 1023u
#define QCOW2_HEADER_BYTES 104u
#define QCOW2_EXTENSION_BACKING_FORMAT 0xe2792acau
#define QCOW2_EXTENSION_LABEL 0xdc5a9e01u
#define QCOW2_EXTENSION_PARENT 0xdc5a9e02u
#define QCOW2_LABEL_BYTES 24u
#define QCOW2_PARENT_BYTES 32u

/* Which snapshot an image shows. It is an extension of the header, which other programs pass over. */
struct qcow2_label {
	uint64_t ino, taken_ms, size;
};

/* What its backing file has to be; all zero: it has none. Another extension, which exports of 0.3.0 lack. */
struct qcow2_parent {
	struct qcow2_label label;
	bool written; /* that file had been written to, and the user has vouched for it */
};

/* The order in the file: header, L1 table, the internal snapshot's L1 table and its entry, L2 tables, refcount
 * table, refcount blocks, data. */
struct qcow2 {
	struct qcow2_label label;
	struct qcow2_parent parent;
	const char *backing;         /* NULL: none */
	const struct ranges *ranges; /* whole clusters; the last may end at the size */
	/* From qcow2_plan(), in clusters: */
	unsigned bits;
	uint64_t copy_at, entry_at, l2_at, table_at, blocks_at, data_at, end;
};

uint64_t qcow2_cluster_bytes(uint64_t size);
void qcow2_plan(struct qcow2 *q);
/* The caller writes the data of the ranges from data_at on, without gaps. This adds the rest, and syncs. */
MUST_CHECK int qcow2_finish(const struct qcow2 *q, int fd);
bool qcow2_is_unchanged(int fd, const struct qcow2_label *label); /* since qcow2_finish(); reads no data */
