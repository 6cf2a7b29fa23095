/* Notices incidents. The first trouble opens an episode, and all further trouble joins it. It ends CALM_MS
 * after the last, and becomes a record in the journal. Trouble that only lasts, such as a server that stays
 * away, does not keep it open for ever. */
#include "hint-server/monitor/state.h"

#define CALM_MS 5000          /* by then a server that is back has reported what it lost */
#define NO_NEWS_MS 600000
#define LONGEST_MS 3600000
#define PLANNED_WITHIN_MS 2000 /* by then the old leader has reported that it handed over */
#define SLOW_DISK_MS 1000
#define HINTS_HEARD_WITHIN_MS 2000 /* after the first summary */

void episode_init(struct monitor *m)
{
	m->closed = INT64_MIN / 2; /* trouble may have begun before this machine's clock did */
}

static void trouble(struct monitor *m, int64_t began, int64_t ended, bool news)
{
	struct episode *e = &m->episode;

	began = MAX(began, m->closed);
	if (!e->open)
		*e = (struct episode){.open = true, .opened = m->now, .began = began, .ended = began,
		                      .news = m->now};
	e->began = MIN(e->began, began);
	e->ended = MAX(e->ended, ended);
	if (news)
		e->news = m->now;
}

/* --- reports --- */

static void note_silence(const struct monitor *m, struct member *s)
{
	s->part.silent = true;
	s->part.silent_ms = MAX(s->part.silent_ms, m->now - s->heard);
}

static void note_file(struct monitor *m, server_id_t server, const struct report_stall *stall)
{
	struct episode *e = &m->episode;
	struct episode_file *f = e->file, *least = e->file;

	for (; f < e->file + e->files; f++) {
		if (f->stall.ino == stall->ino && f->stall.fenced == stall->fenced)
			break;
		if (least->stall.fenced || (!f->stall.fenced && f->stall.waited_ms < least->stall.waited_ms))
			least = f;
	}
	if (f == e->file + EPISODE_FILES_MAX) {
		e->more_files = true;
		f = least;
	} else if (f == e->file + e->files) {
		e->files++;
	}
	if (stall->fenced || (!f->stall.fenced && stall->waited_ms >= f->stall.waited_ms))
		*f = (struct episode_file){server, *stall, paths_is_directory(m, stall->ino)};
}

static void note_stalls(struct monitor *m, const struct member *s, const struct server_report *r)
{
	struct episode *e = &m->episode;

	for (const struct report_stall *stall = r->stall; stall < r->stall + r->stalls; stall++) {
		const int64_t began = m->now - stall->ago_ms, ended = MIN(began + stall->waited_ms, m->now);

		if (ended <= m->closed)
			continue;
		if (stall->fenced || stall->waited_ms > LONG_WAIT_MS)
			trouble(m, began, ended, began > m->closed);
		if (e->open && ended >= e->began && began <= e->ended)
			note_file(m, s->shown.id, stall);
	}
	e->more_files |= e->open && r->stalls == REPORT_STALLS_MAX;
}

static bool is_watched(const struct member *s)
{
	return s && s->heard && !s->shown.drained && !s->given_up;
}

static void note_break(struct episode *e, const struct view_server *a, const struct view_server *b)
{
	for (unsigned i = 0; i < 2; i++) {
		if (!e->breaks)
			e->common[i] = i ? a->id : b->id;
		else if (e->common[i] != a->id && e->common[i] != b->id)
			e->common[i] = 0;
	}
	e->breaks = true;
	if (a->site == NO_SITE || b->site == NO_SITE)
		return;
	e->broken[a->site] |= (uint64_t)1 << b->site;
	e->broken[b->site] |= (uint64_t)1 << a->site;
}

static void note_breaks(struct monitor *m, const struct member *s, const struct server_report *r)
{
	for (const struct report_link *l = r->link; l < r->link + r->links; l++) {
		const struct member *peer = l->breaks ? member_find(m, l->peer) : NULL;

		for (unsigned i = 0; is_watched(peer) && i < s->links; i++) {
			if (s->link[i].peer != l->peer || l->breaks <= s->link[i].breaks)
				continue;
			trouble(m, m->now - LONG_WAIT_MS, m->now, true);
			note_break(&m->episode, &s->shown, &peer->shown);
		}
	}
}

static void note_counters(struct monitor *m, struct member *s, const struct figures *old,
                          const struct figures *f)
{
	struct member *expired = member_find(m, f->expired_server);

	if (f->fencings > old->fencings || (f->fenced && s->part.fenced)) {
		trouble(m, m->now, m->now, !s->part.fenced);
		s->part.fenced = true;
	}
	if (f->sessions_expired > old->sessions_expired) {
		trouble(m, m->now, m->now, true);
		if (expired)
			expired->part.expired = true;
	}
	if (f->losses > old->losses || f->lost_pages > old->lost_pages) {
		trouble(m, m->now, m->now, true);
		m->episode.dropped |= f->losses > old->losses;
		m->episode.lost_pages |= f->lost_pages > old->lost_pages;
	}
}

static void note_disk(struct monitor *m, struct member *s, const struct figures *f)
{
	const int64_t ms = (int64_t)MIN(f->disk_oldest_ms, (uint64_t)LONGEST_MS);

	if (ms >= DISK_HANGS_AFTER / NSEC_MSEC && m->now - ms > m->closed && ms < LONGEST_MS)
		trouble(m, m->now - ms, m->now, !s->part.disk_ms);
	if (ms >= SLOW_DISK_MS && m->episode.open)
		s->part.disk_ms = MAX(s->part.disk_ms, ms);
}

void episode_report(struct monitor *m, struct member *s, const struct server_report *r)
{
	static const struct figures none;
	const struct figures *f = &r->figures;
	const bool restarted = s->heard && f->boot != s->shown.figures.boot;

	if (is_watched(s) && (restarted || !member_heard(m, s))) {
		trouble(m, s->heard, m->now, true);
		s->part.restarted |= restarted;
		if (!member_heard(m, s))
			note_silence(m, s);
	}
	s->given_up = false;
	if (s->heard)
		note_counters(m, s, restarted ? &none : &s->shown.figures, f);
	note_breaks(m, s, r);
	note_disk(m, s, f);
	if (s->heard)
		note_stalls(m, s, r);
}

/* --- the leader --- */

static void judge_change(struct monitor *m)
{
	const struct leader_change c = m->change;
	const struct member *old = member_find(m, c.from);

	m->change.at = 0;
	if (old && old->shown.figures.handed_over_term >= c.term)
		return;
	trouble(m, c.at, c.at, true);
	if (!m->episode.old_leader)
		m->episode.old_leader = c.from;
	m->episode.new_leader = c.to;
}

void episode_leader(struct monitor *m, server_id_t leader)
{
	if (m->change.at)
		judge_change(m);
	m->change = (struct leader_change){m->now, m->term, m->leader, leader};
}

/* --- the start --- */

/* Nobody witnesses an outage of all hint servers. It shows afterwards: each of them last ran before the first
 * of them started again. */
static void judge_start(struct monitor *m)
{
	const int64_t offset = (int64_t)(m->env->wall(m->env) / NSEC_MSEC) - m->now;
	int64_t last_ran = INT64_MIN, first_start = m->now;
	bool all = true;

	m->start_judged = true;
	FOR_EACH_MEMBER(m, s) {
		const struct figures *f = &s->shown.figures;

		all &= s->shown.kind != SERVER_HINT || s->heard;
		if (s->shown.kind != SERVER_HINT || !s->heard)
			continue;
		first_start = MIN(first_start, s->heard - f->up_ms);
		if (f->ran_until_ms && f->ran_until_ms < (uint64_t)f->wall_ms)
			last_ran = MAX(last_ran, (int64_t)f->ran_until_ms - s->clock_ms - offset);
	}
	if (last_ran == INT64_MIN || last_ran >= first_start)
		return;
	trouble(m, last_ran, m->first_led, true);
	m->episode.cut_off = false; /* the others had not started yet */
	m->episode.hints_down = true;
	m->episode.all_hints_down = all;
}

/* --- records --- */

static void make_record(const struct monitor *m, bool over, struct incident *out)
{
	const struct episode *e = &m->episode;
	const int64_t offset = monitor_wall_ms(m) - m->now;

	*out = (struct incident){.began_ms = e->began + offset, .ended_ms = over ? e->ended + offset : 0,
	                         .author = m->self};
	sentence_write(m, over, out);
	out->witness = e->cut_off ? WITNESS_CUT_OFF :
	               m->awake_since > e->began - SILENT_MS || out->loss == LOSS_UNKNOWN ? WITNESS_PARTLY :
	               WITNESS_WHOLE;
}

bool episode_ongoing(const struct monitor *m, struct incident *out)
{
	if (!m->episode.open || (m->now - m->episode.ended > SILENT_MS &&
	                         journal_covers(m->journal, monitor_wall_ms(m) - (m->now - m->episode.ended))))
		return false;
	make_record(m, false, out);
	return true;
}

static void close_episode(struct monitor *m)
{
	struct incident i;

	make_record(m, true, &i);
	journal_add(m->journal, &i, i.ended_ms);
	FOR_EACH_MEMBER(m, s) {
		s->part = (struct part){0};
		s->given_up = s->heard && !member_heard(m, s);
	}
	m->closed = MAX(m->episode.ended + LONG_WAIT_MS, m->now - CALM_MS / 2); /* stalls are repeated */
	m->episode.open = false;
}

void episode_tick(struct monitor *m)
{
	struct episode *e = &m->episode;

	FOR_EACH_MEMBER(m, s) {
		if (!is_watched(s) || member_heard(m, s))
			continue;
		trouble(m, s->heard, m->now, !s->part.silent);
		note_silence(m, s);
	}
	if (m->change.at && m->now - m->change.at >= PLANNED_WITHIN_MS)
		judge_change(m);
	if (!m->first_led && monitor_led(m))
		m->first_led = m->now;
	if (m->first_led && !m->start_judged && m->now - m->first_led >= HINTS_HEARD_WITHIN_MS)
		judge_start(m);
	if (!e->open || (m->first_led && !m->start_judged))
		return;
	e->cut_off |= monitor_cut_off(m);
	if (m->now - e->ended >= CALM_MS || m->now - e->news >= NO_NEWS_MS || m->now - e->opened >= LONGEST_MS)
		close_episode(m);
}
