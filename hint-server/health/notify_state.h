/* The state of notifications is one object, of which any part may be missing:
 *
 *   "mail"     [address]
 *   "after_s"  the delay of errors
 *   "test"     {"id", "ms"}: the last request for a test
 *   "told"     {mark: ms}: events that some voter has mailed
 *   "voters"   {id: {"ms": its last report, "failure", "new": it has made none, and is expected since "ms"}}
 *
 * Times are those of the leader's wall clock. Answers have ages instead, so the voters' clocks do not count. */
#pragma once

#include "hint-server/catalog/notify.h"
#include "hint-server/quorum/state.h"

#include <stdio.h>

#define NOTIFY_ID_BYTES 12

static inline json_int_t notify_now_ms(struct hint *h)
{
	return (json_int_t)(h->env->wall(h->env) / (uint64_t)NSEC_MSEC);
}

static inline json_int_t notify_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

static inline const char *notify_text(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text ? text : "";
}

static inline json_t *notify_stored_state(struct hint *h)
{
	const struct span text = catalog_notify(h->catalog).state;
	json_t *o = text.len ? json_loadb((const char *)text.p, text.len, 0, NULL) : NULL;

	if (json_is_object(o))
		return o;
	json_decref(o);
	return json_object();
}

static inline const char *notify_id_text(json_int_t id, char out[NOTIFY_ID_BYTES])
{
	snprintf(out, NOTIFY_ID_BYTES, "%" PRIu32, (server_id_t)id);
	return out;
}

static inline json_t *notify_voter_report(const json_t *state, json_int_t id)
{
	char key[NOTIFY_ID_BYTES];

	return json_object_get(json_object_get(state, "voters"), notify_id_text(id, key));
}
