/* The leader's verbs on the cluster as a whole. "status" stands with its reply, in status/status.h. */
#pragma once

#include "common/admin/verb.h"

/* Starts or stops moving files to core servers that were added. */
#define REBALANCE_REQUEST_FIELDS(X) X(FLAG, start, DEFAULTED)
SCHEMA(rebalance_request, REBALANCE_REQUEST_FIELDS);
ADMIN_VERB(rebalance, "rebalance", rebalance_request, change_reply);

/* Tells for certain which new disks lack data, by some files at a time. `after` is 0 or the last `next`, which
 * is 0 at the end. */
#define REBUILDS_REQUEST_FIELDS(X) X(NUMBER, after, DEFAULTED)
SCHEMA(rebuilds_request, REBUILDS_REQUEST_FIELDS);
#define REBUILDS_REPLY_FIELDS(X) X(NUMBERS, rebuilding) X(NUMBER, next)
SCHEMA(rebuilds_reply, REBUILDS_REPLY_FIELDS);
ADMIN_VERB(rebuilds, "rebuilds", rebuilds_request, rebuilds_reply);

/* Raises the cluster's level to the newest that the leader knows. */
#define UPGRADE_FINISHED_FIELDS(X) X(FLAG, changed) X(NUMBER, level)
SCHEMA(upgrade_finished, UPGRADE_FINISHED_FIELDS);
ADMIN_VERB(upgrade_finish, "upgrade-finish", no_fields, upgrade_finished);

/* Another hint server has met a process with this server's id and another directory. */
#define RIVAL_REQUEST_FIELDS(X) X(NUMBER, identity, DEFAULTED) X(TEXT, addr, DEFAULTED)
SCHEMA(rival_request, RIVAL_REQUEST_FIELDS);
ADMIN_VERB(rival, "rival", rival_request, no_fields);
