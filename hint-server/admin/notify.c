/* The leader's part of notifications. It keeps the addresses, and what the voters' machines report. Those
 * decide and send by themselves (cli/notify/README.md). Every step may be repeated. */
#include "common/admin/mail_address.h"
#include "common/base/text.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/health/notify_state.h"

#include <stdlib.h>

#define MARK_KEPT_MS (INT64_C(30) * 86400 * 1000) /* a voter that was off for so long repeats no mail */
#define FAILURE_BYTES 200

/* One from the future is from a clock that was ahead. It must not keep anybody from mailing. */
static bool mark_counts(struct hint *h, const struct named_number *mark)
{
	const int64_t age = notify_now_ms(h) - (int64_t)mark->value;

	return age >= 0 && age < MARK_KEPT_MS;
}

static bool has_reminders(const struct hint *h)
{
	return catalog_level(h->catalog) >= LEVEL_REMINDERS;
}

/* --- the steps --- */

static bool step_set(struct admin_call *call, struct notify_record *state, const struct notify_order *in)
{
	if (in->mail.n > NOTIFY_ADDRESSES_MAX)
		return admin_reject(call, STATUS_INVALID, "these are too many mail addresses");
	FOR_EACH_IN(address, &in->mail)
		if (!notify_is_address(address))
			return admin_reject(call, STATUS_INVALID, "one of these is no mail address");
	if (in->has.after_s && (in->after_s < 1 || in->after_s > NOTIFY_AFTER_MAX_S))
		return admin_reject(call, STATUS_INVALID, "the delay is from a second to a day");
	if (in->has.remind_s && !has_reminders(call->ctx))
		return admin_reject(call, STATUS_INVALID, NOTIFY_NO_REMINDERS);
	if (in->remind_s < 0 || in->remind_s > NOTIFY_REMIND_MAX_S)
		return admin_reject(call, STATUS_INVALID, "the time between reminders is up to a week");
	if (in->has.mail && state->mail.n == 0)
		FIELD_CLEAR(state, voters); /* they had no reason to report */
	if (in->has.mail && (!state->has.mail || !texts_equal(&in->mail, &state->mail))) {
		FIELD_SET(state, mail, in->mail);
		FIELD_CLEAR(state, told);
	}
	if (in->has.after_s)
		state->after_s = in->after_s;
	if (in->has.remind_s)
		FIELD_SET(state, remind_s, in->remind_s);
	return true;
}

static void add_marks(struct hint *h, struct arena *a, struct notify_record *state,
                      const struct text_list *marks)
{
	struct named_number_list told = {0};

	for (size_t i = 0; i < marks->n && i < NOTIFY_MARKS_MAX; i++)
		if (strlen(marks->at[i]) == NOTIFY_MARK_BYTES - 1 && !MAP_FIND(&told, marks->at[i]))
			LIST_NEW(a, &told, .name = marks->at[i], .value = (uint64_t)notify_now_ms(h));
	FOR_EACH_IN(mark, &state->told)
		if (mark_counts(h, mark) && told.n < NOTIFY_MARKS_MAX && !MAP_FIND(&told, mark->name))
			LIST_APPEND(a, &told, mark);
	FIELD_SET(state, told, told);
}

/* Takes a voter's report, forgets those that have lost their vote, and begins to wait for new ones. */
static void update_voters(struct hint *h, struct arena *a, struct notify_record *state,
                          const struct notify_order *in)
{
	const char *failure = text_escape(arena_alloc(a, FAILURE_BYTES), FAILURE_BYTES, in->failure);
	struct voter_report_list voters = {0};

	FOR_EACH_VOTER(h, v) {
		const char *id = notify_id_text(a, v->id);
		struct voter_report *known = MAP_FIND(&state->voters, id);

		if (!v->vote)
			continue;
		if (in->step == NOTIFY_STEP_REPORT && in->id == v->id)
			LIST_NEW(a, &voters, .id = id, .ms = notify_now_ms(h), .failure = failure,
			         .has.failure = true);
		else if (known)
			LIST_APPEND(a, &voters, known);
		else
			LIST_NEW(a, &voters, .id = id, .ms = notify_now_ms(h), .is_new = true);
	}
	FIELD_SET(state, voters, voters);
}

static bool take_step(struct admin_call *call, struct notify_record *state, const struct notify_order *in)
{
	struct hint *h = call->ctx;
	struct msg op = {.type = MSG_TYPE_op_notify,
	                 .op_notify = {.slot = 0xffff, .version = catalog_notify(h->catalog).version}};
	const char *text;

	if (in->step == NOTIFY_STEP_SET && !step_set(call, state, in))
		return false;
	if (in->step == NOTIFY_STEP_TEST && in->id != state->test_id) {
		FIELD_SET(state, test_id, in->id);
		FIELD_SET(state, test_ms, notify_now_ms(h));
	}
	if (in->step == NOTIFY_STEP_REPORT) {
		add_marks(h, call->arena, state, &in->told);
		order_set_audit(h, AUDIT_NEVER);
	}
	update_voters(h, call->arena, state, in);
	if (json_equal(state->decoded_from, arena_take_json(call->arena, TO_JSON(notify_record, state))))
		return true;
	text = TO_JSON_TEXT(notify_record, call->arena, state, JSON_COMPACT);
	if (strlen(text) > NOTIFY_STATE_BYTES_MAX)
		return admin_reject(call, STATUS_INVALID, "the state of notifications would be too large");
	op.op_notify.state = (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
	order_propose(h, &op);
	return true;
}

/* --- the answer --- */

static void list_voters(struct hint *h, struct arena *a, const struct notify_record *state,
                        struct notify_voter_list *out)
{
	FOR_EACH_VOTER(h, v) {
		const struct voter_report *report = MAP_FIND(&state->voters, notify_id_text(a, v->id));
		char *host = arena_alloc(a, HOST_BYTES);
		struct notify_voter *voter;

		if (!v->vote)
			continue;
		hint_host_of(h, v->id, v->addr, host);
		voter = LIST_NEW(a, out, .id = v->id, .heard = hint_is_there(h, v), .host = host,
		                 .failure = report ? report->failure : "");
		if (report && !report->is_new)
			FIELD_SET(voter, age_ms, llabs(notify_now_ms(h) - report->ms));
	}
}

bool notify_run(struct admin_call *call, const struct notify_order *in, struct notify_settings *out)
{
	struct hint *h = call->ctx;
	struct notify_record state;

	if (!admin_leads(call))
		return false;
	notify_stored_state(h, call->arena, &state);
	if (in->step && !take_step(call, &state, in))
		return false;
	out->mail = state.mail;
	out->after_s = state.after_s ? state.after_s : NOTIFY_AFTER_DEFAULT_S;
	if (has_reminders(h))
		FIELD_SET(out, remind_s, state.has.remind_s ? state.remind_s : NOTIFY_REMIND_DEFAULT_S);
	list_voters(h, call->arena, &state, &out->voters);
	FOR_EACH_IN(mark, &state.told)
		if (mark_counts(h, mark))
			LIST_NEW(call->arena, &out->told, .name = mark->name,
			         .value = (uint64_t)notify_now_ms(h) - mark->value);
	if (state.has.test_id && llabs(notify_now_ms(h) - state.test_ms) < NOTIFY_REPORT_EVERY_MS)
		FIELD_SET(out, test, state.test_id);
	return true;
}
