/* Quorums: the sets of a file's replicas that may confirm a flush (docs/internals/design.md). Pure.
 *
 * A file has up to four *slots*, each in a site. A set of slots is a mask. A family of such sets has one bit
 * for each mask. The file's *list* of quorums is such a family.
 *
 * Two predicates serve two purposes (trap R1). A flush needs slots that *contain* a listed quorum. A recovery
 * needs slots that *meet* every listed quorum. */
#pragma once

#include "common/topology/map.h"
#include "common/wire/level.h"

typedef uint16_t slot_sets_t;

#define SLOTS_ALL ((1u << SLOTS) - 1)
#define SLOTS_STORED ((1u << SITES_WANTED) - 1) /* those whose sites are in the inode */
#define FOR_EACH_SLOT_SET(slots, family) \
	for (unsigned slots = 0; slots <= SLOTS_ALL; slots++) \
		if ((family) >> slots & 1)

static inline slot_sets_t slot_set(unsigned slots)
{
	return (slot_sets_t)(1u << slots);
}

/* All sets that are not empty and lie within `slots`. */
static inline slot_sets_t slot_subsets(unsigned slots)
{
	slot_sets_t family = 0;

	for (unsigned part = slots; part; part = (part - 1) & slots)
		family |= slot_set(part);
	return family;
}

static inline bool slots_contain(unsigned slots, slot_sets_t list)
{
	return (list & slot_subsets(slots & SLOTS_ALL)) != 0;
}

static inline bool slots_meet(unsigned slots, slot_sets_t list)
{
	return !slots_contain(~slots, list);
}

/* Site 0: the empty slots. */
static inline unsigned slots_in_site(const uint16_t sites[SLOTS], uint16_t site)
{
	unsigned slots = 0;

	for (unsigned k = 0; k < SLOTS; k++)
		slots |= (unsigned)(sites[k] == site) << k;
	return slots;
}

static inline bool slots_first_in_site(const uint16_t sites[SLOTS], unsigned k)
{
	return sites[k] != 0 && !(slots_in_site(sites, sites[k]) & ((1u << k) - 1));
}

static inline unsigned slots_used(const uint16_t sites[SLOTS])
{
	return SLOTS_ALL & ~slots_in_site(sites, 0);
}

static inline unsigned slots_count(unsigned slots)
{
	return (unsigned)__builtin_popcount(slots);
}

/* SLOTS: the server has no replica of the block. */
static inline unsigned slot_of_server(const server_id_t server[SLOTS], server_id_t id)
{
	unsigned k = 0;

	while (k < SLOTS && server[k] != id)
		k++;
	return k;
}

/* The number of the file's latest move. The fourth slot has no number of its own. */
static inline uint32_t slots_last_move(const uint32_t moved[SLOTS])
{
	return MAX(moved[0], MAX(moved[1], moved[2]));
}

/* The slots among which reads rotate from block to block. */
static inline unsigned slots_rotation(const uint16_t sites[SLOTS])
{
	return sites[SITES_WANTED] ? SLOTS : SITES_WANTED;
}

static inline bool slots_are_four(const uint16_t sites[SLOTS])
{
	return sites[SITES_WANTED] != 0;
}

/* True if these slots are in more than one site. */
static inline bool slots_span_sites(const uint16_t sites[SLOTS], unsigned slots)
{
	return slots && slots & ~slots_in_site(sites, sites[__builtin_ctz(slots)]);
}

/* True for three replicas in three sites. */
static inline bool sites_distinct(const uint16_t sites[SLOTS])
{
	return sites[2] != 0 && sites[0] != sites[1] && sites[0] != sites[2] && sites[1] != sites[2];
}

unsigned sites_count(const uint16_t sites[SLOTS]); /* different ones */
/* Where a fourth replica would be: in the one of two sites that has a single stored slot. 0: nowhere. */
uint16_t sites_fourth(const uint16_t sites[SLOTS]);

/* The list of a file for which none is stored (P1, trap A12): the pairs in different sites. In a single site
 * they are those on different machines, or all if it has one machine. A single copy is its own quorum.
 * Of four copies any three are needed: with pairs, a recovery would need both replicas of a site. */
slot_sets_t quorums_usual(struct map_layout l);
/* True if the file has several sites, and a listed quorum lies within this one. The stored sites suffice. */
bool quorums_depend_on(slot_sets_t list, const uint16_t sites[SLOTS], uint16_t site);

/* The sets of slots that a block may be left with while the servers are away for which missing() is true.
 * It errs towards fewer slots. */
slot_sets_t slots_left(struct map_layout l, bool (*missing)(const void *ctx, server_id_t id), const void *ctx);
slot_sets_t slot_sets_without(slot_sets_t family, slot_sets_t taken); /* all differences */
bool slot_sets_contain(slot_sets_t family, slot_sets_t list);         /* slots_contain() holds for each */
bool slot_sets_meet(slot_sets_t family, slot_sets_t list);

/* The sets that meet `old`, but contain no quorum of `list`. */
slot_sets_t slot_sets_lacking(slot_sets_t family, slot_sets_t old, slot_sets_t list);
