/* The manifest of one run of one guest, and its form in a file. Pure, and silent.
 *
 * Anybody may have written that file. All names in a parsed manifest are single parts of a path. */
#pragma once

#include "cli/snapshots/snapshots.h"
#include "common/tls/digest.h"

#define RUN_NAME_BYTES sizeof("2031-03-05T010000Z") /* when it began; later runs of a guest sort behind */
#define MARK_BYTES sizeof("1a2b3c4d")               /* of a machine and a target, in names of snapshots */
#define MANIFEST_BYTES_MAX (1u << 20)

struct stored { /* a file in the target */
	uint64_t bytes;
	uint8_t digest[TLS_DIGEST_BYTES];
};

struct owner {
	uint32_t uid, gid, mode;
};

/* A file of the guest. Its export has the same name, with EXPORT_ENDING. */
struct saved {
	char name[NAME_MAX + 1];
	uint64_t size, ino, taken_ms, origin, epoch; /* of its snapshot */
	int64_t mtime_s;
	struct owner owner;
	bool changes; /* it builds on the export of this name in the parent run; else it is whole */
	uint64_t data_bytes;
	struct stored export;
};

struct manifest {
	json_t *guest, *source; /* strings, as admin_path() makes them; the source is a path in the datastore */
	char run[RUN_NAME_BYTES];
	char parent[RUN_NAME_BYTES]; /* "": it begins a chain */
	char chain[RUN_NAME_BYTES]; /* the first run of its chain */
	char since[RUN_NAME_BYTES]; /* the first run of this guest; an earlier one may have had the name */
	char mark[MARK_BYTES];
	char label[MARK_BYTES]; /* of its directory, since other clusters have the same inode numbers; or "" */
	uint64_t time_ms, chain_ms;
	struct owner owner; /* of the directory */
	unsigned n;
	struct saved file[SNAPSHOT_FILES_MAX];
	bool has_config; /* of Proxmox VE */
	struct stored config;
	json_t *lacks; /* sentences: what belongs to the guest, and is not in the backup */
};

static inline struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

bool is_run_name(const char *text);
bool is_run_with(const char *text, const char *ending);
bool is_mark(const char *text);
bool is_plain_name(const char *text);
bool is_text_of(const json_t *string, const char *path); /* admin_path() makes that of it */

/* JSON within JSON, behind its SHA-256: any changed byte shows. mem_free() the text. */
char *seal(const json_t *content);
/* These two return NULL, or what completes "it ". Only the keys of `format` 1 are understood. */
const char *unseal(struct span text, json_t **content);
const char *manifest_parse(struct span text, struct manifest *out); /* manifest_free() it in any case */

char *manifest_print(const struct manifest *m); /* mem_free() it */
void manifest_free(struct manifest *m);
const struct saved *manifest_file(const struct manifest *m, const char *name); /* NULL: it has none */
