/* Makes a view from the monitor's state. */
#include "hint-server/monitor/state.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/mem.h"
#include "common/base/text.h"

#define STARTING_MS 5000
#define NAMED_MAX 3
#define PROJECTS_GOOD_MS 3000

const char *view_kind(unsigned kind)
{
	return kind == SERVER_CORE ? "core" : kind == SERVER_ACCESS ? "access" : "hint";
}

static void copy_host(struct view *v, const struct view_server *server, const struct host_report *from)
{
	struct host_report *r = mem_dup(from, host_report_bytes(from));

	v->host[v->hosts++] = (struct view_host){server->id, server->site, r};
	if (server->heard)
		return;
	r->alive = false;
	r->rate = (struct io_sums){0};
	r->images = 0;
}

static void copy_servers(const struct monitor *m, struct view *v)
{
	const int64_t usual = monitor_clock_ms(m);

	v->server = mem_new_array(HASH_COUNT(m->members) + 1, sizeof(*v->server));
	v->host = mem_new_array(m->hosts + 1, sizeof(*v->host));
	FOR_EACH_MEMBER(m, s) {
		struct view_server *out = &v->server[v->servers++];

		*out = s->shown;
		out->heard = member_heard(m, s);
		snprintf(out->machine, sizeof(out->machine), "%s", s->machine);
		v->waiting |= out->heard && s->waits;
		out->clock_ms = s->clock_ms - usual;
		if (!out->heard)
			out->rate = (struct io_sums){0};
		if (out->kind == SERVER_ACCESS)
			io_sums_add(&v->rate, &out->rate);
		for (unsigned i = 0; i < s->hosts; i++)
			copy_host(v, out, s->host[i].report);
	}
}

static void copy_links(const struct monitor *m, struct view *v)
{
	const unsigned pairs = m->sites * m->sites;
	const uint64_t ms = (uint64_t)(m->traffic_at[RATE_REPORTS - 1] - m->traffic_at[0]);

	v->link = mem_new_array(pairs + 1, sizeof(*v->link));
	for (unsigned i = 0; i < pairs; i++) {
		const unsigned a = i / m->sites, b = i % m->sites;
		const uint64_t *before = m->traffic[a][b].before;
		const struct site_link *l = &m->links.between[a][b];

		v->link[i] = (struct view_link){l->rtt_ns, m->traffic[a][b].sent_bytes,
		                                ms ? (before[RATE_REPORTS - 1] - before[0]) * 1000 / ms : 0,
		                                l->packets, l->lost};
	}
}

/* problem_add() names a server by the status' list, which needs no other. */
static void describe_server(const struct monitor *m, struct cluster_status *status, server_id_t id)
{
	const struct member *s = member_find(m, id);
	const char *site = s->shown.site == NO_SITE ? "" : m->site[s->shown.site];

	if (!status_find(status, id)) {
		struct status_server *entry = status_add_server(status);

		FIELD_SET(entry, id, id);
		FIELD_SET(entry, kind, s->shown.kind == SERVER_CORE || s->shown.kind == SERVER_ACCESS
		                                ? (enum server_kind)s->shown.kind : SERVER_HINT);
		STATUS_SET_TEXT(status, entry, site, site);
		STATUS_SET_TEXT(status, entry, host, s->machine);
	}
}

static void warn_of_server(const struct monitor *m, struct cluster_status *status, struct problem p,
                           server_id_t id)
{
	describe_server(m, status, id);
	p.server = id;
	problem_add(status, &p);
}

/* One warning of each kind, however many servers it concerns. */
static void warn_of_backups(const struct monitor *m, const struct view *v, struct cluster_status *status,
                            bool failed)
{
	const struct view_server *first = NULL;
	struct problem p = {.code = PROBLEM_BACKUP_OLD};
	unsigned n = 0;

	for (const struct view_server *s = v->server; s < v->server + v->servers; s++) {
		const struct figures *f = &s->figures;

		if (s->heard && (failed ? f->backup_failed : f->backup_late && !f->backup_failed) && n++ == 0)
			first = s;
	}
	if (!first)
		return;
	if (failed)
		p.code = first->figures.backup_full ? PROBLEM_BACKUP_NO_SPACE : PROBLEM_BACKUP_FAILED;
	p.more = n - 1;
	warn_of_server(m, status, p, first->id);
}

static void warn_of_link(const struct monitor *m, struct cluster_status *status, unsigned a, unsigned b)
{
	const struct site_link *l = &m->links.between[a][b];
	char times[80];

	if (!link_is_slow(m, l))
		return;
	snprintf(times, sizeof(times), "%.0f ms instead of %.1f ms", (double)l->rtt_ns / 1e6,
	         (double)link_usual_ns(l) / 1e6);
	PROBLEM_ADD(status, LINK_SLOW, .name = m->site[a], .other = m->site[b], .detail = times);
}

static void warn_of_loss(const struct monitor *m, struct cluster_status *status)
{
	char way[2 * REPORT_SITE_BYTES + sizeof(" to ")], share[32];
	server_id_t first = 0;
	unsigned n = 0;

	FOR_EACH_MEMBER(m, s)
		if (link_loses_without_bbr(m, s) && n++ == 0)
			first = s->shown.id;
	if (n > 0)
		warn_of_server(m, status, (struct problem){.code = PROBLEM_NO_BBR, .more = n - 1}, first);
	for (unsigned i = 0; i < m->sites * m->sites; i++) {
		const unsigned a = i / m->sites, b = i % m->sites;

		if (a == b || !m->links.between[a][b].lossy)
			continue;
		snprintf(way, sizeof(way), "%s to %s", m->site[a], m->site[b]);
		snprintf(share, sizeof(share), "%.2f", link_loss_percent(&m->links.between[a][b]));
		PROBLEM_ADD(status, LINK_LOSSY, .name = way, .detail = share);
	}
}

static void warn_of_damage(const struct monitor *m, struct cluster_status *status, const struct member *s)
{
	const struct report_keys *keys = &s->details.keys;
	const struct report_damage *d = &s->details.damage;
	const struct problem of_keys = {keys->in_use ? PROBLEM_KEYS_DAMAGED : PROBLEM_KEYS_DAMAGED_UNUSED,
	                                .detail = keys->damage};
	const struct problem of_data = {PROBLEM_BUFFER_DAMAGED, .name = d->path,
	                                .n = (uint64_t)d->ms_ago / 60000, .count = d->times};

	if (d->times > 0 && of_data.n < EVENT_SHOWN_MINUTES)
		warn_of_server(m, status, of_data, s->shown.id);
	if (keys->damage[0])
		warn_of_server(m, status, of_keys, s->shown.id);
}

static void warn_of_nbd(const struct monitor *m, struct cluster_status *status, const struct member *s)
{
	const struct report_nbd *nbd = &s->details.nbd;
	const struct problem lost = {PROBLEM_NBD_WRITER_LOST, .name = nbd->lost.path,
	                             .n = (uint64_t)nbd->lost.ms_ago / 60000};

	if (nbd->failure[0])
		warn_of_server(m, status, (struct problem){PROBLEM_NBD_FAILED, .detail = nbd->failure},
		               s->shown.id);
	if (nbd->old_keeper)
		warn_of_server(m, status, (struct problem){.code = PROBLEM_NBD_OLD_KEEPER}, s->shown.id);
	if (nbd->lost.times > 0 && lost.n < EVENT_SHOWN_MINUTES)
		warn_of_server(m, status, lost, s->shown.id);
}

static void warn_of_disk(const struct monitor *m, struct cluster_status *status, const struct member *s)
{
	char times[80];

	if (!s->disk.slow)
		return;
	snprintf(times, sizeof(times), "%.0f ms instead of %.1f ms", (double)s->disk.ns / 1e6,
	         (double)s->disk.usual_ns / 1e6);
	warn_of_server(m, status, (struct problem){PROBLEM_DISK_SLOW, .detail = times}, s->shown.id);
}

/* Several hosts may have checked the same Pacemaker cluster. */
static void warn_of_guests(const struct monitor *m, struct cluster_status *status)
{
	FOR_EACH_MEMBER(m, s) {
		if (!member_heard(m, s) || !s->details.guest_risk[0])
			continue;
		PROBLEM_ADD(status, GUESTS_AT_RISK, .detail = s->details.guest_risk);
		return;
	}
}

/* While the other server is down, that is the problem. */
static void warn_of_relays(const struct monitor *m, struct cluster_status *status)
{
	struct problem p = {.code = PROBLEM_RELAY_BLOCKED};
	server_id_t first = 0;
	unsigned n = 0;

	FOR_EACH_MEMBER(m, s) {
		const struct member *peer =
			s->details.blocked_core ? member_find(m, s->details.blocked_core) : NULL;

		if (!member_heard(m, s) || !peer || !member_heard(m, peer) || n++ > 0)
			continue;
		first = s->shown.id;
		p.peer = peer->shown.id;
	}
	if (n == 0)
		return;
	p.more = n - 1;
	describe_server(m, status, p.peer);
	warn_of_server(m, status, p, first);
}

static void add_warnings(const struct monitor *m, struct view *v)
{
	LOCAL_ARENA(arena);
	struct cluster_status *status = status_new(&arena);

	FOR_EACH_MEMBER(m, s) {
		if (!member_heard(m, s))
			continue;
		warn_of_damage(m, status, s);
		warn_of_nbd(m, status, s);
		warn_of_disk(m, status, s);
	}
	warn_of_guests(m, status);
	warn_of_backups(m, v, status, true);
	warn_of_backups(m, v, status, false);
	for (const struct view_server *s = v->server; s < v->server + v->servers; s++) {
		if (s->heard && s->figures.http_failed)
			warn_of_server(m, status, (struct problem){.code = PROBLEM_HTTP_FAILED}, s->id);
		if (s->heard && s->figures.incidents_failed)
			warn_of_server(m, status, (struct problem){.code = PROBLEM_INCIDENTS_FAILED}, s->id);
	}
	for (unsigned a = 0; a < m->sites; a++)
		for (unsigned b = a + 1; b < m->sites; b++)
			warn_of_link(m, status, a, b);
	warn_of_loss(m, status);
	warn_of_relays(m, status);
	checks_take(&v->warnings, status, SEVERITY_WARNING, SEVERITY_WARNING);
}

static PRINTF(2, 3) void add(struct view *v, const char *fmt, ...)
{
	const size_t len = strlen(v->sentence);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(v->sentence + len, sizeof(v->sentence) - len, fmt, ap);
	va_end(ap);
}

/* With more sites than replicas it is not known here whether any block is on two of the missing servers. */
static void say_too_few_copies(const struct monitor *m, struct view *v)
{
	unsigned n = 0, i = 0;
	bool silent = true;

	FOR_EACH_MEMBER(m, s) {
		n += member_core_down(m, s);
		silent &= !member_core_down(m, s) || !member_heard(m, s);
	}
	add(v, "%s, and some data %s %s reachable copy: bring back ",
	    v->waiting ? "Programs wait" : "Programs may wait", v->sites > SITES_WANTED ? "may have" : "has",
	    v->replicas_left ? "only one" : "no");
	FOR_EACH_MEMBER(m, s) {
		if (!member_core_down(m, s) || i++ >= NAMED_MAX)
			continue;
		add(v, "%score server %u%s%s%s%s", i == 1 ? "" : i == n ? " and " : ", ", s->shown.id,
		    s->machine[0] ? " on " : "", s->machine, s->shown.site == NO_SITE ? "" : " in ",
		    view_site(v, s->shown.site));
	}
	if (n > NAMED_MAX)
		add(v, " and %u more", n - NAMED_MAX);
	add(v, "%s. Format none of them.", silent ? ", which do not answer" : "");
}

/* The worst comes first. */
static void say_problem(const struct monitor *m, struct view *v)
{
	const struct check *first = &v->summary.listed.check[0];
	const char *waiting = v->waiting ? "Programs wait. " : "";

	if (m->summary.files_alone && monitor_replicas_down(m) < monitor_copies(m))
		add(v, "%sNeeds attention: %s.", waiting, m->summary.safety);
	else if (monitor_replicas_down(m) >= MAX(monitor_copies(m) - 1, 1u))
		say_too_few_copies(m, v);
	else
		add(v, "%sNeeds attention: %s; %s.", waiting, first->text, first->remedy);
}

static void say_healthy(struct view *v)
{
	const struct checks *own = &v->warnings, *leaders = &v->summary.warnings;
	const struct check *first = leaders->n ? leaders->check : own->check;
	const unsigned n = own->n + own->unlisted + leaders->n + leaders->unlisted;

	if (n == 0)
		add(v, "All is well.");
	else if (n == 1)
		add(v, "Healthy, with a warning: ");
	else
		add(v, "Healthy, with %u warnings. The first: ", n);
	if (n > 0)
		add(v, "%s%s%s.", first->text, first->remedy[0] ? ": " : "", first->remedy);
}

static void judge(const struct monitor *m, struct view *v, char *text, size_t size)
{
	if (m->env->levels.cluster < LEVEL_REPORTS) {
		v->state = VIEW_OLD_LEVEL;
		snprintf(text, size,
		         "There are no statistics before the cluster is at level %u: finish the upgrade "
		         "(distcloud upgrade), or start all hint servers of a new cluster.", LEVEL_REPORTS);
	} else if (!v->led && m->now - m->awake_since < STARTING_MS) {
		v->state = VIEW_STARTING;
		snprintf(text, size, "This hint server has just started, and waits for the others' reports.");
	} else if (!v->led && monitor_cut_off(m)) {
		v->state = VIEW_CUT_OFF;
		snprintf(text, size, "This site, %s, is cut off from the other sites, so its programs wait: "
		         "check the network between the sites.", view_site(v, v->own_site));
	} else if (!v->led) {
		v->state = VIEW_NO_LEADER;
		snprintf(text, size,
		         "No leader is heard here, so programs may wait: start the missing hint servers, "
		         "or repair the network between them.");
	} else if (v->summary.listed.n == 0 && v->summary.partial) {
		v->state = VIEW_CHECKING;
		snprintf(text, size, "No problem is known so far, but the leader is still checking the files.");
	} else if (v->summary.listed.n == 0) {
		v->state = VIEW_WELL;
		say_healthy(v);
	} else {
		v->state = VIEW_PROBLEM;
		say_problem(m, v);
	}
}

struct view *monitor_view(const struct monitor *m)
{
	const struct incident *list[JOURNAL_SLOTS];
	const unsigned listed = journal_list(m->journal, 0, list);
	struct view *v = mem_new(sizeof(*v));

	v->self = m->self;
	v->own_site = m->own_site;
	v->wall_ms = (int64_t)(m->env->wall(m->env) / NSEC_MSEC);
	v->made = m->env->now(m->env);
	v->led = monitor_led(m);
	v->summary = m->summary;
	v->replicas_left = monitor_replicas_left(m);
	v->leader_changes = m->leader_changes;
	v->sites = m->sites;
	memcpy(v->site, m->site, sizeof(v->site));
	copy_servers(m, v);
	copy_links(m, v);
	if (m->projects.n > 0 && m->now - m->projects_heard < PROJECTS_GOOD_MS)
		v->projects = (struct project_rows){m->projects.n,
		                                    mem_dup(m->projects.row,
		                                            m->projects.n * sizeof(*m->projects.row))};
	add_warnings(m, v);
	judge(m, v, v->sentence, sizeof(v->sentence));
	static_assert(EPISODES_MAX <= VIEW_INCIDENTS_MAX, "all that go on fit");
	v->incidents = episode_ongoing(m, v->incident);
	for (unsigned i = 0; i < listed && v->incidents < VIEW_INCIDENTS_MAX; i++)
		v->incident[v->incidents++] = *list[i];
	return v;
}

void view_free(struct view *v)
{
	for (unsigned i = 0; i < v->hosts; i++)
		mem_free(v->host[i].report);
	mem_free(v->host);
	mem_free(v->server);
	mem_free(v->link);
	mem_free(v->projects.row);
	mem_free(v);
}

static void add_incident(struct incident i, project_t project, struct arena *a, struct incident_row_list *list)
{
	if (!project || incident_narrow(&i, project))
		incident_append(&i, a, list);
}

struct incidents_reply monitor_incidents(const struct monitor *m, const struct incidents_request *in,
                                         unsigned max, project_t project, struct arena *a)
{
	const int64_t before_ms = in->has.before_ms ? in->before_ms : INT64_MAX;
	const struct incident *list[JOURNAL_SLOTS];
	const unsigned listed = journal_list(m->journal, in->since_ms, list);
	struct incidents_reply out = {.server = m->self, .led = monitor_led(m)};
	struct incident ongoing[EPISODES_MAX];
	const unsigned open = before_ms == INT64_MAX ? episode_ongoing(m, ongoing) : 0;
	unsigned i = 0;

	for (unsigned k = 0; k < open; k++)
		add_incident(ongoing[k], project, a, &out.incidents);
	for (; i < listed && out.incidents.n < max; i++)
		if (list[i]->began_ms < before_ms)
			add_incident(*list[i], project, a, &out.incidents);
	out.more = i < listed;
	return out;
}
