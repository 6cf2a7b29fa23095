/* What core servers' heartbeats showed of their disks is remembered in the catalog. */
#pragma once

#include "hint-server/quorum/hint_private.h"

/* A core server's heartbeat came. False while the catalog does not remember yet what it shows. */
bool shown_note(struct hint *h, const struct catalog_session *c, const struct beat *b);
void shown_log(struct hint *h);                          /* proposes values that rose, from time to time */
void shown_logged(struct hint *h);                       /* ... and they were applied */
/* True if this registration of a core server shows less than its heartbeats did. */
bool shown_more(struct hint *h, const struct msg_op_session *op);
void shown_clear(struct hint *h);
