/* One look at the cluster: from its status to the ways that have to send. */
#include "cli/notify/decide.h"

#include "common/admin/limits.h"
#include "common/admin/mail_address.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

int64_t notify_minute(const json_t *state)
{
	const int64_t after = notify_number(state, "after_s");

	return (after > 0 && after <= NOTIFY_AFTER_MAX_S ? after : NOTIFY_AFTER_DEFAULT_S) * 1000 / 5;
}

static json_t *part(json_t *state, const char *key)
{
	if (!json_is_object(json_object_get(state, key)))
		(void)json_object_set_new(state, key, json_object());
	return json_object_get(state, key);
}

/* Root passes these to sendmail, so the leader's word is not enough. New addresses are a new way. */
void notify_take_settings(json_t *state, const json_t *cluster)
{
	json_t *mail, *one;
	size_t i;

	if (!cluster)
		return;
	mail = json_array();
	json_array_foreach(json_object_get(cluster, "mail"), i, one)
		if (i < NOTIFY_ADDRESSES_MAX && json_is_string(one) &&
		    notify_is_address(json_string_value(one)))
			(void)json_array_append(mail, one);
	if (!json_equal(mail, json_object_get(state, "mail")))
		(void)json_object_del(json_object_get(state, "ways"), WAY_MAIL);
	(void)json_object_set_new(state, "mail", mail);
	notify_put(state, "after_s", notify_number(cluster, "after_s"));
}

/* A joined machine's configuration says "no", unless a disk has corrected that in time. */
bool notify_take_vote(json_t *state, const json_t *cluster, server_id_t id, bool configured)
{
	if (cluster)
		(void)json_object_set_new(state, "vote",
		                          json_boolean(ctl_entry(json_object_get(cluster, "voters"), id)));
	return json_object_get(state, "vote") ? notify_flag(state, "vote") : configured;
}

static void follow_ways(json_t *state, const struct look *look)
{
	json_t *wanted = look->programs ? json_copy((json_t *)look->programs) : json_object();
	json_t *ways = json_object(), *unused;
	const char *name;

	if (json_array_size(json_object_get(state, "mail")) > 0)
		(void)json_object_set_new(wanted, WAY_MAIL, json_true());
	json_object_foreach(wanted, name, unused) {
		json_t *way = json_object_get(json_object_get(state, "ways"), name);

		(void)json_object_set_new(ways, name,
		                          json_is_object(way_events(way))
		                                  ? json_incref(way)
		                                  : way_new(part(state, "problems"), look->now));
	}
	(void)json_object_set_new(state, "ways", ways);
	json_decref(wanted);
}

/* What was there before the first look is no news. */
static void watch_drills(json_t *state, const struct look *look, json_t *events)
{
	const json_t *last = json_object_get(status_section(look->status, "drill"), "last");
	const bool is_new =
		json_object_get(state, "drill") && notify_number(last, "id") != notify_number(state, "drill");

	if (!look->status)
		return;
	notify_put(state, "drill", notify_number(last, "id"));
	if (!is_new || !notify_flag(last, "scheduled") || !look->drill_report)
		return;
	(void)json_object_set_new(
		events, "drill",
		json_pack("{s:s, s:o, s:o}", "event", "drill", "text",
	                  json_sprintf("the scheduled drill %s %s",
	                               drill_result_of(last) <= DRILL_RESULT_FAILED ? "has" : "was",
	                               drill_result_name(drill_result_of(last))),
	                  "report", admin_text(look->drill_report)));
}

static void watch_tests(json_t *state, const struct look *look, json_t *events)
{
	const int64_t id = notify_number(look->cluster, "test");

	if (!look->test && (!id || id == notify_number(state, "test")))
		return;
	if (id)
		notify_put(state, "test", id);
	(void)json_object_set_new(events, "test",
	                          json_pack("{s:s, s:s}", "event", "test", "text", "this is a test"));
}

/* Voters take turns by their ids. Nobody waits for one that is down, or has not said that it can send. */
static unsigned voters_before(const struct look *look)
{
	const json_t *voter;
	unsigned n = 0;
	size_t i;

	json_array_foreach(json_object_get(look->cluster, "voters"), i, voter)
		n += ctl_number(voter, "id") < look->id && notify_flag(voter, "heard") &&
		     json_object_get(voter, "age_ms") && !*ctl_text(voter, "failure");
	return n;
}

json_t *notify_decide(json_t *state, const struct look *look)
{
	const int64_t minute = notify_minute(state);
	const int64_t elapsed =
		json_object_get(state, "looked") ? look->now - notify_number(state, "looked") : 0;
	json_t *problems = part(state, "problems"), *events = json_object(), *due = json_array(), *way;
	const char *name;

	notify_put(state, "looked", look->now);
	follow_ways(state, look);
	watch_problems(problems, look, elapsed, minute, events);
	watch_drills(state, look, events);
	watch_tests(state, look, events);
	json_object_foreach(part(state, "ways"), name, way) {
		const bool is_mail = strcmp(name, WAY_MAIL) == 0;

		way_post(way, events, look->now);
		if (is_mail)
			way_follow(way, problems, json_object_get(look->cluster, "told"), look->now);
		if (way_is_due(way, look->now, minute, is_mail ? voters_before(look) : 0))
			(void)json_array_append_new(due, json_string(name));
	}
	json_decref(events);
	return due;
}
