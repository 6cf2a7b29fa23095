/* Notifications. The catalog keeps their state as a text that it does not read: quorum/admin/notify.c gives it
 * a meaning. The text is valid until the next call to the catalog. */
#pragma once

#include "hint-server/catalog/catalog.h"

#define NOTIFY_STATE_BYTES_MAX 32768
#define NOTIFY_ADDRESSES_MAX 16
#define NOTIFY_MARKS_MAX 400       /* of mailed events; one that has no mark is mailed by each voter */
#define NOTIFY_MARK_BYTES 17       /* with the final zero */
#define NOTIFY_AFTER_DEFAULT_S 300 /* as the alert DistcloudDegraded */
#define NOTIFY_AFTER_MAX_S 86400
#define NOTIFY_REPORT_EVERY_MS 1800000 /* a voter's machine says so often that it looks for problems */

struct catalog_notify {
	uint64_t version; /* rises with each op_notify; 0: there was none */
	struct span state;
};

struct catalog_notify catalog_notify(struct catalog *c);
/* "root" or "name@domain". It is nothing that sendmail takes for an option, a file, a program or a list. */
bool notify_is_address(const char *text);
