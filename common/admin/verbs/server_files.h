/* The verbs by which an access server or a core server tells of the files that it has. */
#pragma once

#include "common/admin/verb.h"

/* clang-format off */
/* --- access servers --- */

#define LEASE_LOSS_FIELDS(X) \
	X(NUMBER, ms_ago) X(NUMBER, epoch) X(ID, by, DOC("an access server's id, or 0")) X(TEXT, why) \
	X(NUMBER, handles, DOC("that are not closed yet"))
SCHEMA(lease_loss, LEASE_LOSS_FIELDS);

#define HOLDER_VIEW_FIELDS(X) X(NUMBER, epoch) X(NUMBER, size) X(NUMBER, mtime) X(NUMBER, unflushed_bytes)
SCHEMA(holder_view, HOLDER_VIEW_FIELDS);

#define ACCESS_FILE_REQUEST_FIELDS(X) X(NUMBER, ino, DEFAULTED) X(NUMBERS, pids, OPTIONAL)
SCHEMA(access_file_request, ACCESS_FILE_REQUEST_FIELDS);
#define ACCESS_FILE_FIELDS(X) \
	X(FLAG, held) X(NUMBER, waiting_ms, DEFAULTED) \
	X(OBJECT(lease_loss), lost, OPTIONAL) /* if that was recently */ \
	X(TEXTS, guests, OPTIONAL)            /* for each of the pids, the name of its guest or "" */ \
	X(INLINE(holder_view), now, OPTIONAL) /* if it is held */
SCHEMA(access_file, ACCESS_FILE_FIELDS);
ADMIN_VERB(access_file, "file", access_file_request, access_file, .for_members = true);

/* Answers from memory for those of the files whose exclusive lease it has, in the order of the request. */
#define HELD_SIZES_MAX 256u
#define HELD_SIZES_REQUEST_FIELDS(X) X(NUMBERS, inos)
SCHEMA(held_sizes_request, HELD_SIZES_REQUEST_FIELDS);
#define HELD_SIZE_FIELDS(X) X(NUMBER, ino) X(NUMBER, size) X(NUMBER, own_bytes) X(NUMBER, snapshot_bytes)
SCHEMA(held_size, HELD_SIZE_FIELDS);
#define HELD_SIZES_FIELDS(X) X(LIST(held_size), files)
SCHEMA(held_sizes, HELD_SIZES_FIELDS);
ADMIN_VERB(held_sizes, "held-sizes", held_sizes_request, held_sizes, .level = LEVEL_HELD_SIZES,
           .for_members = true);

/* Counts the files that programs and clients have open, and names some. A path is "" if none is cached. */
#define OPEN_FILE_ENTRY_FIELDS(X) X(NUMBER, ino) X(PATH, path) X(FLAG, writing)
SCHEMA(open_file_entry, OPEN_FILE_ENTRY_FIELDS);
#define OPEN_FILES_FIELDS(X) \
	X(NUMBER, open) X(LIST(open_file_entry), files) X(NUMBER, nfs_connections) X(NUMBER, nbd_connections)
SCHEMA(open_files, OPEN_FILES_FIELDS);
ADMIN_VERB(open_files, "open-files", no_fields, open_files);

/* The kernel drops what it caches of the inode. */
#define INODE_NUMBER_FIELDS(X) X(NUMBER, ino, DEFAULTED)
SCHEMA(inode_number, INODE_NUMBER_FIELDS);
ADMIN_VERB(invalidate, "invalidate", inode_number, inode_number);

/* --- core servers --- */

#define STORED_FILE_FIELDS(X) \
	X(NUMBER, seal) X(NUMBER, closed) X(NUMBER, map) X(FLAG, complete) X(NUMBER, exceptions) \
	X(NUMBER, next, OPTIONAL) X(NUMBER, blocks) X(NUMBER, holes) X(NUMBER, bytes)
SCHEMA(stored_file, STORED_FILE_FIELDS);

/* Of many blocks the server counts some, and `next` is the one to go on `from`. */
#define CORE_FILE_REQUEST_FIELDS(X) X(NUMBER, ino, DEFAULTED) X(NUMBER, from, OPTIONAL)
SCHEMA(core_file_request, CORE_FILE_REQUEST_FIELDS);
#define CORE_FILE_FIELDS(X) X(FLAG, known) X(INLINE(stored_file), stored, OPTIONAL)
SCHEMA(core_file, CORE_FILE_FIELDS);
ADMIN_VERB(core_file, "file", core_file_request, core_file, .for_members = true);

/* A server that has a configuration file of its own may have no name. */
#define PLACE_REPLY_FIELDS(X) X(TEXT, name) X(PATH, directory) X(PATH, data_directory, OPTIONAL)
SCHEMA(place_reply, PLACE_REPLY_FIELDS);
ADMIN_VERB(place, "place", no_fields, place_reply);

/* Carries a question of common/wire/inventory.h. The reply has one of its three keys. */
#define INVENTORY_REQUEST_FIELDS(X) X(HEX, bytes, DEFAULTED)
SCHEMA(inventory_request, INVENTORY_REQUEST_FIELDS);
#define INVENTORY_REPLY_FIELDS(X) X(HEX, bytes, OPTIONAL) X(FLAG, again, OPTIONAL) X(FLAG, busy, OPTIONAL)
SCHEMA(inventory_reply, INVENTORY_REPLY_FIELDS);
ADMIN_VERB(inventory, "inventory", inventory_request, inventory_reply);
/* clang-format on */
