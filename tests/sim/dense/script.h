/* The script of a dense run: some settings, and a list of steps. It can be written and read as plain text.
 *
 * A step that is impossible when its turn comes does nothing, and so does one that would leave a block without
 * a replica. So any part of a script can be played, which is what lets a failure shrink. But a script is not
 * read if it has no step, or names what its cluster can never have, since a typing error would make it pass. */
#pragma once

#include "common/base/base.h"

#include <stdio.h>

#define SCRIPT_STEPS_MAX 400
#define STEP_ARGS 4

/* X(field, text, default, most) */
#define SCRIPT_SETTINGS(X) \
	X(seed, "seed of the network and the disks", 1, UINT32_MAX) \
	X(sites, "sites", 3, 5) \
	X(cores, "core servers in each site", 1, 4) \
	X(room1, "core servers of a small cluster in site 1", 0, 4) \
	X(room2, "core servers of a small cluster in site 2", 0, 4) \
	X(machines, "machines in each site of a small cluster", 2, 4) \
	X(copies, "copies in two rooms", 3, 4) \
	X(waits, "a room waits for the other one", 0, 1) \
	X(voters, "voters", 1, 3) \
	X(older, "levels below the newest", 0, 3) \
	X(classes, "the files are in a project that can have a class", 0, 1) \
	X(local, "the files have local durability", 0, 1) \
	X(files, "files", 1, 2) \
	X(blocks, "blocks of each file", 3, 16) \
	X(sectors, "the units of file 0 are sectors instead of pages", 0, 1) \
	X(fsync, "programs call fsync instead of fdatasync", 0, 1) \
	X(distance_ms, "most milliseconds between two sites", 2, 100) \
	X(recovers, "the files of a dead writer are recovered after a second", 0, 1) \
	X(follows, "the home of a file follows its writer", 0, 1) \
	X(exceptions, "most exceptions of a close, if not the usual number", 0, 64) \
	X(evicts, "hosts forget the versions of idle blocks", 0, 1) \
	X(keepers, "access servers have keepers", 0, 1) \
	X(relays, "the least bytes of a write that is relayed, if not the usual number", 0, 65536) \
	X(beyond, "more disks may be lost than P1 allows", 0, 1) \
	X(converges, "in the end the replicas become equal, and garbage goes", 0, 1) \
	X(last_site, "once status is healthy in the end, this site is switched off", 0, 5)

/* X(name, text). In the text %u is a number and %t the type of a message. A host is an access server.
 * A number after "server", "host", "file" or "site" is checked against the settings. */
#define SCRIPT_STEPS(X) \
	X(WRITE, "on host %u, in file %u at unit %u, a program writes %u units") \
	X(WRITE_SYNC, "on host %u, in file %u at unit %u, a program writes and syncs %u units") \
	X(PUNCH, "on host %u, in file %u at unit %u, a program discards %u units") \
	X(READ, "on host %u, in file %u at unit %u, a program reads %u units") \
	X(TRUNCATE, "on host %u a program truncates file %u to %u units") \
	X(SYNC, "on host %u a program syncs file %u") \
	X(STAT, "on host %u a program asks for the size of file %u") \
	X(CLOSE, "on host %u a program closes file %u") \
	X(SEEK, "on host %u, in file %u at unit %u, a program looks for data in %u units") \
	X(SNAPSHOT, "on host %u a snapshot of file %u is taken") \
	X(CLONE, "on host %u file %u is cloned") \
	X(READ_SNAPSHOT, "on host %u a program reads snapshot %u") \
	X(DELETE_SNAPSHOT, "on host %u snapshot %u is deleted") \
	X(WAIT, "%u ms pass") \
	X(AWAIT_PROGRAMS, "the programs finish, or %u ms pass") \
	X(AWAIT_MESSAGE, "server %u sends a %t, or %u ms pass") \
	X(KILL, "server %u is killed") \
	X(POWER_CUT, "server %u loses power") \
	X(START, "server %u starts") \
	X(RESTART, "the keeper of host %u replaces its access server within %u ms") \
	X(PAUSE, "server %u is stopped for %u ms") \
	X(ISOLATE, "server %u is cut off from all others") \
	X(CUT_VOTERS, "server %u is cut off from the voters") \
	X(CUT_DATA, "server %u is cut off from all but the voters") \
	X(CUT_PAIR, "server %u is cut off from server %u") \
	X(MEND_PAIR, "server %u reaches server %u again") \
	X(MEND, "server %u reaches all others again") \
	X(CUT_SITES, "the link between sites %u and %u is cut") \
	X(MEND_SITES, "the link between sites %u and %u is mended") \
	X(DROP, "server %u loses every %t") \
	X(DELAY, "for server %u every %t takes %u ms longer") \
	X(PASS, "the messages of server %u pass again") \
	X(SLOW_DISK, "every sync of the disk of server %u takes %u ms") \
	X(FILL, "the disk of server %u is full but for %u KiB") \
	X(UNFILL, "the disk of server %u has space again") \
	X(CHECKPOINT, "server %u writes a checkpoint") \
	X(SCRUB, "server %u begins a scrub") \
	X(LOSE_DISK, "server %u loses power, and gets an empty disk") \
	X(KEEP_IMAGE, "an image of the disk of server %u is kept") \
	X(ROLL_BACK, "server %u loses power, and its disk goes back to that image") \
	X(KEEP_INDEX, "the records of the index of server %u are kept") \
	X(DAMAGE_INDEX, "in the index of server %u, records with the letter %u get damage %u, by draw %u") \
	X(DAMAGE_JOURNAL, "server %u loses power, and its journal gets damage %u, by draw %u") \
	X(ROT, "on server %u, in file %u, page %u rots") \
	X(BREAK, "on server %u, in file %u, page %u becomes unreadable") \
	X(ROT_ATTRIBUTES, "on server %u the attribute records rot") \
	X(ROT_LOG, "on server %u the intent logs rot") \
	X(KEEP_CATALOG, "server %u has pages of its catalog that a lost write will leave") \
	X(CATALOG_LOSES, "the catalog of server %u loses %u records from number %u on") \
	X(CATALOG_FLIPS, "the catalog of server %u flips bit %u of record number %u") \
	X(CATALOG_GOES_BACK, "the catalog of server %u has the old versions of %u records from number %u on") \
	X(CATALOG_CRASHES, "the catalog of server %u crashes the reader of %u records from number %u on") \
	X(LOG_ROTS, "server %u loses power, and starts with damage in page %u of its log") \
	X(DRAIN, "server %u is drained") \
	X(UNDRAIN, "the drain of server %u is undone") \
	X(ADD, "server %u is added") \
	X(MOVE, "host %u moves file %u from site %u to site %u") \
	X(COPIES, "the policy becomes %u copies") \
	X(LINKS, "the policy for links becomes number %u") \
	X(DISK_CLASS, "server %u gets class %u") \
	X(PROJECT_CLASS, "the project gets class %u") \
	X(ACCEPT_LOSS, "the operator accepts the loss of file %u") \
	X(TAKE_OVER, "the operator takes over from the home") \
	X(UPGRADE, "server %u gets the new release") \
	X(RAISE_LEVEL, "the operator raises the level") \
	X(COPY_CATALOG, "a copy of the catalog is kept") \
	X(RESTORE, "all voters are lost, and the copy is restored") \
	X(RESTORE_KILLED, "all voters are lost, and the restore is killed after %u questions") \
	X(RESTORE_CUT, "all voters are lost, and after %u questions of the restore server %u dies")

struct script_settings {
#define X(field, ...) uint32_t field;
	SCRIPT_SETTINGS(X)
#undef X
};

enum step_kind {
#define X(name, text) STEP_##name,
	SCRIPT_STEPS(X)
#undef X
		STEP_KINDS
};

struct step {
	enum step_kind kind;
	uint32_t arg[STEP_ARGS];
};

struct script {
	bool given; /* the run plays these steps; otherwise it draws them, and notes them here */
	struct script_settings settings;
	unsigned steps;
	struct step step[SCRIPT_STEPS_MAX];
};

extern const struct script_settings script_defaults;

void step_format(const struct step *s, char *out, size_t size);
void script_write(const struct script *s, FILE *to);
/* Lines that begin with # are comments. False: it has said on stderr which line is wrong. */
MUST_CHECK bool script_read(struct script *out, const char *path);
/* Takes out what script_read() would refuse. True if that has changed the script. */
bool script_prune(struct script *s);
