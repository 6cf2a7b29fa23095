/* The leader's verbs for what the operator chooses for the whole cluster. */
#pragma once

#include "common/admin/status/names.h"
#include "common/admin/verb.h"

#define COMPRESSION_POLICIES(X) X(COMPRESSION_POLICY_OFF, "off") X(COMPRESSION_POLICY_ON, "on")
SCHEMA_ENUM(compression_policy, COMPRESSION_POLICY_UNKNOWN, COMPRESSION_POLICIES);

#define LINKS_POLICY_NAMES(X) \
	X(LINKS_POLICY_UPLINK, "uplink") X(LINKS_POLICY_PAIRS, "pairs") X(LINKS_POLICY_DIRECT, "direct")
SCHEMA_ENUM(links_policy, LINKS_POLICY_UNKNOWN, LINKS_POLICY_NAMES);

/* A reply has these from LEVEL_POLICY_TIMES on. */
#define POLICY_TIME_FIELDS(X) \
	X(NUMBER, scrub_every_s, OPTIONAL, STRICT, DOC("0: never")) \
	X(NUMBER, rebuild_after_s, OPTIONAL, STRICT, DOC("0: never")) \
	X(NUMBER, trash_s, OPTIONAL, STRICT, DOC("0: off"))

#define CLUSTER_POLICY_FIELDS(X) \
	X(ENUM(alone_policy), alone) \
	X(TEXT, prefer) \
	X(TEXT, verdict) \
	X(FLAG, applies, DOC("exactly two sites have core servers")) \
	X(ENUM(compression_policy), compression, DEFAULTED) \
	POLICY_TIME_FIELDS(X) \
	X(NUMBER, copies, OPTIONAL, DOC("3 or 4, as it is set; from level 29 on")) \
	X(FLAG, copies_apply, OPTIONAL, DOC("exactly two sites have core servers, at least two each")) \
	X(TEXT, copies_obstacle, OPTIONAL, DOC("why four copies are set, but have no effect")) \
	X(ENUM(links_policy), links, OPTIONAL, DOC("how large writes travel; from level 30 on")) \
	X(FLAG, changed, OPTIONAL, DOC("not in the status"))
SCHEMA(cluster_policy, CLUSTER_POLICY_FIELDS);

/* What is absent stays as it is. The words are the operator's, and the leader judges them. */
#define POLICY_REQUEST_FIELDS(X) \
	X(TEXT, alone, OPTIONAL) \
	X(TEXT, prefer, OPTIONAL) \
	X(TEXT, compression, OPTIONAL, STRICT) \
	POLICY_TIME_FIELDS(X) \
	X(NUMBER, copies, OPTIONAL, STRICT) \
	X(TEXT, links, OPTIONAL, STRICT) \
	X(FLAG, confirm, OPTIONAL) /* of fewer copies */
SCHEMA(policy_request, POLICY_REQUEST_FIELDS);

/* The first reads only `alone` and `prefer`, the second also `compression`, the third also the times, the
 * fourth also `copies`, and the last all. They are several verbs because an older leader would ignore a key
 * that it does not know. */
ADMIN_VERB(policy, "policy", policy_request, cluster_policy, .level = LEVEL_QUORUMS);
ADMIN_VERB(policy_compression, "policy-compression", policy_request, cluster_policy,
           .level = LEVEL_COMPRESSION);
ADMIN_VERB(policy_times, "policy-times", policy_request, cluster_policy, .level = LEVEL_POLICY_TIMES);
ADMIN_VERB(policy_copies, "policy-copies", policy_request, cluster_policy, .level = LEVEL_FOUR_COPIES);
ADMIN_VERB(policy_links, "policy-links", policy_request, cluster_policy, .level = LEVEL_RELAYS);

#define PAUSE_REQUEST_FIELDS(X) X(NUMBER, seconds, DEFAULTED) /* 0 ends the pause */
SCHEMA(pause_request, PAUSE_REQUEST_FIELDS);
#define PAUSE_REPLY_FIELDS(X) \
	X(FLAG, changed, DOC("false if there was no pause to end")) \
	X(NUMBER, paused_s, DOC("the length of the pause"))
SCHEMA(pause_reply, PAUSE_REPLY_FIELDS);
ADMIN_VERB(rebuild_pause, "rebuild-pause", pause_request, pause_reply, .level = LEVEL_REBUILD);
