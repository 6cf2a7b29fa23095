/* Infers where a file lies, and which version of each block counts, from what the disks have of it. A restore
 * and a rescue both use this, because the catalog that knew the file's place is lost (trap A19). Pure.
 *
 * The caller fills in a struct file_evidence, and then calls infer_newest() and infer_layout(). The contract:
 *
 * - A recovery closes every server of a file's sites, also one that has no place for a block. So a close hides
 *   a later version only on a server that has the block's place by the map that this server knows.
 * - Of the layouts that the file may have had, the one is taken in which a recovery finds the newest version of
 *   the most blocks. It need not be the one that the lost catalog had.
 * - If a newest version may be on no server that counts, a layout is preferred in which a recovery waits for an
 *   absent server. Otherwise the result says nothing of those, and the caller has to judge that.
 * - The lists come from disks and peers. Their blocks have to ascend, which the caller validates. No other
 *   content of them, and no recorded site, makes a CHECK() fail. */
#pragma once

#include "common/topology/quorums.h"
#include "common/wire/inventory.h"

/* What one disk has of the file. */
struct disk_listing {
	server_id_t server;
	uint16_t site;
	const struct map
		*map; /* the one that `file` names; NULL: it is unknown, so its close proves no place */
	struct inventory_file file;
	struct inventory_block *block; /* ascending, with the exceptions of its close */
	size_t blocks;
};

/* All pointers stay the caller's. */
struct file_evidence {
	file_id_t ino;
	const struct disk_listing *listing; /* of several disks of one server, the first complete one counts */
	unsigned listings;
	struct map *const *map; /* all that are known, in ascending order; at least one */
	unsigned maps;
	/* False if the server's disk was not read. Otherwise it has all later files than *complete_from. */
	bool (*is_present)(const void *ctx, server_id_t id, file_id_t *complete_from);
	const void *ctx;

	bool known; /* a placement that the file once had is recorded: */
	const struct map *recorded_map; /* NULL: that map is unknown */
	uint16_t site[SLOTS];
	uint32_t moved[SLOTS];
	bool unchanged; /* the file was clean then, and no disk has seen a later epoch */
};

struct inferred_layout {
	const struct map *map; /* NULL: there is none */
	uint16_t site[SLOTS];
	uint32_t moved[SLOTS];
	slot_sets_t usual;
};

/* What a recovery would find of a block. */
struct block_view {
	struct inventory_block winner; /* VERSION_NONE: a hole */
	server_id_t server[SLOTS];
	/* Slots whose servers: */
	unsigned absent;
	unsigned counting; /* ... have the file completely, */
	unsigned unaware; /* ... among them those that have no record of it, */
	unsigned excepted; /* ... those that were closed without the block, or by another map, */
	unsigned holding; /* ... and those that have the winner */
};

/* What a recovery would find of a layout's servers. */
struct standing {
	bool absent, blank, unaware; /* some of them are */
	bool decides; /* those that count are enough for a recovery */
	unsigned blank_slots, absent_slots; /* in whose site is a blank server; no other than absent ones */
};

/* --- the file --- */

/* Of each listed block the highest rank that counts on any disk, in ascending order. It is to be freed. */
struct inventory_block *infer_newest(const struct file_evidence *e, size_t *blocks);
/* Sets the best layout, or none if no map has a place for the file. True: in that layout, a close that may not
 * be meant for a block hides its last write. */
bool infer_layout(const struct file_evidence *e, const struct inventory_block *newest, size_t blocks,
                  struct inferred_layout *out);
/* The layout with these sites, or none if the map has too few servers there. */
struct inferred_layout infer_layout_at(const struct file_evidence *e, const struct map *m,
                                       const uint16_t site[SLOTS]);
struct standing infer_standing(const struct file_evidence *e, const struct inferred_layout *l);

/* --- one server --- */

/* True if a disk has all of the file that belongs there since the move with that number. `record` is NULL if it
 * has none of the file. */
bool infer_is_complete(file_id_t ino, const struct inventory_file *record, file_id_t complete_from,
                       uint32_t moved);
bool infer_counts(const struct file_evidence *e, const struct inferred_layout *l, server_id_t id);
const struct disk_listing *infer_listing_of(const struct file_evidence *e, server_id_t id); /* NULL: none */

/* --- one block; `newest` is its entry from infer_newest() --- */

const struct inventory_block *infer_find(const struct inventory_block *list, size_t blocks, uint64_t no);
void infer_view(const struct file_evidence *e, const struct inferred_layout *l, uint64_t no,
                struct block_view *out);
/* True if the newest version wins, or the one with which a recovery has replaced it. */
bool infer_is_right(const struct block_view *v, const struct inventory_block *newest);
/* True if a recovery has replaced the newest version by the winner, and no doubt is left of that. */
bool infer_is_discarded(const struct file_evidence *e, const struct block_view *v,
                        const struct inventory_block *newest);
/* How many servers have that version. Several disks of one server count once. */
unsigned infer_servers_with(const struct file_evidence *e, const struct inventory_block *b);
