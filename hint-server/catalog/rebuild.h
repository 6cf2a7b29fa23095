/* What the catalog keeps so that the leader can rebuild the data of a dead disk without an order
 * (quorum/jobs/auto_rebuild.c). Times are sums of what leaders have measured, so they outlast a change of
 * leader, and no wall clock is involved. */
#pragma once

#include "common/admin/limits.h"
#include "hint-server/catalog/catalog.h"

/* op_rebuild.what; the numbers are in the log. EXISTS: it is so. NOT_FOUND: there is no such core server. */
enum rebuild_word {
	REBUILD_USES,   /* the server has `value` bytes of replicas at most */
	REBUILD_SILENT, /* it has been dead for another `value` ms */
	REBUILD_BACK,   /* it works again: its time begins anew, and the leader's own drain is undone */
	REBUILD_BEGIN,  /* it is drained. BUSY: not now. NO_SPACE: files would become less safe */
	REBUILD_DONE,   /* its files have moved */
	REBUILD_PAUSE,  /* without a server: none begins for `value` ms */
	REBUILD_PAUSED, /* `value` ms of that have passed */
};

struct catalog_disk {
	bool known; /* `used` is */
	uint64_t used;
	uint64_t silent_ms;
};

struct catalog_disk catalog_disk(struct catalog *c, server_id_t server);
uint64_t catalog_rebuild_pause_ms(struct catalog *c); /* what is left of it */
