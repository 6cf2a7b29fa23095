/* The verbs for saving and restoring the catalog. */
#pragma once

#include "common/admin/verb.h"

/* Without a ticket, any hint server begins a backup and answers with one. With it, the reply is empty until the
 * backup is written, and then has the other fields. */
#define CATALOG_TICKET_FIELDS(X) X(NUMBER, ticket, OPTIONAL)
SCHEMA(catalog_ticket, CATALOG_TICKET_FIELDS);
#define CATALOG_BACKUP_FIELDS(X) \
	CATALOG_TICKET_FIELDS(X) \
	X(NUMBER, time_ms, OPTIONAL) X(NUMBER, index, OPTIONAL) X(NUMBER, bytes, OPTIONAL)
SCHEMA(catalog_backup, CATALOG_BACKUP_FIELDS);
ADMIN_VERB(backup, "backup", catalog_ticket, catalog_backup);

#define BACKUP_READ_REQUEST_FIELDS(X) X(NUMBER, time_ms) X(NUMBER, index) X(NUMBER, off)
SCHEMA(backup_read_request, BACKUP_READ_REQUEST_FIELDS);
#define BACKUP_READ_REPLY_FIELDS(X) X(HEX, bytes, JSON_KEY("hex"))
SCHEMA(backup_read_reply, BACKUP_READ_REPLY_FIELDS);
ADMIN_VERB(backup_read, "backup-read", backup_read_request, backup_read_reply);

#define RESTORE_STATE_FIELDS(X) \
	X(FLAG, open) \
	X(NUMBER, incarnation) \
	X(ID, server) \
	X(NUMBER, at_ms) \
	X(NUMBER, source_ms) \
	X(NUMBER, reported) \
	X(NUMBERS, absent)
SCHEMA(restore_state, RESTORE_STATE_FIELDS);

/* The leader tells of the last restore, and ends it afterwards if that is asked for. */
#define RESTORED_REQUEST_FIELDS(X) X(FLAG, finish, OPTIONAL)
SCHEMA(restored_request, RESTORED_REQUEST_FIELDS);
#define RESTORED_REPLY_FIELDS(X) \
	X(INLINE(restore_state), state) \
	X(NUMBER, timeline) \
	X(NUMBER, index) \
	X(HEX, hints) \
	X(FLAG, changed, OPTIONAL)
SCHEMA(restored_reply, RESTORED_REPLY_FIELDS);
ADMIN_VERB(restored, "restored", restored_request, restored_reply);
