/* Notifications. The catalog keeps their state as a text that it does not read: hint-server/admin/notify.c
 * gives it a meaning. The text is valid until the next call to the catalog. */
#pragma once

#include "common/admin/limits.h"
#include "hint-server/catalog/catalog.h"

#define NOTIFY_STATE_BYTES_MAX 32768

struct catalog_notify {
	uint64_t version; /* rises with each op_notify; 0: there was none */
	struct span state;
};

struct catalog_notify catalog_notify(struct catalog *c);
