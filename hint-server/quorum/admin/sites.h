/* What the cluster was formatted with. */
#pragma once

#include "hint-server/quorum/hint_private.h"

uint64_t hint_seed_hash(const struct catalog_seed *s);
/* A verb of the leader: {"sites": [{"id", "name", "prefixes"}], "session_ms", "shared_ms", "recorded": false if
 * sites that were added may be among them}. */
json_t *hint_formatted_json(void *hint, const json_t *args, enum status *status);
