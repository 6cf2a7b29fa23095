/* The state of notifications in the catalog, of which any part may be missing. Times are those of the leader's
 * wall clock. Answers have ages instead, so the voters' clocks do not count. */
#pragma once

#include "common/admin/verbs/notify.h"
#include "hint-server/catalog/notify.h"
#include "hint-server/quorum/state.h"

/* clang-format off */
#define VOTER_REPORT_FIELDS(X) \
	X(TEXT, id, MAP_KEY) X(SIGNED, ms, DEFAULTED) X(TEXT, failure, OPTIONAL) \
	X(FLAG, is_new, JSON_KEY("new"), OPTIONAL) /* it has made no report, and is expected since `ms` */
SCHEMA(voter_report, VOTER_REPORT_FIELDS);

#define NOTIFY_RECORD_FIELDS(X) \
	X(TEXTS, mail, OPTIONAL) X(SIGNED, after_s, OPTIONAL) /* the delay of errors */ \
	X(SIGNED, remind_s, OPTIONAL) /* 0: off; missing: the default */ \
	X(SIGNED, test_id, JSON_KEY("test.id"), OPTIONAL) X(SIGNED, test_ms, JSON_KEY("test.ms"), OPTIONAL) \
	X(MAP(named_number), told, OPTIONAL, ISOLATED) /* the marks of mailed events, with their times */ \
	X(MAP(voter_report), voters, OPTIONAL)
SCHEMA(notify_record, NOTIFY_RECORD_FIELDS);
/* clang-format on */

static inline int64_t notify_now_ms(struct hint *h)
{
	return (int64_t)(h->env->wall(h->env) / (uint64_t)NSEC_MSEC);
}

static inline void notify_stored_state(struct hint *h, struct arena *a, struct notify_record *out)
{
	const struct span text = catalog_notify(h->catalog).state;

	FROM_JSON_TEXT(notify_record, a, text.p, text.len, out);
}

static inline const char *notify_id_text(struct arena *a, server_id_t id)
{
	return arena_printf(a, "%" PRIu32, id);
}
