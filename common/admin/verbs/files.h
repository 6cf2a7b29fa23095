/* The leader's verbs about one file: what the catalog knows of it, and what is left of it after a loss. */
#pragma once

#include "common/admin/verbs/durability.h"

/* clang-format off */
#define FILE_TYPES(X) \
	X(FILE_TYPE_REGULAR, "file") X(FILE_TYPE_DIRECTORY, "directory") X(FILE_TYPE_SYMLINK, "symlink") \
	X(FILE_TYPE_SPECIAL, "special")
SCHEMA_ENUM(file_type, FILE_TYPE_UNKNOWN, FILE_TYPES);

#define REPLICA_SET_FIELDS(X) X(NUMBERS, replicas, BARE)
SCHEMA(replica_set, REPLICA_SET_FIELDS);
#define QUORUM_REPORT_FIELDS(X) \
	X(LIST(replica_set), sets, JSON_KEY("quorums"), DEFAULTED, DOC("each as the numbers of its replicas")) \
	X(TEXTS, alone, DEFAULTED, DOC("the sites that the file depends on alone"))
SCHEMA(quorum_report, QUORUM_REPORT_FIELDS);

#define STALE_RANGE_FIELDS(X) X(NUMBER, first) X(NUMBER, last) X(TEXT, site)
SCHEMA(stale_range, STALE_RANGE_FIELDS);

#define REGULAR_FILE_FIELDS(X) \
	X(TEXTS, sites) X(TEXT, home) X(NUMBER, block_bytes) X(NUMBER, epoch) \
	X(NUMBER, loss_accepted_in_epoch, OPTIONAL, \
	  DOC("only if a loss was accepted; 0 until the recovery has run")) \
	X(NUMBER, map) X(ID, holder, DOC("an access server's id, or 0")) \
	X(LIST(stale_range), stale_runs) X(NUMBERS, stale_servers, DEFAULTED) \
	X(INLINE(quorum_report), quorums) \
	X(FLAG, moving, DOC("the replica that last moved to another site is still incomplete"))
SCHEMA(regular_file, REGULAR_FILE_FIELDS);

/* Takes a path or an inode. The size of a file that has a writer is as of when its lease was granted. */
#define FILE_REQUEST_FIELDS(X) X(EXACT_PATH, path, OPTIONAL) X(NUMBER, ino, OPTIONAL)
SCHEMA(file_request, FILE_REQUEST_FIELDS);
#define FILE_REPLY_FIELDS(X) \
	X(NUMBER, ino) X(ENUM(file_type), type) X(NUMBER, size) X(NUMBER, nlink) X(TEXTS, state) \
	X(INLINE(regular_file), data, OPTIONAL, DOC("for regular files")) \
	X(OBJECT(file_group), group, OPTIONAL, DOC("of local durability")) X(PATH, path)
SCHEMA(file_reply, FILE_REPLY_FIELDS);
ADMIN_VERB(file_show, "file-show", file_request, file_reply, .for_members = true);

#define REPLICA_CONDITIONS(X) \
	X(LEFT_WHOLE, "whole")       /* all its servers can be reached, with their disks */ \
	X(LEFT_EMPTY, "new disk")    /* all can be reached, some with a new disk */ \
	X(LEFT_AWAY, "out of reach") /* some cannot be reached */
SCHEMA_ENUM(replica_condition, LEFT_UNKNOWN, REPLICA_CONDITIONS);

#define RECOVER_REPLICA_FIELDS(X) X(TEXT, site) X(ENUM(replica_condition), state) X(NUMBERS, servers)
SCHEMA(recover_replica, RECOVER_REPLICA_FIELDS);

#define OLDER_RANGE_FIELDS(X) X(NUMBER, first) X(NUMBER, last)
SCHEMA(older_range, OLDER_RANGE_FIELDS);

#define DEPENDENT_PATH_FIELDS(X) X(PATH, path, BARE)
SCHEMA(dependent_path, DEPENDENT_PATH_FIELDS);
#define FILE_DEPENDENTS_FIELDS(X) \
	X(NUMBER, total) X(NUMBER, damaged) X(LIST(dependent_path), paths, DOC("of 64 damaged ones"))
SCHEMA(file_dependents, FILE_DEPENDENTS_FIELDS);

/* A snapshot has neither `replicas` nor `older`, and a file whose map is unknown has no `older`. */
#define FILE_LOSS_FIELDS(X) \
	X(NUMBER, block_bytes) X(NUMBER, size) \
	X(FLAG, unclean, DOC("it may have been written since it was last given back")) \
	X(NUMBER, accepted_in_epoch, OPTIONAL, DOC("0 until the recovery has run")) \
	X(LIST(recover_replica), replicas, OPTIONAL) \
	X(LIST(older_range), older, OPTIONAL, DOC("blocks whose newest version no whole replica has")) \
	X(FLAG, has_origin, DEFAULTED) \
	X(OBJECT(file_dependents), dependents, OPTIONAL, DOC("its snapshots and clones")) \
	X(OBJECT(file_group), group, OPTIONAL, DOC("of local durability")) X(FLAG, damaged, DEFAULTED)
SCHEMA(file_loss, FILE_LOSS_FIELDS);

/* Says what is left of a file. `accept_loss` is the operator's consent that all else may be missing. */
#define RECOVER_REQUEST_FIELDS(X) X(EXACT_PATH, path, OPTIONAL) X(FLAG, accept_loss)
SCHEMA(recover_request, RECOVER_REQUEST_FIELDS);
#define RECOVER_REPLY_FIELDS(X) \
	X(NUMBER, ino) X(INLINE(file_loss), loss, OPTIONAL, DOC("for regular files")) X(PATH, path) \
	X(TEXT, refused, OPTIONAL, DOC("why the loss is not accepted, or would not be"))
SCHEMA(recover_reply, RECOVER_REPLY_FIELDS);
ADMIN_VERB(recover, "recover", recover_request, recover_reply);
/* clang-format on */
