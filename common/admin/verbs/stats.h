/* A server's release, state and counters. Every server answers for itself, and to a member only if it belongs
 * to her project. A section of counters that no code reads by name is a map. */
#pragma once

#include "common/admin/status/names.h"
#include "common/admin/verbs/store.h"

#define STATS_ADD(arena, section, key, number) (void)LIST_NEW(arena, section, .name = (key), .value = (number))

#define STATS_TLS_FIELDS(X) \
	X(TEXT, mode, DOC("off, offered or demanded")) \
	X(NUMBER, stored_version, DOC("of the cluster's trust")) \
	X(NUMBER, generation, DOC("of the certificate in use")) \
	X(FLAG, ca_key) \
	X(NUMBER, encrypted, DOC("connections")) \
	X(NUMBER, clear) \
	X(NUMBER, local, DEFAULTED) \
	X(NUMBER, outdated, DOC("connections with an earlier certificate")) \
	X(TEXT, failure, OPTIONAL)
SCHEMA(stats_tls, STATS_TLS_FIELDS);

/* clang-format off */
#define STATS_SESSION_FIELDS(X) \
	X(NUMBER, id) X(FLAG, valid) X(FLAG, outvoted, DEFAULTED) \
	X(NUMBER, heartbeats) X(NUMBER, answered) X(NUMBER, senseless) X(NUMBER, opened) X(NUMBER, ended) \
	X(NUMBER, hint_changes) X(NUMBER, calls) X(NUMBER, resent) X(NUMBER, waiting) X(NUMBER, waiting_peak)
SCHEMA(stats_session, STATS_SESSION_FIELDS);

#define STATS_VOTE_FIELDS(X) \
	X(FLAG, leads) X(ID, leader) X(NUMBER, term) X(NUMBER, commit) X(NUMBER, applied) \
	X(NUMBER, voters) X(NUMBER, voters_heard)
SCHEMA(stats_vote, STATS_VOTE_FIELDS);

#define STATS_KEEPER_FIELDS(X) \
	X(NUMBER, restarts) X(NUMBER, crashes) X(NUMBER, crashed_ms_ago, OPTIONAL) X(FLAG, runs_previous) \
	X(FLAG, is_old, JSON_KEY("old"), OPTIONAL, DOC("it would not replace a server that hangs"))
SCHEMA(stats_keeper, STATS_KEEPER_FIELDS);

#define STATS_MOUNT_FIELDS(X) \
	X(TEXT, on) X(FLAG, mounted) X(NUMBER, calls) X(NUMBER, in_flight) X(NUMBER, inodes_known) \
	X(NUMBER, sizes_told) X(NUMBER, invalidations) X(NUMBER, interrupts)
SCHEMA(stats_mount, STATS_MOUNT_FIELDS);

#define STATS_NFS_FIELDS(X) \
	X(NUMBER, connections) X(NUMBER, refused) X(NUMBER, calls) X(NUMBER, in_flight) X(NUMBER, repeated) \
	X(NUMBER, reply_cache_bytes, DEFAULTED) X(NUMBER, stale) X(NUMBER, files_written)
SCHEMA(stats_nfs, STATS_NFS_FIELDS);

#define STATS_NBD_FIELDS(X) \
	X(NUMBER, connections) X(TEXT, directory) X(NUMBER, sockets) X(NUMBER, clients) X(NUMBER, writers) \
	X(NUMBER, requests) X(NUMBER, in_flight) X(NUMBER, reconnects) X(NUMBER, refused) X(NUMBER, malformed)
SCHEMA(stats_nbd, STATS_NBD_FIELDS);
/* clang-format on */

#define SERVER_STATS_FIELDS(X) \
	X(ID, server) \
	X(ENUM(server_kind), kind) \
	X(TEXT, version) \
	X(TEXT, commit, DEFAULTED) \
	X(NUMBER, level_known, DEFAULTED) \
	X(NUMBER, level, DEFAULTED, DOC("of the cluster")) \
	X(FLAG, old_program, DOC("its program was replaced since it started")) \
	X(TEXT, site) \
	X(TEXT, address, DOC("on which it listens")) \
	X(NUMBER, up_seconds) \
	X(NUMBER, checksummed_percent, OPTIONAL, DOC("of its index or catalog, from level 30 on")) \
	X(NUMBER, heap_bytes, DEFAULTED) \
	X(NUMBERS, unreached_hints, DEFAULTED) \
	X(MAP(named_number), buffers, ISOLATED) \
	X(MAP(named_number), loop, ISOLATED) \
	X(MAP(named_number), net, ISOLATED) \
	X(OBJECT(stats_tls), tls, DEFAULTED) \
	X(MAP(named_number), log, ISOLATED) \
	X(OBJECT(stats_session), session, OPTIONAL, DOC("hint servers have none")) \
	X(OBJECT(stats_vote), vote, OPTIONAL, DOC("of a hint server")) \
	X(FLAG, http_any_name, OPTIONAL) \
	X(MAP(named_number), replica, OPTIONAL, ISOLATED, DOC("of a core server")) \
	X(OBJECT(core_space), space, OPTIONAL) \
	X(OBJECT(scrub_reply), scrub, OPTIONAL) \
	X(NUMBER, capacity_limit, OPTIONAL) \
	X(NUMBER, start, OPTIONAL) \
	X(NUMBER, journal, OPTIONAL) \
	X(NUMBER, damaged_blocks, OPTIONAL) \
	X(PATH, data_directory, OPTIONAL) \
	X(MAP(named_number), volume, OPTIONAL, ISOLATED, DOC("of an access server")) \
	X(OBJECT(stats_mount), mount, OPTIONAL, ISOLATED) \
	X(OBJECT(stats_nfs), nfs, OPTIONAL, ISOLATED) \
	X(OBJECT(stats_nbd), nbd, OPTIONAL, ISOLATED) \
	X(OBJECT(stats_keeper), keeper, OPTIONAL) \
	X(NUMBER, map, OPTIONAL)
SCHEMA(server_stats, SERVER_STATS_FIELDS);
ADMIN_VERB(stats, "stats", no_fields, server_stats, .for_members = true);

/* How many clients the front end with that key in the configuration has. */
static inline uint64_t stats_connections(const struct server_stats *stats, const char *front_end)
{
	if (strcmp(front_end, "nbd") == 0)
		return stats->nbd.connections;
	CHECK(strcmp(front_end, "nfs") == 0);
	return stats->nfs.connections;
}
