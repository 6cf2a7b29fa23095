/* A dead machine or site is one problem, however many servers it has. A known cause is added to it. */
#include "common/admin/status/causes.h"
#include "common/admin/status/problems.h"

#define NAMED_MAX 8 /* servers or machines in one text */

/* A site, or one machine of it. */
struct place {
	const char *site, *host; /* host NULL: the whole site */
};

static bool is_in(const struct status_server *server, struct place at)
{
	return strcmp(server->site, at.site) == 0 && (!at.host || strcmp(server->host, at.host) == 0);
}

bool problem_is_plain_outage(enum problem_code code)
{
	return code == PROBLEM_CORE_DOWN || code == PROBLEM_CORE_DOWN_DRAINING || code == PROBLEM_ACCESS_DOWN ||
	       code == PROBLEM_HINT_DOWN;
}

/* The server of which the check says only that it is down; NULL: it says something else. */
static const struct status_server *server_down(const struct cluster_status *status,
                                               const struct status_problem *check)
{
	return problem_is_plain_outage(check->code) ? status_find(status, check->server) : NULL;
}

static bool is_down_in(const struct cluster_status *status, const struct status_problem *check, struct place at)
{
	const struct status_server *server = server_down(status, check);

	return server && is_in(server, at);
}

/* True if it has several servers, and all are down. Nobody misses a drained one. */
static bool is_dead(const struct cluster_status *status, struct place at)
{
	unsigned servers = 0, down = 0;

	FOR_EACH_IN(s, &status->servers)
		servers += is_in(s, at) && s->state != SERVER_DRAINED;
	FOR_EACH_IN(check, &status->checks)
		down += is_down_in(status, check, at);
	return down > 1 && down >= servers;
}

/* The names, after `what`. */
static const char *enumerate(struct arena *a, const char *what, const struct text_list *names)
{
	const char *text = arena_printf(a, "%s%s", what, names->n > 1 ? "s" : "");

	for (size_t i = 0; i < names->n && i < NAMED_MAX; i++)
		text = arena_printf(a, "%s%s %s", text, i ? "," : "", names->at[i]);
	return names->n > NAMED_MAX ? arena_printf(a, "%s and %zu more", text, names->n - NAMED_MAX) : text;
}

static bool has_namesake(const struct cluster_status *status, struct place at, const char *host)
{
	FOR_EACH_IN(s, &status->servers)
		if (*host && !is_in(s, at) && strcmp(s->host, host) == 0)
			return true;
	return false;
}

/* True if it has a vote, and no other hint server could take that. Its removal would then cost two votes. */
static bool needs_successor(const struct cluster_status *status, struct place at)
{
	bool votes = false;

	FOR_EACH_IN(v, &status->votes) {
		if (v->heard && !v->vote)
			return false;
		votes |= v->vote && is_in(status_lookup(status, v->id), at);
	}
	return votes;
}

/* A site is described by its machines, if they are known, and a machine by its servers. */
static struct status_problem *check_of(struct cluster_status *status, struct place at)
{
	struct problem p = {at.host ? PROBLEM_MACHINE_DOWN : PROBLEM_SITE_DOWN, .site = at.site, .host = ""};
	struct text_list hosts = {0}, ids = {0};
	server_id_t first = 0;
	LOCAL_ARENA(a);

	FOR_EACH_IN(s, &status->servers) {
		if (!is_in(s, at) || s->state == SERVER_DRAINED)
			continue;
		LIST_APPEND(&a, &ids, arena_printf(&a, "%" PRIu32, s->id));
		if (!texts_have(&hosts, s->host))
			LIST_APPEND(&a, &hosts, s->host);
		p.host = hosts.n == 1 ? s->host : "";
		first = first ? first : s->id;
	}
	p.member = has_namesake(status, at, p.host) ? first : 0;
	p.option = needs_successor(status, at) ? ", first join a successor for its vote, and then run" : NULL;
	const bool by_ids = at.host || texts_have(&hosts, "");
	const struct text_list *names = by_ids ? &ids : &hosts;

	p.detail = enumerate(&a, by_ids ? "server" : "machine", names);
	p.more = (unsigned)(names->n - MIN(names->n, (size_t)NAMED_MAX));
	return problem_check(status, &p);
}

/* The new check takes the place of check `first`, which is the first that it replaces. */
static void merge(struct cluster_status *status, size_t first, struct place at)
{
	struct status_problem_list *checks = &status->checks;
	size_t n = first + 1;

	checks->at[first] = check_of(status, at);
	for (size_t i = n; i < checks->n; i++)
		if (!is_down_in(status, checks->at[i], at))
			checks->at[n++] = checks->at[i];
	checks->at[n] = NULL;
	checks->n = n;
}

void problems_merge(struct cluster_status *status)
{
	for (size_t i = 0; i < status->checks.n; i++) {
		const struct status_server *server = server_down(status, status->checks.at[i]);

		if (!server)
			continue;
		const struct place site = {server->site, NULL}, machine = {server->site, server->host};

		if (strcmp(site.site, "?") != 0 && is_dead(status, site))
			merge(status, i, site);
		else if (*machine.host && is_dead(status, machine))
			merge(status, i, machine);
	}
	problems_sum_up(status);
}

/* --- causes --- */

bool problem_is_about(const struct status_problem *check, const struct status_server *s)
{
	const enum problem_subject subject = problem_row(check->code)->subject;

	if (subject == SUBJECT_OTHER)
		return check->server == s->id;
	return strcmp(check->culprit, subject == SUBJECT_SITE ? s->site : s->host) == 0;
}

/* One failed disk does not explain the silence of the other servers. */
static struct down_cause merged_cause(struct cluster_status *status, const struct status_problem *check,
                                      down_cause_fn *find, void *ctx)
{
	struct down_cause cause = {0};
	bool all_known = true;

	FOR_EACH_IN(p, &status->problems) {
		const struct status_server *s = server_down(status, p);

		if (!s || !problem_is_about(check, s))
			continue;
		cause = find(ctx, status, s);
		if (cause.remedy && cause.whole_machine)
			return cause;
		all_known &= cause.remedy != NULL;
	}
	return all_known ? cause : (struct down_cause){0};
}

/* True if its text has changed. A remedy without a cause does not replace one for the leader's cause. */
static bool explain(struct cluster_status *status, struct status_problem *p, down_cause_fn *find, void *ctx)
{
	const struct status_server *s = server_down(status, p);
	struct down_cause cause = {0};

	if (s && p->code != PROBLEM_CORE_DOWN_DRAINING)
		cause = find(ctx, status, s);
	else if (p->code == PROBLEM_SITE_DOWN || p->code == PROBLEM_MACHINE_DOWN)
		cause = merged_cause(status, p, find, ctx);
	if (!cause.remedy || p->drill || (!cause.text && (s || p->down_by)))
		return false;
	p->remedy = cause.remedy;
	if (!cause.text)
		return false;
	CHECK(cause.by != DOWN_BY_UNKNOWN);
	p->text = arena_printf(status->arena, "%s, since %s", p->text, status_keep(status, cause.text));
	p->down_by = p->down_by ? p->down_by : cause.by;
	return true;
}

void problems_explain(struct cluster_status *status, down_cause_fn *find, void *ctx)
{
	bool changed = false;

	FOR_EACH_IN(p, &status->problems)
		explain(status, p, find, ctx);
	FOR_EACH_IN(check, &status->checks)
		changed |= explain(status, check, find, ctx);
	if (changed)
		problems_sum_up(status);
}
