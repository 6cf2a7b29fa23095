/* What a round is like: drawn from its seed, or as somebody who looks for a cause says. */
#pragma once

#include "common/base/base.h"

enum act { ACT_SYNC, ACT_ASK, ACT_REOPEN, ACT_WRITE, ACT_CUT, ACT_PUNCH, ACT_FAIL, ACT_BLIND, ACTS };

#define PLAN_TEXT_MAX 400

/* Lengths in bytes, chances of 1000. */
struct plan {
	uint64_t seed;
	uint64_t ends;         /* CLOCK_MONOTONIC, ns; not drawn */
	uint32_t ways;         /* those of each site, a bit each */
	uint32_t span;         /* where most happens: [0, span) */
	uint32_t kept;         /* the file is never cut below this */
	uint32_t length;       /* of one call, at most */
	uint32_t unit;         /* writes begin and end at a multiple of it */
	uint32_t writers;      /* chance of a user to write */
	uint32_t chance[ACTS]; /* what a call is; the rest are reads */
	uint32_t tail;         /* chance of a read or write to be at the end of the file */
	uint32_t pause;        /* us between calls */
	uint32_t depth;        /* calls at once, where the way allows it */
	uint32_t lookers;      /* 1: in the second site nobody has the file open to write it */
	uint32_t unasked;      /* chance of a load from a mapping without fstat(2) before */
};

/* The ways of a site are drawn for all sites alike. */
void plan_draw(struct plan *p, uint64_t seed);

/* "span=4096,cut=0,ways=cached+direct": false if it is no such text. */
bool plan_set(struct plan *p, const char *text);

/* As plan_set() takes it. */
void plan_print(const struct plan *p, char *out, size_t size);
