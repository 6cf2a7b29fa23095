/* What the cluster knows of the last backup of a file. */
#pragma once

#include "common/admin/schema.h"

/* clang-format off */
/* Of several backups, the one whose state comes last here counts. */
#define BACKUP_STATE_NAMES(X) \
	X(BACKUP_NONE, "none") \
	X(BACKUP_UNCONFIRMED, "unconfirmed") /* a run's snapshot, without word of its success */ \
	X(BACKUP_UNDATED, "undated")         /* a wrong clock hides its age */ \
	X(BACKUP_OLD, "old") \
	X(BACKUP_INCOMPLETE, "incomplete")   /* it is recent, but lacks a part of the guest */ \
	X(BACKUP_FRESH, "fresh")
SCHEMA_ENUM(backup_state, BACKUP_STATE_UNKNOWN, BACKUP_STATE_NAMES);
/* clang-format on */
