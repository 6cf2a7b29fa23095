/* Configuration files, in INI form (the inih library parses it): one for a machine, or one for a server.
 *
 *   [cluster]            what all servers of the cluster share
 *   id = 1               number of the cluster: servers of another one are refused
 *   name = demo          df(1) shows it as the source of the mounts
 *
 *   [site hiroshima]     one section per site: an L3 network
 *   id = 1               1 ... 64, never reused
 *   prefixes = 127.1.0.0/16 fd00:1::/32
 *
 *   [hint 18]            one section per hint server, by server id
 *   address = 127.1.0.8:7200  what others dial; it may have a name
 *   vote = yes
 *
 *   [machine]            the servers of this machine, in a line each: the file serves all of them
 *   address = 127.1.0.1  where they listen; unless given, where the hint server here does
 *   advertise = st1      where others reach them, if that differs
 *   site = hiroshima     unless it follows from the address
 *   hint = 18            its id, and behind it another place than /var/lib/distcloud/hint
 *   core = 11 /srv/disk1
 *   core2 = 12 /srv/disk2
 *   access = 19 /datastore  where it mounts
 *
 *   [server core2]       more of one of them: any key of [server] but id and kind
 *   capacity = 2TiB
 *
 *   [server]             instead of [machine]: the file is for this server alone; with neither, for commands
 *   id = 11
 *   kind = core          core, hint or access
 *   listen = 127.1.0.1:7100
 *   directory = /var/lib/distcloud/core
 *
 * keys.h has all keys. Sizes take KiB MiB GiB TiB, durations ms s min, from 1ms up. An unknown section or
 * key is an error. Comments begin with # or ;, at the start of a line or behind a blank; a value in "quotes"
 * may have both. Sections, keys, units and other fixed words may have any letter case. */
#pragma once

#include "common/base/log.h"
#include "common/config/keys.h"
#include "common/topology/map.h"

#define CONFIG_HINTS_MAX 15
#define CONFIG_PATH_MAX 1024
#define CONFIG_DOUBTS_MAX 8
#define CONFIG_WRONGS_MAX 16
#define CONFIG_HERE_MAX 32
#define CONFIG_NAME_MAX 16
#define CONFIG_SITE_NAME_MAX sizeof(((struct map_site *)0)->name)
#define CONFIG_NFS_CLIENTS_MAX 64 /* also of http_clients */
#define CONFIG_NBD_DIRECTORY "/run/distcloud-nbd"
#define CONFIG_NBD_DIRECTORY_MAX 76 /* a socket's path has 107 bytes at most */

struct config_hint {
	server_id_t id;
	char addr[ADDR_TEXT_MAX];
	bool vote;
	uint16_t site; /* by that name, or else by its address; 0: none of the sites */
	char site_name[CONFIG_SITE_NAME_MAX];
};

/* Whose NFS calls count as those of nobody (uid 65534). */
enum nfs_squash { NFS_SQUASH_NONE, NFS_SQUASH_ROOT, NFS_SQUASH_ALL };

/* A line of [machine]. */
struct config_here {
	char name[CONFIG_NAME_MAX]; /* "core2", whose service is distcloud@core2 */
	enum server_kind kind;
	unsigned number;            /* 1 for "core" */
	server_id_t id;
	char path[200];             /* its directory, or where it mounts; "": not given */
	char listen[ADDR_TEXT_MAX], advertise[ADDR_TEXT_MAX]; /* as far as this file says */
	unsigned line;
};

struct config_wrong {
	unsigned line;              /* 0: of no line */
	char text[256];
};

struct config {
	uint64_t cluster;
	char name[64];
	unsigned sites;
	struct map_site site[SITES_MAX];
	unsigned hints;
	struct config_hint hint[CONFIG_HINTS_MAX];

	/* [machine] */
	char address[ADDR_TEXT_MAX]; /* without port */
	char machine[MACHINE_NAME_MAX]; /* its name, also from [server]; "": the host name */
	char machine_advertise[ADDR_TEXT_MAX], machine_site[CONFIG_SITE_NAME_MAX]; /* "": not given */
	unsigned servers;
	struct config_here here[CONFIG_HERE_MAX];

	/* [server], or what [machine] and [server NAME] say of the server that is asked for; kind 0: neither */
	server_id_t id;
	enum server_kind kind;
	char listen[ADDR_TEXT_MAX];
	char advertise[ADDR_TEXT_MAX]; /* what others dial: listen, unless it is given */
	char directory[CONFIG_PATH_MAX];
	char data_directory[CONFIG_PATH_MAX]; /* "": the data is in `directory` */
	char mount[CONFIG_PATH_MAX];
	char mount_options[64]; /* of ro,nosuid,nodev,noexec, each at most once */
	bool mount_as_glusterfs; /* mount_type = fuse.glusterfs */
	project_t project;          /* the only one that it serves; 0: all */
	char project_name[PROJECT_NAME_BYTES];
	enum nfs_squash nfs_squash;
	unsigned nfs_version;       /* 0: all */
	struct prefix nfs_address;  /* with its host part; family 0: none */
	unsigned nfs_clients;
	struct prefix nfs_client[CONFIG_NFS_CLIENTS_MAX];
	char nbd_group[64];         /* a name or a number; "": only root may connect */
	char nbd_directory[CONFIG_NBD_DIRECTORY_MAX]; /* "": CONFIG_NBD_DIRECTORY */
	char http[ADDR_TEXT_MAX];   /* "": it serves none */
	unsigned http_clients;
	struct prefix http_client[CONFIG_NFS_CLIENTS_MAX];
	char http_names[200]; /* separated by blanks or commas; "": it answers to any */
	uint16_t own_site; /* by its name, or by the address */
	enum log_level log;
	uint8_t block_shift;
	bool fence_error;       /* on_fence = error, or wait:TIME */
	nsec_t fence_wait;      /* then: how long to wait before the error */
	/* A field for each VALUE of keys.h, with its default unless it is given. NSEC_NEVER: never. */
	CONFIG_KEYS(CONFIG_FIELD, CONFIG_SKIP)
	struct {
		CONFIG_KEYS(CONFIG_FLAG, CONFIG_SKIP)
	} given;

	unsigned wrongs; /* all that is wrong, if the file is refused */
	struct config_wrong wrong[CONFIG_WRONGS_MAX];
	/* Sentences about values that are probably mistakes, but accepted, since earlier releases did so. */
	unsigned doubts;
	char doubt[CONFIG_DOUBTS_MAX][640];
	/* As earlier releases read them, if that was different: they took # for a part of the value. */
	char name_before[200], directory_before[200], mount_before[200];
};

/* Reads `path`; if it has a [machine], then what all servers share, and the lines of that. Where an earlier
 * release took a comment for a part of a path, and that path exists, it is used on, with a doubt. 0, or a
 * negative errno with a sentence in `why`: what, where (path:line), what to do. -EINVAL for everything that
 * is wrong in the text. */
MUST_CHECK int config_load(struct config *c, const char *path, char *why, size_t why_size);
/* The same for text in memory; `path` is only named in messages. `name`: the server of [machine] that is asked
 * for, or "". Pure. */
MUST_CHECK int config_parse(struct config *c, const char *text, const char *name, const char *path,
                            char *why, size_t why_size);
/* As config_load, for one server: that of [server], or the one that [machine] calls `name`; NULL: its only one
 * of this kind. It must be of this kind, unless that is 0. */
MUST_CHECK int config_load_server(struct config *c, const char *path, const char *name, enum server_kind kind,
                                  char *why, size_t why_size);
/* The file of the server `name` of this machine: NAME.conf beside `path` if there is one, which then counts
 * alone; otherwise `path`. */
void config_find_file(const char *path, const char *name, char out[CONFIG_PATH_MAX]);
/* "core2" -> SERVER_CORE and 2. -EINVAL: no server is called so. */
MUST_CHECK int config_parse_name(const char *name, enum server_kind *kind, unsigned *number);

#define CONFIG_ANY_NAME /* completes "the page", without http_names */                                         \
	"answers to any host name, so a web site can read it through a visitor's browser: set http_names to "  \
	"its names, or to localhost"
/* Whether a hint server answers a request with this Host header, which may be NULL. */
bool config_answers_to(const struct config *c, const char *host);

const char *config_site_name(const struct config *c, uint16_t site); /* "?" if unknown */
const char *config_kind_name(enum server_kind kind);

/* Hint servers nearest first: those of `site`, then the others in the file's order. */
void config_hints_by_distance(const struct config *c, uint16_t site,
                              unsigned order[CONFIG_HINTS_MAX]);

/* "127.1.0.1:7100" or "[fd00::1]:7100" -> address text without port. -EINVAL. It may be a name. */
MUST_CHECK int config_split_address(const char *text, char *host, size_t host_size, uint16_t *port);
bool config_is_ip(const char *text); /* the same text, and no name stands in it */
bool config_is_name(const char *text);    /* a host name with a port */
bool config_is_address(const char *text); /* one of the two */
bool config_join_address(const char *host, unsigned port, char out[ADDR_TEXT_MAX]); /* false: too long */
MUST_CHECK int config_parse_size(const char *text, uint64_t *out);
MUST_CHECK int config_parse_duration(const char *text, nsec_t *out);
#define CONFIG_AMOUNT_BYTES 32
/* In the largest unit that gives a whole number. A duration is a multiple of 1 ms. */
void config_format_size(uint64_t bytes, char out[CONFIG_AMOUNT_BYTES]);
void config_format_duration(nsec_t time, char out[CONFIG_AMOUNT_BYTES]);
