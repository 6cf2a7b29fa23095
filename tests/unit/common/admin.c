/* Questions to a server: the verb decides, and whatever comes is answered. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "common/server/admin.h"

#define COUNT_FIELDS(X) X(NUMBER, n)
SCHEMA(count, COUNT_FIELDS);
ADMIN_VERB(twice, "double", count, count);
ADMIN_VERB(other, "other", count, count, .level = 26);

static bool run_double(struct admin_call *call, const struct count *in, struct count *out)
{
	out->n = in->n * *(unsigned *)call->ctx;
	return in->n > 0 || admin_reject(call, STATUS_INVALID, "say n");
}

static const struct admin_handler verbs[] = {ADMIN_HANDLER(twice, run_double),
                                             ADMIN_HANDLER(other, run_double)};
static unsigned level = 25;

static char *answer(const char *verb, const char *json, enum status *status)
{
	struct msg reply, m = {.type = MSG_TYPE_admin};
	int factor = 2;
	char *text;

	m.admin.verb = (struct span){(const uint8_t *)verb, (uint32_t)strlen(verb)};
	m.admin.json = (struct span){(const uint8_t *)json, (uint32_t)strlen(json)};
	text = admin_answer(verbs, ARRAY_LEN(verbs), &factor, level, &m, &reply);
	cr_assert_eq(reply.type, MSG_TYPE_admin_reply);
	cr_assert_eq(reply.admin_reply.json.p, (const uint8_t *)text);
	cr_assert_eq(reply.admin_reply.json.len, strlen(text));
	*status = (enum status)reply.admin_reply.status;
	return text;
}

static void expect(const char *verb, const char *json, enum status status, const char *text)
{
	enum status got;
	char *s = answer(verb, json, &got);

	cr_expect_eq(got, status);
	cr_expect_str_eq(s, text);
	free(s);
}

Test(admin, shows_names_of_a_windows_code_page)
{
	json_t *o = json_object();

	json_object_set_new(o, "site", admin_text("K\xf6ln"));
	json_object_set_new(o, "other", admin_text("K\xc3\xb6ln"));
	cr_expect_str_eq(json_string_value(json_object_get(o, "site")), "K\xc3\xb6ln");
	cr_expect_str_eq(json_string_value(json_object_get(o, "other")), "K\xc3\xb6ln");
	json_decref(o);
}

Test(admin, answers_by_the_verb)
{
	expect("double", "{\"n\":21}", STATUS_OK, "{\"n\":42}");
}

Test(admin, refuses_what_it_does_not_know_and_says_what_it_does)
{
	const char *unknown =
		"{\"error\":\"this server knows the verbs double, other\",\"code\":\"UNKNOWN_VERB\"}";

	expect("doub", "", STATUS_INVALID, unknown);
	expect("", "", STATUS_INVALID, unknown);
}

Test(admin, a_verb_of_a_later_level_says_what_to_do)
{
	expect("other", "{\"n\":1}", STATUS_NOT_PERMITTED,
	       "{\"error\":\"this needs level 26 (distcloud 0.2.0), and the cluster is at level 25: finish the "
	       "upgrade first; distcloud upgrade says what to do next\",\"code\":\"NOT_PERMITTED\"}");
	level = 26;
	expect("other", "{\"n\":1}", STATUS_OK, "{\"n\":2}");
}

Test(admin, lives_with_arguments_that_are_none)
{
#define UNREADABLE(why) "{\"error\":\"the request cannot be read: \\\"n\\\" is " why "\",\"code\":\"INVALID\"}"
	expect("double", "", STATUS_INVALID, UNREADABLE("missing"));
	expect("double", "{\"n\":", STATUS_INVALID, UNREADABLE("missing"));
	expect("double", "{\"n\":\"x\"}", STATUS_INVALID, UNREADABLE("not a whole number"));
	expect("double", "{\"n\":0}", STATUS_INVALID, "{\"error\":\"say n\",\"code\":\"INVALID\"}");
}
