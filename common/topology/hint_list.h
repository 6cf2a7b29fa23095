/* The hint servers of a cluster: who they are, where they listen, and who votes.
 *
 * A cluster begins with the [hint] sections that it was formatted with (version 0). From LEVEL_VOTES on the
 * leader records the list in the log, and every change is a new entry there. The catalog keeps the last one
 * that was applied, and replies to heartbeats take it to all other servers. */
#pragma once

#include "common/topology/map.h"

#define HINT_LIST_MAX 15
#define HINT_LIST_BYTES_MAX (17 + HINT_LIST_MAX * (9 + ADDR_TEXT_MAX))

/* What the administrator wants a hint server to be. The leader gets there in steps. The values are stored. */
enum hint_goal { HINT_GOAL_NO_VOTE, HINT_GOAL_VOTE, HINT_GOAL_GONE };

struct hint_entry {
	server_id_t id;
	bool vote;
	enum hint_goal goal;
	char addr[ADDR_TEXT_MAX];
	uint16_t site; /* 0: it follows from the address */
};

struct hint_list {
	uint64_t origin;  /* drawn when it was first recorded: tells apart clusters with the same id */
	uint64_t version; /* the index of its log entry */
	unsigned n;
	struct hint_entry entry[HINT_LIST_MAX];
};

#define FOR_EACH_HINT(list, e) \
	for (const struct hint_entry *e = (list)->entry; e < (list)->entry + (list)->n; e++)

const struct hint_entry *hint_list_find(const struct hint_list *l, server_id_t id); /* NULL: it has none */
bool hint_list_has_vote(const struct hint_list *l, server_id_t id);
unsigned hint_list_votes(const struct hint_list *l);
/* Appends a server that is at its goal. Does nothing if the id is there already, or the list is full. */
void hint_list_add(struct hint_list *l, server_id_t id, bool vote, const char *addr);
bool hint_entry_arrived(const struct hint_entry *e); /* at its goal */
bool hint_list_arrived(const struct hint_list *l);   /* all are */
uint64_t hint_list_tag(const struct hint_list *l);   /* differs between any two recorded lists; else 0 */

/* Only a recorded list is encoded. Returns the length. */
size_t hint_list_encode(const struct hint_list *l, uint8_t out[HINT_LIST_BYTES_MAX]);
MUST_CHECK int hint_list_decode(struct span bytes, struct hint_list *out); /* ERR_CORRUPT */
