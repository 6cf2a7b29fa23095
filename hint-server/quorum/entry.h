/* What the entry points (hint*.c) share. No room includes this. */
#pragma once

#include "hint-server/quorum/state.h"

/* --- hint.c --- */
void hint_lose(struct hint *h, bool tell); /* the term ends; tell: all that wait are answered NOT_LEADER */
void hint_progress(void *ctx);             /* voter_ops.progress(); ctx is the struct hint */

/* --- hint_messages.c --- */
void hint_dispatch(struct hint *h, const struct msg *m); /* handles a message for this server */
void hint_dispatch_held(struct hint *h);   /* ... and those that waited for a leader, which it now is */
