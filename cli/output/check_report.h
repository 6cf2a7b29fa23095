/* The output of check: lines as they come, or one JSON object at the end. Findings go to standard error in both
 * cases. */
#pragma once

#include "cli/output/output.h"

#define CHECKED_CLUSTER_FIELDS(X) X(TEXT, id, DOC("as text, since it may have all 64 bits")) X(TEXT, name)
SCHEMA(checked_cluster, CHECKED_CLUSTER_FIELDS);
#define CHECKED_SITE_FIELDS(X) X(ID, id) X(TEXT, name) X(TEXTS, prefixes)
SCHEMA(checked_site, CHECKED_SITE_FIELDS);
#define CHECKED_HINT_FIELDS(X) X(ID, id) X(TEXT, addr) X(TEXT, site) X(FLAG, vote)
SCHEMA(checked_hint, CHECKED_HINT_FIELDS);
#define CHECKED_SERVER_FIELDS(X) \
	X(ID, id) X(TEXT, name) X(ENUM(server_kind), kind) X(TEXT, site) X(TEXT, addr) X(TEXT, advertise) \
	X(TEXT, directory) X(TEXT, data_directory, OPTIONAL, DOC("behind an SSD")) \
	X(TEXT, mount) X(FLAG, nfs) X(TEXT, file)
SCHEMA(checked_server, CHECKED_SERVER_FIELDS);

#define CHECKED_OWN_FIELDS(X) \
	X(ID, id) X(ENUM(server_kind), kind) X(TEXT, addr) X(FLAG, runs) \
	X(NUMBER, reached_from, DOC("so many machines")) X(TEXTS, unreached_from) X(NUMBER, sync_us, OPTIONAL)
SCHEMA(checked_own, CHECKED_OWN_FIELDS);
#define CHECKED_OTHER_FIELDS(X) X(ID, id) X(TEXT, addr) X(FLAG, reached) X(FLAG, answers)
SCHEMA(checked_other, CHECKED_OTHER_FIELDS);
#define CHECKED_TCP_FIELDS(X) X(TEXT, congestion) X(NUMBER, send_buffer) X(NUMBER, receive_buffer)
SCHEMA(checked_tcp, CHECKED_TCP_FIELDS);
#define CHECKED_LINK_FIELDS(X) \
	X(NUMBER, rtt_us) X(NUMBER, least_rtt_us) \
	X(NUMBER, packets_to) X(NUMBER, lost_to) X(NUMBER, packets_from) X(NUMBER, lost_from) \
	X(NUMBER, mtu, DOC("0 if it could not be measured")) X(FLAG, black_hole) X(SIGNED, clock_ahead_ms)
SCHEMA(checked_link, CHECKED_LINK_FIELDS);
#define CHECKED_MACHINE_FIELDS(X) \
	X(TEXT, host) X(TEXT, site) X(INLINE(checked_link), link, OPTIONAL) X(NUMBER, sync_us, OPTIONAL) \
	X(INLINE(checked_tcp), tcp, OPTIONAL)
SCHEMA(checked_machine, CHECKED_MACHINE_FIELDS);
#define BLOCKED_PATH_FIELDS(X) X(TEXT, from, DOC("a host")) X(TEXT, addr, DOC("of a core server"))
SCHEMA(blocked_path, BLOCKED_PATH_FIELDS);
#define CHECKED_RELAYS_FIELDS(X) X(NUMBER, paths, DOC("that were tried")) X(LIST(blocked_path), blocked)
SCHEMA(checked_relays, CHECKED_RELAYS_FIELDS);
#define CHECKED_NETWORK_FIELDS(X) \
	X(LIST(checked_own), own, DOC("this machine's servers")) X(LIST(checked_other), others) \
	X(LIST(checked_machine), machines) X(INLINE(checked_tcp), tcp) \
	X(OBJECT(checked_relays), relays, OPTIONAL, DOC("between core servers")) \
	X(NUMBER, commits_best, OPTIONAL, DOC("a second")) X(NUMBER, commits_worst, OPTIONAL, DOC("a second"))
SCHEMA(checked_network, CHECKED_NETWORK_FIELDS);

#define CHECK_RESULT_FIELDS(X) \
	X(TEXT, file) \
	X(TEXTS, notices, DOC("like warnings and errors, these also go to standard error")) \
	X(TEXTS, warnings, DOC("exit code 1")) X(TEXTS, errors, DOC("exit code 2")) \
	X(OBJECT(checked_cluster), cluster, OPTIONAL, DOC("with the next three, if the file can be read")) \
	X(LIST(checked_site), sites, OPTIONAL) X(LIST(checked_hint), hints, OPTIONAL) \
	X(LIST(checked_server), servers, OPTIONAL, DOC("those that the file configures")) \
	X(OBJECT(checked_network), network, OPTIONAL, DOC("with --network; lacks what could not be measured"))
SCHEMA(check_result, CHECK_RESULT_FIELDS);

enum report_level { REPORT_NOTICE, REPORT_WARNING, REPORT_ERROR };

struct report {
	const char *path;
	bool json;
	struct check_result result; /* its texts and lists are in ctl_arena() */
	enum report_level worst;
};

void report_begin(struct report *r, const char *path, bool json);
/* Returns the exit code for the worst finding. */
enum ctl_exit report_end(struct report *r);

const char *report_text(const char *text); /* a copy for the result, which outlives what was checked */
PRINTF(2, 3) void report_line(const struct report *r, const char *fmt, ...); /* unless it is JSON */
/* A finding is said once, even if it holds for several servers of a machine. */
PRINTF(3, 4) void report_say(struct report *r, enum report_level level, const char *fmt, ...);
void report_cluster(struct report *r, const struct config *c); /* with its sites and hint servers */
void report_server(struct report *r, const struct config *c);  /* of a [server] section */
/* A server of [machine], as read from `file`. */
void report_server_here(struct report *r, const struct config *c, const char *name, const char *file);
