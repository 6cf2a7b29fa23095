/* The blocks that a move has left behind on a core server that is full. */
#pragma once

#include "hint-server/catalog/catalog.h"

/* As catalog_query() for q_files. It also gives up what others keep while a replica of the file lags, since the
 * repair may wait for that space (trap B18). From LEVEL_MOVE_REFUSED on, an answer names 0 as the newest map if
 * that is the file's own: nobody can be copying blocks to the asker for a move then. */
MUST_CHECK int catalog_query_files_of_full(struct catalog *c, const struct msg *q, struct catalog_reply *reply);
