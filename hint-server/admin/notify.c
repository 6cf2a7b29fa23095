/* The leader's part of notifications. It keeps the addresses, and what the voters' machines report. Those
 * decide and send by themselves (cli/notify/README.md). Every step may be repeated. */
#include "common/admin/mail_address.h"
#include "common/base/text.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/health/notify_state.h"

#include <stdlib.h>

#define MARK_KEPT_MS (86400 * 1000)
#define FAILURE_BYTES 200

/* One from the future is from a clock that was ahead. It must not keep anybody from mailing. */
static bool mark_counts(struct hint *h, const json_t *ms)
{
	const json_int_t age = notify_now_ms(h) - json_integer_value(ms);

	return age >= 0 && age < MARK_KEPT_MS;
}

/* --- the steps; each returns NULL, or why it is refused --- */

static const char *step_set(json_t *state, const json_t *args)
{
	json_t *mail = json_object_get(args, "mail"), *after = json_object_get(args, "after_s"), *one;
	size_t i;

	if (mail && (!json_is_array(mail) || json_array_size(mail) > NOTIFY_ADDRESSES_MAX))
		return "these are too many mail addresses";
	json_array_foreach(mail, i, one)
		if (!json_is_string(one) || !notify_is_address(json_string_value(one)))
			return "one of these is no mail address";
	if (after && (json_integer_value(after) < 1 || json_integer_value(after) > NOTIFY_AFTER_MAX_S))
		return "the delay is from a second to a day";
	if (mail && json_array_size(json_object_get(state, "mail")) == 0)
		(void)json_object_del(state, "voters"); /* they had no reason to report */
	if (mail && !json_equal(mail, json_object_get(state, "mail"))) {
		(void)json_object_set(state, "mail", mail);
		(void)json_object_del(state, "told");
	}
	if (after)
		(void)json_object_set(state, "after_s", after);
	return NULL;
}

static const char *step_test(struct hint *h, json_t *state, const json_t *args)
{
	const json_int_t id = notify_number(args, "id");

	if (id != notify_number(json_object_get(state, "test"), "id"))
		(void)json_object_set_new(state, "test",
		                          json_pack("{s:I, s:I}", "id", id, "ms", notify_now_ms(h)));
	return NULL;
}

static void add_marks(struct hint *h, json_t *state, const json_t *marks)
{
	json_t *told = json_object(), *one;
	const char *mark;
	size_t i;

	json_array_foreach(marks, i, one)
		if (json_string_length(one) == NOTIFY_MARK_BYTES - 1 && i < NOTIFY_MARKS_MAX)
			admin_put(told, json_string_value(one), (uint64_t)notify_now_ms(h));
	json_object_foreach(json_object_get(state, "told"), mark, one)
		if (mark_counts(h, one) && !json_object_get(told, mark) &&
		    json_object_size(told) < NOTIFY_MARKS_MAX)
			(void)json_object_set(told, mark, one);
	(void)json_object_set_new(state, "told", told);
}

static const char *step_report(struct hint *h, json_t *state, const json_t *args)
{
	char key[NOTIFY_ID_BYTES], failure[FAILURE_BYTES];
	json_t *report = json_pack("{s:I}", "ms", notify_now_ms(h));

	admin_put_text(report, "failure", text_escape(failure, sizeof(failure), notify_text(args, "failure")));
	if (!json_object_get(state, "voters"))
		(void)json_object_set_new(state, "voters", json_object());
	(void)json_object_set_new(json_object_get(state, "voters"),
	                          notify_id_text(notify_number(args, "id"), key), report);
	add_marks(h, state, json_object_get(args, "told"));
	return NULL;
}

/* Forgets those that have lost their vote, and begins to wait for new ones. */
static void follow_votes(struct hint *h, json_t *state)
{
	json_t *voters = json_object();

	FOR_EACH_VOTER(h, v) {
		json_t *report = json_incref(notify_voter_report(state, v->id));
		char key[NOTIFY_ID_BYTES];

		if (!report)
			report = json_pack("{s:I, s:b}", "ms", notify_now_ms(h), "new", true);
		if (v->vote)
			(void)json_object_set(voters, notify_id_text(v->id, key), report);
		json_decref(report);
	}
	(void)json_object_set_new(state, "voters", voters);
}

static const char *take_step(struct hint *h, json_t *state, const json_t *args)
{
	const char *step = notify_text(args, "step");

	if (strcmp(step, "set") == 0)
		return step_set(state, args);
	if (strcmp(step, "test") == 0)
		return step_test(h, state, args);
	if (strcmp(step, "report") == 0)
		return step_report(h, state, args);
	return "notifications have no such step";
}

static const char *propose(struct hint *h, const json_t *state)
{
	char *text = json_dumps(state, JSON_COMPACT);
	const struct msg op = {.type = MSG_TYPE_op_notify,
	                       .op_notify = {.slot = 0xffff,
	                                     .version = catalog_notify(h->catalog).version,
	                                     .state = {(const uint8_t *)text, (uint32_t)strlen(text)}}};
	const bool fits = op.op_notify.state.len <= NOTIFY_STATE_BYTES_MAX;

	if (fits)
		order_propose(h, &op);
	free(text);
	return fits ? NULL : "the state of notifications would be too large";
}

/* --- the answer --- */

static json_t *voters_json(struct hint *h, const json_t *state)
{
	json_t *list = json_array();

	FOR_EACH_VOTER(h, v) {
		const json_t *report = notify_voter_report(state, v->id);
		char host[HOST_BYTES];
		json_t *o;

		if (!v->vote)
			continue;
		o = json_pack("{s:I, s:b}", "id", (json_int_t)v->id, "heard", hint_is_there(h, v));
		hint_host_of(h, v->id, v->addr, host);
		admin_put_text(o, "host", host);
		admin_put_text(o, "failure", notify_text(report, "failure"));
		if (report && !json_object_get(report, "new"))
			admin_put(o, "age_ms", (uint64_t)llabs(notify_now_ms(h) - notify_number(report, "ms")));
		(void)json_array_append_new(list, o);
	}
	return list;
}

static json_t *answer(struct hint *h, const json_t *state)
{
	const json_t *test = json_object_get(state, "test");
	json_t *mail = json_object_get(state, "mail"), *told = json_object(), *o, *ms;
	const json_int_t after = notify_number(state, "after_s");
	const char *mark;

	json_object_foreach(json_object_get(state, "told"), mark, ms)
		if (mark_counts(h, ms))
			admin_put(told, mark, (uint64_t)(notify_now_ms(h) - json_integer_value(ms)));
	o = json_pack("{s:o, s:I, s:o, s:o}", "mail", mail ? json_incref(mail) : json_array(), "after_s",
	              after ? after : NOTIFY_AFTER_DEFAULT_S, "voters", voters_json(h, state), "told", told);
	if (test && llabs(notify_now_ms(h) - notify_number(test, "ms")) < NOTIFY_REPORT_EVERY_MS)
		admin_put(o, "test", (uint64_t)notify_number(test, "id"));
	return o;
}

json_t *notify_run(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const char *refusal = NULL;
	json_t *before, *state, *o;

	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	before = notify_stored_state(h);
	state = json_deep_copy(before);
	if (json_object_get(args, "step") && !(refusal = take_step(h, state, args))) {
		follow_votes(h, state);
		refusal = json_equal(before, state) ? NULL : propose(h, state);
	}
	o = refusal ? admin_refuse(status, STATUS_INVALID, refusal) : answer(h, state);
	json_decref(before);
	json_decref(state);
	return o;
}
