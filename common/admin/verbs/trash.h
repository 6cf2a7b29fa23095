/* The verbs of the trash. Each takes a bounded number of entries; `distcloud` chooses them, and repeats. */
#pragma once

#include "common/admin/verb.h"

#define TRASH_IDS_MAX 256 /* in one order */

/* clang-format off */
#define TRASH_TYPES(X) \
	X(TRASH_FILE, "file") X(TRASH_SNAPSHOT, "snapshot") X(TRASH_DIRECTORY, "directory") \
	X(TRASH_OTHER, "other")
SCHEMA_ENUM(trash_type, TRASH_TYPE_UNKNOWN, TRASH_TYPES);

#define TRASH_ENTRY_FIELDS(X) \
	X(NUMBER, id, DOC("its inode")) \
	X(ENUM(trash_type), type) \
	X(NUMBER, size) \
	X(NUMBER, bytes, DOC("its own space")) \
	X(NUMBER, uid) X(NUMBER, gid) X(NUMBER, mode) \
	X(NUMBER, deleted_ms) \
	X(FLAG, open) \
	X(NUMBER, left_s, OPTIONAL, DOC("unless it is open")) \
	X(NUMBER, index, INTERNAL) /* of its deletion in the log */ \
	X(NUMBER, directory, DOC("the inode of its directory")) \
	X(FLAG, directory_deleted, INTERNAL) \
	X(FLAG, taken, INTERNAL)      /* something else has its path */ \
	X(FLAG, superseded, INTERNAL) /* that was restored after this was deleted */ \
	X(FLAG, file_gone, OPTIONAL, DOC("of a snapshot: the file of which it was taken cannot be restored")) \
	X(PATH, path) \
	X(SIGNED, depth, INTERNAL) /* levels below the path that was asked for */
SCHEMA(trash_entry, TRASH_ENTRY_FIELDS);

#define TRASH_QUERY_FIELDS(X) X(EXACT_PATH, path, OPTIONAL) X(NUMBERS, after, OPTIONAL)
SCHEMA(trash_query, TRASH_QUERY_FIELDS);
#define TRASH_PAGE_FIELDS(X) \
	X(LIST(trash_entry), entries) /* those at and below the path, and the deleted directories above it */ \
	X(NUMBERS, next, OPTIONAL)    /* the next `after`, if there are more */ \
	X(NUMBER, named)              /* the inode that has the path now */ \
	X(FLAG, was_restored)         /* that one */ \
	X(NUMBER, seen) \
	X(NUMBER, keep_s)
SCHEMA(trash_page, TRASH_PAGE_FIELDS);
ADMIN_VERB(trash_list, "trash-list", trash_query, trash_page, .level = LEVEL_TRASH, .for_members = true);

#define TRASH_OUTCOMES(X) \
	X(TRASH_RESTORED, "restored") X(TRASH_MERGED, "merged") X(TRASH_TAKEN, "taken") \
	X(TRASH_OTHER_RIGHTS, "other-rights") X(TRASH_MORE_USERS, "more-users") X(TRASH_REUSED, "reused") \
	X(TRASH_OTHER_GROUP, "other-group") X(TRASH_TOO_MANY_SNAPSHOTS, "too-many-snapshots") \
	X(TRASH_NO_DIRECTORY, "no-directory") X(TRASH_GONE, "gone")
SCHEMA_ENUM(trash_outcome, TRASH_OUTCOME_UNKNOWN, TRASH_OUTCOMES);

/* In a restore, no entry may be the directory of another. In a purge, a directory has to follow its entries,
 * and `seen` is that of the list that had them. */
#define TRASH_ORDER_FIELDS(X) X(NUMBERS, ids) X(NUMBER, seen, OPTIONAL)
SCHEMA(trash_order, TRASH_ORDER_FIELDS);
#define TRASH_RESTORE_REPLY_FIELDS(X) X(TEXTS, outcomes) /* for each id, the name of an enum trash_outcome */
SCHEMA(trash_restore_reply, TRASH_RESTORE_REPLY_FIELDS);
ADMIN_VERB(trash_restore, "trash-restore", trash_order, trash_restore_reply, .level = LEVEL_TRASH,
           .for_members = true);
ADMIN_VERB(trash_purge, "trash-purge", trash_order, no_fields, .level = LEVEL_TRASH, .for_members = true);
