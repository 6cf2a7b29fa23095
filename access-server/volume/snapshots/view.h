/* Calls among the files of snapshots/. */
#pragma once

#include "access-server/volume/state.h"

#define VIEW_LOOK (20 * NSEC_MSEC) /* whoever waits for the view tries again after this time */

/* Where one origin lies. */
struct place {
	uint64_t version;
	const struct map *map; /* belongs to maps.c */
	uint16_t site[SLOTS];
	uint32_t moved[SLOTS];
	struct stale_map stale;
};

struct view {
	struct view *prev, *next; /* in vol_snapshots.views */
	struct file *f;
	struct base base;         /* as the catalog gave it under this file_lease.grant: */
	uint32_t grant;
	struct place place[LAYERS_MAX];
	bool leased;              /* the places hold, unless shared leases have expired since */
	ticket_t ticket;          /* ... this */
	uint32_t era;             /* grows with each lease that does not follow the last one without a gap */
	int error;
	nsec_t answered;
	nsec_t pause;             /* it is not asked for again before so long after that */

	struct session_call call;
	bool asking;
	bool recalled;            /* meanwhile, so the answer is void */
	ticket_t asked_ticket;
	uint32_t asked_grant;
	struct vol_timer timer;   /* wakes the file */

	struct base_read *reads;
	struct survey *survey;
	struct extents extents;
};

/* --- view.c --- */

struct view *view_get(struct file *f);
bool view_ready(struct view *w); /* false: it is being asked for, unless view_error() */
bool view_holds(const struct view *w, uint32_t era); /* a reply counts that was asked for in this era */
void view_refresh(struct view *w); /* the stale maps may name too much by now */
uint64_t view_layer_limit(const struct view *w, unsigned layer);
/* The servers that are not stale for the block, nearest first. Returns how many. */
unsigned view_replicas(const struct view *w, unsigned layer, uint64_t no, server_id_t out[SLOTS]);
uint64_t view_placement(const struct view *w, unsigned layer, server_id_t server); /* its placement_id() */

/* --- base_read.c, survey.c: the view has come --- */

void base_reads_go_on(struct view *w);
void survey_go_on(struct view *w);
void survey_free(struct view *w);
