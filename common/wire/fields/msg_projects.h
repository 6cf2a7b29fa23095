/* The part of msg.h that is about projects (docs/reference/projects.md). */
#pragma once

#include "common/base/project.h"

#define MSG_PROJECT_QUERIES(M) \
	M(q_share, 179, MSG_Q_SHARE, 26) /* -> r_share: the asker's part of a project's limits */ \
	M(q_exports, 178, MSG_OP, 26) /* -> r_bytes: EXPORT_BYTES each; next: as heartbeat_reply.exports */

#define MSG_PROJECT_CHANGES(M, L) \
	M(op_usage, 177, MSG_OP_USAGE, 26) /* -> r_loan: what held files store, and leave to store more */ \
	L(op_project, 176, MSG_OP_PROJECT, 26) /* a project is made, changed or removed */ \
	L(op_purge, 175, MSG_OP_UNLINK, 26) /* a name goes, in a project that is being removed */

#define MSG_PROJECT_REPLIES(M) M(r_share, 174, MSG_R_SHARE, 26) M(r_loan, 173, MSG_R_LOAN, 26)

/* ops, bytes: done in the last `ms`, of which requests have waited for `throttled_ms`. round: the same in a
 * repeated question. short_of: enum share_short. has_ops, has_bytes: the last answer. */
#define MSG_Q_SHARE(X) \
	OP_FIELDS(X) X(u16, project) X(u32, round) X(u32, ms) X(u64, ops) X(u64, bytes) X(u32, throttled_ms) \
	X(u8, short_of) X(u64, has_ops) X(u64, has_bytes)
#define MSG_R_SHARE(X) REPLY_FIELDS(X) X(u64, ops) X(u64, bytes) /* a second; 0: there is no limit */
/* files: USAGE_BYTES each. Of the loan, in pages: `keep` is what is left of the last one, and is being used;
 * `need` is what a waiting write takes; `want` is what is welcome. used: as in op_hold, or 0. */
#define MSG_OP_USAGE(X) \
	OP_FIELDS(X) X(u16, project) X(u64, keep) X(u64, need) X(u64, want) X(u64, used) X(span, files) \
	X(span, retained, 27) /* empty, or a u64 for each of the files: its retained pages */ \
	X(span, partial, 30) /* empty, or a u8 for each: 1 if its recovery could not count all of it */
/* pages: by so many the session's files may grow beyond what the request reported. */
#define MSG_R_LOAN(X) REPLY_FIELDS(X) X(u64, pages) X(u8, has_quota)
/* what: enum project_word. nonce: the same in a repeated order. given: enum project_setting. The settings are
 * as in struct catalog_project; nfs has EXPORT_PREFIX_BYTES for each network. */
#define MSG_OP_PROJECT(X) \
	OP_FIELDS(X) X(u8, what) X(span, name) X(u64, nonce) X(u64, now) X(u8, given) X(u64, quota_pages) \
	X(u64, files_max) X(u64, iops) X(u64, rate) X(u64, sites) X(span, nfs) \
	X(span, class, 29) /* empty: it stays */

#define USAGE_BYTES 24 /* u64 id, u64 epoch, u64 pages */
#define EXPORT_PREFIX_BYTES 18 /* u8 family, u8 bits, the address */
#define EXPORT_BYTES (2 + EXPORT_PREFIX_BYTES) /* u16 project first */

enum share_short { SHORT_OF_OPS = 1, SHORT_OF_BYTES = 2 };
enum project_word {
	PROJECT_CREATE = 1,
	PROJECT_SET = 2,
	PROJECT_REMOVE = 3, /* if it is empty */
	PROJECT_PURGE = 4,  /* with all its files */
};
enum project_setting {
	SETTING_QUOTA = 1, SETTING_FILES = 2, SETTING_IOPS = 4, SETTING_RATE = 8,
	SETTING_SITES = 16, SETTING_NFS = 32,
};
