/* Every configuration key, described once.
 *
 * A row gives the key its field in `struct config`, its parser and messages, its default and its limits. The
 * test `man` compares the rows with the manual pages. Servers read their configuration at the start only.
 *
 *   VALUE(name, type, kind, default, options)   a key of [server], stored in the field of that name
 *   OWN(section, name, kind, parser, options)   a key with a syntax of its own; the parser stores it
 *
 * type: SIZE (0 stands for the default), DURATION (1ms or more) or YES_NO.
 * kind: the server that has the key, CORE, ACCESS or HINT; otherwise ANY.
 * options: further fields of `struct config_key` (parser.h), such as `.least`, `.never` and `.check`.
 * Limits are checked in the order of the rows, up to the first that is broken. */
#pragma once

#include "common/base/types.h"

#define CONFIG_KiB ((uint64_t)1 << 10)
#define CONFIG_MiB ((uint64_t)1 << 20)
#define CONFIG_GiB ((uint64_t)1 << 30)
#define CONFIG_TiB ((uint64_t)1 << 40)
#define CONFIG_ms NSEC_MSEC
#define CONFIG_s NSEC_SEC
#define CONFIG_min (60 * NSEC_SEC)

#define CONFIG_KEYS(VALUE, OWN) \
	OWN(CLUSTER, id, ANY, config_take_cluster_id) \
	OWN(CLUSTER, name, ANY, config_take_cluster_name) \
	OWN(SITE, id, ANY, config_take_site_id) \
	OWN(SITE, prefixes, ANY, config_take_prefixes) \
	OWN(HINT, address, ANY, config_take_hint_address) \
	OWN(HINT, vote, ANY, config_take_vote) \
	OWN(HINT, site, ANY, config_take_hint_site) \
	OWN(MACHINE, name, ANY, config_take_machine_name) \
	OWN(MACHINE, address, ANY, config_take_machine_address) /* its other lines name servers: machine.c */ \
	OWN(MACHINE, advertise, ANY, config_take_machine_advertise) \
	OWN(MACHINE, site, ANY, config_take_machine_site) \
	/* --- all servers --- */ \
	OWN(SERVER, id, ANY, config_take_server_id, .from_machine = true) \
	OWN(SERVER, kind, ANY, config_take_kind, .from_machine = true) \
	OWN(SERVER, listen, ANY, config_take_listen) \
	OWN(SERVER, advertise, ANY, config_take_advertise) \
	OWN(SERVER, site, ANY, config_take_server_site) \
	OWN(SERVER, directory, ANY, config_take_directory) \
	OWN(SERVER, log, ANY, config_take_log) \
	/* access: limit of the whole process; core, hint: budget of bulk buffers */ \
	VALUE(memory, SIZE, ANY, 512 * CONFIG_MiB, .check = config_check_memory) \
	/* --- core servers --- */ \
	OWN(SERVER, machine, CORE, config_take_machine_name) \
	OWN(SERVER, data_directory, CORE, config_take_data_directory) \
	VALUE(capacity, SIZE, CORE, 0) /* 0: the size of the file system */ \
	VALUE(journal, SIZE, CORE, 256 * CONFIG_MiB) \
	VALUE(cache, SIZE, CORE, 128 * CONFIG_MiB, .check = config_check_cache) \
	/* --- access servers --- */ \
	OWN(SERVER, mount, ACCESS, config_take_mount) \
	OWN(SERVER, mount_type, ACCESS, config_take_mount_type) \
	OWN(SERVER, mount_options, ACCESS, config_take_mount_options, .others_ignore = true) \
	OWN(SERVER, project, ACCESS, config_take_project) \
	VALUE(nfs, YES_NO, ACCESS, false, .protocol = "NFS") \
	OWN(SERVER, nfs_clients, ACCESS, config_take_nfs_clients) \
	OWN(SERVER, nfs_address, ACCESS, config_take_nfs_address) \
	OWN(SERVER, nfs_version, ACCESS, config_take_nfs_version) \
	OWN(SERVER, nfs_squash, ACCESS, config_take_nfs_squash) \
	VALUE(nbd, YES_NO, ACCESS, false, .protocol = "NBD") \
	OWN(SERVER, nbd_group, ACCESS, config_take_nbd_group) \
	OWN(SERVER, nbd_directory, ACCESS, config_take_nbd_directory) \
	OWN(SERVER, block, ACCESS, config_take_block) \
	OWN(SERVER, on_fence, ACCESS, config_take_on_fence) \
	VALUE(buffer, SIZE, ACCESS, 0, .check = config_check_buffer) /* write buffer; 0: half of memory */ \
	VALUE(stale_after, DURATION, ACCESS, 1 * CONFIG_s) \
	VALUE(follow_writer, DURATION, ACCESS, 2 * CONFIG_min, .never = true) \
	VALUE(move_rate, SIZE, ACCESS, 0) /* bytes a second for background copies; 0: no limit */ \
	/* --- hint servers --- */ \
	OWN(SERVER, http, HINT, config_take_http) \
	OWN(SERVER, http_clients, HINT, config_take_http_clients) \
	OWN(SERVER, http_names, HINT, config_take_http_names) \
	/* A heartbeat goes out every 200 ms: shorter leases would expire between two. */ \
	VALUE(shared, DURATION, HINT, 800 * CONFIG_ms, .least = 500 * CONFIG_ms) \
	VALUE(session, DURATION, HINT, 5 * CONFIG_s, .check = config_check_session) \
	VALUE(election, DURATION, HINT, 500 * CONFIG_ms) \
	VALUE(voter_log, SIZE, HINT, 64 * CONFIG_MiB, .least = 64 * CONFIG_MiB) \
	VALUE(catalog, SIZE, HINT, 16 * CONFIG_GiB, .least = 256 * CONFIG_MiB) /* the file is sparse */ \
	VALUE(follow, DURATION, HINT, 10 * CONFIG_s, .never = true) \
	VALUE(recover_after, DURATION, HINT, 10 * CONFIG_min) \
	VALUE(backup_every, DURATION, HINT, 1 * CONFIG_min, .never = true) \
	VALUE(rebalance_after, DURATION, HINT, 10 * CONFIG_min, .never = true)

#define CONFIG_TYPE_SIZE uint64_t
#define CONFIG_TYPE_DURATION nsec_t
#define CONFIG_TYPE_YES_NO bool

#define CONFIG_SKIP(...)
#define CONFIG_FIELD(name, type, ...) CONFIG_TYPE_##type name;
#define CONFIG_FLAG(name, ...) bool name;
#define CONFIG_DEFAULT(name, type, kind, usual, ...) .name = (usual),

/* For state machines whose caller has no configuration file, as in the simulator. */
static const struct {
	CONFIG_KEYS(CONFIG_FIELD, CONFIG_SKIP)
} config_defaults = {CONFIG_KEYS(CONFIG_DEFAULT, CONFIG_SKIP)};
