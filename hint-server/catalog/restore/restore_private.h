/* What the files of a restore share. */
#pragma once

#include "common/base/mem.h"
#include "common/topology/inference.h"
#include "common/wire/attr_record.h"
#include "hint-server/catalog/restore.h"
#include "hint-server/catalog/state.h"

#define FINDING(name) (1u << RESTORE_##name)

struct restore_core {
	struct map_server server;   /* as the newest source says, ... */
	uint64_t by_map;            /* ... which is of this version */
	char tried[ADDR_TEXT_MAX];
	bool present;
	bool unused;                /* it answers, but has never served: it may be a new disk */
	bool same_disk;             /* it is present, with the disk that the copy knows */
	struct inventory_disk disk;

	struct inventory_bytes list; /* the last one that it sent */
	struct cursor at;
	file_id_t next_file;         /* where the next list begins; 0: there is none */
	uint64_t next_block;
	struct inventory_file head;  /* the record that was read last, and not taken yet; file 0: the end */
};

/* A block whose last page is asked for. */
struct wanted_page {
	struct block_view view;
	unsigned untried; /* slots */
	bool read;
	uint32_t end, used;
};

/* What the disks say of a file's snapshots, and of its base. */
struct history_found {
	bool clone;                   /* a disk has it marked so */
	struct base base;             /* by its attribute record */
	uint64_t list_epoch;          /* of the newest list of pins; 0: there is none */
	struct inventory_bytes list;
	struct inventory_bytes keeps; /* 8 bytes each, in no order */
	uint64_t copy_epoch;          /* the file's in the copy: later pins are younger than that */
	uint64_t most;                /* bytes: it has never had data beyond */
	bool known, stored;           /* the copy has the file; some disk has */
};

struct restore_file {
	struct inode i;
	bool known;     /* the copy has it */
	bool unchanged; /* ... clean, and no disk has seen a later epoch */
	bool intact;    /* no core server that is here has ever deleted it; false if they cannot tell */
	struct disk_listing *holding;
	unsigned holdings;
	struct history_found *history; /* NULL: it is no snapshot, and not stamped */
	struct inventory_block *best; /* of each block the highest rank that counts; ascending */
	size_t blocks;
	struct file_evidence evidence;
	struct inferred_layout layout;
	bool doubted; /* in that layout, a close that may not be meant for a block hides its last write */

	struct wanted_page attr, tail;
	bool end_changed; /* a block at or beyond its end is newer than its size, even if only by a discard */
	uint8_t *record; /* the attribute record's page, if it is newer than the copy */
};

struct restore_entry { /* of the report */
	uint64_t ino, size, data_end;
	unsigned findings;
	bool moves;    /* to lost+found */
	uint8_t *path; /* of its attribute record */
	uint32_t path_len;
	unsigned passed_on; /* findings that are also true of its snapshots and clones */
	bool hidden;        /* it stays without a name, for their sake */
	bool freed;         /* it was deleted after the copy, and is to stay in that way */
	bool blank;         /* a young clone that was never written: there is nothing to restore of it */
	struct history_found *history;
	uint64_t origin;    /* of a snapshot that was found */
};

struct restore {
	struct catalog *c;
	const struct restore_order *order;
	const struct restore_ops *ops;
	void *ctx;
	struct restore_result *out;
	int rc; /* the first failure */

	struct restore_core *core; /* ascending */
	unsigned cores;
	struct map **map;          /* ascending */
	uint64_t *map_was;         /* the version of each before the restore */
	unsigned maps;
	struct given *given;       /* the ids that sessions of the copy had */
	size_t givens;
	project_t last_project;    /* of the copy */
	bool deletions_noted;      /* by the core servers, since before the copy was made */
	bool met_older;            /* a core server does not know the level that a restore writes */
	bool had_two_sites;        /* by any map: then one of them may have gone on alone */
	struct restore_entry *entry;
	size_t entries, entries_max;
	size_t sorted;             /* so many of them are in the order of their inodes */
	struct undeleted {         /* from the trash into lost+found, with all that was in them */
		uint64_t ino;
		char *path, *was;
	} *undeleted;
	size_t undeleteds;
};

/* --- restore.c --- */
PRINTF(3, 4) void restore_fail(struct restore *r, int rc, const char *fmt, ...);
void entries_add(struct restore *r, const struct restore_entry *e);
void entries_sort(struct restore *r);
struct restore_entry *entries_find(const struct restore *r, uint64_t ino); /* among the sorted ones; or NULL */

/* --- restore_cores.c --- */
void cores_meet(struct restore *r); /* and learns their maps */
void cores_fence(struct restore *r, uint64_t index);
void cores_store(struct restore *r);
struct restore_core *cores_find(const struct restore *r, server_id_t id); /* NULL: unknown */
void cores_begin_lists(struct restore *r);
file_id_t cores_next_file(const struct restore *r); /* 0: there is none */
void cores_take_file(struct restore *r, struct restore_file *f, file_id_t file);
/* Reads f->attr, or f->tail, of all these files that want it. */
void cores_look(struct restore *r, struct restore_file *file, unsigned files, bool attr);
void cores_check_intact(struct restore *r, struct restore_file *file, unsigned files); /* may clear `intact` */

/* --- restore_maps.c --- */
void maps_load(struct restore *r);
void maps_add(struct restore *r, struct map *m); /* takes it over */
void maps_renumber(struct restore *r);
void maps_release(struct restore *r); /* the catalog may drop those that place no file */
unsigned maps_find(const struct restore *r, uint64_t was); /* the last one up to that version, or the first */

/* --- restore_place.c --- */
/* Sets evidence, best, doubted and layout, whose map is NULL if there is none. It may clear `unchanged`. */
void place_file(const struct restore *r, struct restore_file *f);

/* --- restore_files.c --- */
void files_restore(struct restore *r);

/* --- restore_snapshots.c --- */
struct history_found *history_of(struct restore_file *f); /* makes one, if it has none */
void history_add(struct restore_file *f, const struct inventory_history *told);
void history_free(struct history_found *h);
void snapshots_restore(struct restore *r); /* once all files are stored, and new ones can be made */

/* --- restore_projects.c --- */
void projects_restore(struct restore *r);
void projects_meet(struct restore *r, project_t number); /* a map or a disk knows of it */

/* --- restore_names.c --- */
/* Before anything is judged: a deleted file may have been restored and written since the copy (P12). */
void names_for_deleted(struct restore *r);
void names_tell_deleted(struct restore *r); /* reports those that have no other finding */
void names_restore(struct restore *r); /* removes names, fills lost+found, and reports */
