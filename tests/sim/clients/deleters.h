/* Programs that make files, snapshots and directories in a tree of their own, use them and delete them, and an
 * administrator who restores and purges them. checks/check_trash.c judges what becomes of each.
 *
 * A page's content follows from its file and its number, so any mount may write it again. */
#pragma once

#include <jansson.h>

#include "tests/sim/clients/client.h"

#define ITEMS_MAX 80
#define ITEM_PAGES_MAX 20u /* beyond TRASH_SMALL_BYTES */

struct restorer;

enum item_state { ITEM_UNSEEN, ITEM_NAMED, ITEM_DELETED, ITEM_GONE }; /* in the newest catalog */

struct item {
	uint64_t ino, dir;
	char name[64];
	uint32_t type;        /* S_IFREG, S_IFDIR */
	uint64_t origin;      /* whose pages it has: its own, unless it is a snapshot */
	uint32_t synced;      /* so many pages are promised */

	enum item_state state;
	uint64_t index;       /* of its last deletion */
	uint64_t deleted_in;  /* the directory of that */
	unsigned deletes, deleting; /* calls that have begun; those of them without an answer */
	bool doubted;         /* such a call may still take effect, */
	uint64_t index_then;  /* ... until a deletion after this one is seen */
	nsec_t deleted_at;    /* not before that */
	bool purge_ordered;
	bool unjudged;        /* a restore of the catalog has promised nothing of it */
};

struct deleter { /* of a client */
	struct item *item;
	char name[16];
	uint8_t files[32];
	uint64_t ino, handle;
	bool protected;       /* it was opened while it had its name for certain, */
	session_id_t session; /* ... in this session */
	bool was_sure;        /* as the call began, ... */
	unsigned deletes;
	uint32_t pages;       /* ... and so many were promised, or are with this write */
	unsigned uses;        /* until it is closed */
};

struct deleters {
	struct random random; /* their own, so that they change no other draw */
	uint64_t top;
	struct restorer *restorer; /* of the scenario `trash`; may be NULL */
	uint32_t keep_s;
	nsec_t kept_since;    /* the catalog has that time; 0: not yet */
	uint64_t applied;     /* by the newest catalog that was looked at */
	bool gave_way;
	bool catalog_lost;    /* and the items do not have their new names yet */
	nsec_t order_at;
	struct item item[ITEMS_MAX];
	unsigned items, names;
	struct deleter of[CLIENTS_MAX];
};

void deleters_begin(struct cluster *c, uint64_t top); /* before the clients start */
void deleters_free(struct deleters *all);             /* may be NULL */
void deleters_turn(struct cluster *c);                /* every few ms: the checker, and the administrator */
/* Once all is well: restores and reads everything, deletes it, and waits until the trash is empty. */
bool deleters_finish(struct cluster *c);
void client_step_trash(struct client *cl);
bool deleter_has_file(const struct client *cl);
uint64_t deleter_word(uint64_t origin, uint64_t page);

/* --- operators/undeleter.c --- */
/* Sends the leader a verb, and waits for nothing. Takes over `args`. */
void undeleter_order(struct cluster *c, project_t member_of, const char *verb, json_t *args);
void undeleter_restore(struct cluster *c, uint64_t ino);
bool undeleter_set(struct cluster *c, uint32_t keep_s); /* true: it is so */

/* --- checks/check_trash.c --- */
static inline bool item_is_sure(const struct item *i)
{
	return i->state == ITEM_NAMED && !i->doubted && !i->unjudged;
}

void check_trash_look(struct cluster *c);
void check_trash_pages(struct client *cl, const struct item *i, uint32_t pages); /* that its read has brought */
void check_trash_lose_catalog(struct cluster *c);
void check_trash_restored(struct restorer *r); /* once the restored catalog serves */
bool check_trash_judges(const struct cluster *c, uint64_t ino);
