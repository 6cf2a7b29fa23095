/* distcloud-core --move-index: a stopped server gets a new directory, and its old one keeps only the data. */
#pragma once

#include "common/config/config.h"

/* Moves from c->data_directory to c->directory. It may be repeated after any failure or kill, and after its
 * success. 0, or a negative errno with a sentence in `why`. */
MUST_CHECK int move_index(const struct config *c, char *why, size_t why_size);
