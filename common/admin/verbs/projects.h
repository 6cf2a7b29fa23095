/* The verbs that make, change, remove and show projects. */
#pragma once

#include "common/admin/status/names.h"
#include "common/admin/verb.h"

/* clang-format off */
/* Only the settings that are given change. 0 and an empty list lift a restriction. */
#define PROJECT_ORDER_FIELDS(X) \
	X(NUMBER, what) /* enum project_word */ \
	X(NUMBER, nonce, DEFAULTED) \
	X(NUMBER, quota_bytes, OPTIONAL) X(NUMBER, files_max, OPTIONAL) \
	X(NUMBER, iops, OPTIONAL) X(NUMBER, rate, OPTIONAL) \
	X(TEXTS, sites, OPTIONAL, STRICT) X(TEXTS, nfs, OPTIONAL, STRICT) \
	X(TEXT, class, OPTIONAL, STRICT) /* see classes.h */ \
	X(TEXT, name)
SCHEMA(project_order, PROJECT_ORDER_FIELDS);
ADMIN_VERB(project_change, "project", project_order, no_fields, .level = LEVEL_PROJECTS);

#define PROJECT_SUMMARY_FIELDS(X) \
	X(TEXT, name) X(NUMBER, number) X(FLAG, removing) \
	X(NUMBER, bytes) X(NUMBER, quota_bytes, DOC("this and the other limits are 0 if there is none")) \
	X(NUMBER, files) X(NUMBER, files_max) \
	X(NUMBER, ops_per_second) X(NUMBER, iops) \
	X(NUMBER, bytes_per_second) X(NUMBER, rate) \
	X(NUMBER, throttled_permille) X(NUMBER, throttled_ms) \
	X(TEXTS, sites, DOC("empty if all are allowed")) \
	X(TEXT, class, OPTIONAL, DOC("if the cluster has disk classes")) \
	X(TEXT, former_class, OPTIONAL, DOC("while its files are moving from there"))
SCHEMA(project_summary, PROJECT_SUMMARY_FIELDS);
#define PROJECT_LIST_REPLY_FIELDS(X) X(LIST(project_summary), projects)
SCHEMA(project_list_reply, PROJECT_LIST_REPLY_FIELDS);
ADMIN_VERB(project_list, "project-list", no_fields, project_list_reply, .level = LEVEL_PROJECTS,
           .for_members = true);

#define PROJECT_MEMBER_FIELDS(X) \
	X(ID, id) X(ENUM(server_kind), kind) X(ENUM(server_state), state) X(TEXT, site) X(TEXT, addr)
SCHEMA(project_member, PROJECT_MEMBER_FIELDS);
#define PROJECT_DETAILS_FIELDS(X) \
	X(INLINE(project_summary), summary) \
	X(NUMBER, data_sites) X(TEXT, safety) \
	X(NUMBER, outside, DOC("replicas in other sites")) \
	X(FLAG, old_sites_in_use) X(FLAG, isolated) X(TEXTS, nfs) \
	X(TEXTS, sites_outside_class, OPTIONAL, DOC("where disks of other classes have its data")) \
	X(LIST(project_member), members)
SCHEMA(project_details, PROJECT_DETAILS_FIELDS);
#define PROJECT_QUERY_FIELDS(X) X(TEXT, name)
SCHEMA(project_query, PROJECT_QUERY_FIELDS);
ADMIN_VERB(project_show, "project-show", project_query, project_details, .level = LEVEL_PROJECTS,
           .for_members = true);
