/* Standing and time: opening, heartbeats, validity, and the choice of the hint server.
 *
 *   OPENING   -- r_session ----------------------------> PROVING
 *   PROVING   -- a heartbeat is answered --------------> STANDING   (up)
 *   STANDING  -- validity runs out, then an answer ----> STANDING   (up again: revived)
 *   any       -- NO_SESSION for this session ----------> OPENING    (calls end with NULL)
 *
 * Validity is counted from when a heartbeat was *sent*: the leader counts from its arrival, which
 * is later, so this side always gives up first (trap A10). Answers of an older term than seen
 * before are dropped: a deposed leader extends nothing. */
#include "common/session/session_internal.h"

#include "common/base/mem.h"
#include "common/base/trace.h"
#include "common/topology/quorums.h"

#define HEARTBEAT_DEFAULT (200 * NSEC_MSEC)
#define OPEN_RESEND (300 * NSEC_MSEC)
#define UNANSWERED_MAX 2
#define LOW_LEVELS_MAX 5 /* a new cluster answers with the oldest level for a moment */
/* So many answers without a leader, and another hint server is asked. An election takes less. */
#define LEADERLESS_MAX 4
/* While readers wait: by then this hint server knows the next leader, or waits for it. */
#define BEAT_SOON (10 * NSEC_MSEC)
#define PROBE_EVERY (2 * NSEC_SEC)
/* How long a hint server may take to pass on a first answer before a more distant one is used. */
#define FIRST_ANSWER_WITHIN (200 * NSEC_MSEC)

static nsec_t now_of(const struct session *s)
{
	return s->env->now(s->env);
}

struct session *session_new(struct env *env, const struct session_config *c,
                            const struct session_ops *ops, void *ctx)
{
	struct session *s = mem_new(sizeof(*s));

	CHECK(c->hints > 0 && c->hints <= SESSION_HINTS_MAX);
	s->env = env;
	s->config = *c;
	if (!s->config.heartbeat)
		s->config.heartbeat = HEARTBEAT_DEFAULT;
	s->seen = c->seen;
	s->ops = *ops;
	s->ctx = ctx;
	/* Random, so that no answer to an earlier process fits. */
	s->next_id = env->random(env) | 1;
	s->patient_until = now_of(s) + FIRST_ANSWER_WITHIN;
	if (c->project) /* or its first request would not name it */
		levels_learn(&env->levels, LEVEL_PROJECTS);
	if (c->ledger)
		session_inherit(s);
	return s;
}

void session_free(struct session *s)
{
	if (!s)
		return;
	calls_free(s);
	mem_free(s);
}

int session_send(struct session *s, struct msg *m, unsigned hint)
{
	if (s->silent || (s->refusal && m->type != MSG_TYPE_heartbeat && m->type != MSG_TYPE_op_session))
		return 0; /* as if it were lost */
	m->src = s->config.server;
	m->via = s->config.hint[hint];
	return s->env->send(s->env, m);
}

static struct msg_heartbeat get_stats(struct session *s)
{
	struct msg_heartbeat hb = {0};

	if (s->ops.stats)
		s->ops.stats(s->ctx, &hb);
	hb.session = s->id;
	hb.timeline = s->seen.timeline;
	hb.applied = s->seen.applied;
	hb.kind = (uint8_t)s->config.kind;
	hb.wall = s->env->wall(s->env);
	hb.hints = hint_list_tag(&s->told);
	return hb;
}

/* --- sending --- */

static bool waits_for_level(const struct session *s)
{
	return s->env->levels.cluster < s->config.level_needed;
}

/* A heartbeat without a session registers nothing, and the leader's refusal has the cluster's level. */
static int ask_level(struct session *s)
{
	struct msg m = {.type = MSG_TYPE_heartbeat, .dst = SERVER_LEADER, .id = s->open_id};

	m.heartbeat.nonce = s->open_id;
	s->unanswered++;
	return session_send(s, &m, s->hint);
}

static int send_open(struct session *s)
{
	struct msg_heartbeat hb = get_stats(s);
	const struct session_config *c = &s->config;
	const bool uncounted = hb.starved == STARVED_AT_START;
	struct msg m = {
		.type = MSG_TYPE_op_session,
		.dst = SERVER_LEADER,
		.id = s->id ? s->again_id : s->open_id,
		.op_session = {
			.slot = 0xffff,
			.seq = s->open_seq,
			.server = c->server,
			.kind = (uint8_t)c->kind,
			.boot = c->boot,
			.disk = c->disk,
			.opened = c->opened,
			.start = MAX(hb.start + uncounted, s->start),
			.uncounted = uncounted,
			/* Not the present position: a disk that was reset to an old image may have reached
			 * that again. */
			.journal = c->journal,
			.total = hb.total,
			.timeline = hb.timeline,
			.applied = hb.applied,
			.addr = {(const uint8_t *)c->addr, (uint32_t)strlen(c->addr)},
			.site = {(const uint8_t *)c->site, (uint32_t)strlen(c->site)},
			.machine = {(const uint8_t *)c->machine, (uint32_t)strlen(c->machine)},
			.receipt_key = c->receipt_key,
			.project = c->project,
			.project_name = {(const uint8_t *)c->project_name, (uint32_t)strlen(c->project_name)},
		},
	};

	s->unanswered++;
	if (uncounted && s->env->levels.cluster < LEVEL_UNCOUNTED)
		return 0; /* an earlier catalog would take the next start for a disk that was put back */
	return session_send(s, &m, s->hint);
}

static int send_heartbeat(struct session *s, unsigned hint, bool probe)
{
	struct session_nonce *n = &s->nonce[s->nonce_at++ % NONCES];
	struct msg m = {.type = MSG_TYPE_heartbeat, .dst = SERVER_LEADER, .heartbeat = get_stats(s)};

	m.id = m.heartbeat.nonce = s->next_id++;
	s->map_said = m.heartbeat.map;
	*n = (struct session_nonce){m.heartbeat.nonce, now_of(s), s->config.hint[hint], probe,
	                            s->seen.applied != 0, s->seen.term};
	s->stats.heartbeats++;
	if (hint == s->hint)
		s->unanswered++;
	return session_send(s, &m, hint);
}

static void use_hint(struct session *s, unsigned hint, nsec_t now)
{
	if (s->hint == hint)
		return;
	TRACE("session.hint from to", s->config.hint[s->hint], s->config.hint[hint], 0, 0);
	s->hint = hint;
	s->patient_until = now + FIRST_ANSWER_WITHIN;
	s->unanswered = 0;
	s->next_probe = now + PROBE_EVERY;
	s->stats.hint_changes++;
}

/* Opens a session or sends a heartbeat, through the first hint server that takes it. */
static void beat(struct session *s, nsec_t now)
{
	unsigned before = s->hint, n = s->config.hints;
	int rc = -ENOTCONN;

	s->next_beat = now + (s->id ? s->config.heartbeat : OPEN_RESEND);
	if (s->unanswered >= UNANSWERED_MAX)
		use_hint(s, (s->hint + 1) % n, now);
	for (unsigned i = 0; rc == -ENOTCONN && i < n; i++) {
		if (s->id)
			rc = send_heartbeat(s, s->hint, false);
		else
			rc = waits_for_level(s) ? ask_level(s) : send_open(s);
		if (rc == -ENOTCONN)
			use_hint(s, (s->hint + 1) % n, now);
	}
	if (rc == -ENOTCONN)
		s->patient_until = 0;
	if (s->hint != before)
		calls_resend_all(s);
}

static void open_new(struct session *s, nsec_t now)
{
	CHECK(!s->id);
	s->state = SESSION_OPENING;
	s->open_seq++;
	s->open_id = s->next_id++;
	s->stats.opened++;
	session_keep(s);
	session_commit(s);
	beat(s, now);
}

/* --- what time does --- */

/* Reports what has expired. Every entry calls this first: a message that arrived while the process slept must
 * not hide that it slept. */
static void notice_lapse(struct session *s, nsec_t now)
{
	if (s->up_told && now >= s->valid_until) {
		TRACE("session.lapsed id", s->id, 0, 0, 0);
		s->up_told = false;
	}
	if (s->shared_told && now >= session_shared_until(s)) {
		s->shared_told = false;
		if (s->id)
			s->next_beat = MIN(s->next_beat, now); /* readers wait for the answer */
		if (s->ops.shared_void)
			s->ops.shared_void(s->ctx);
	}
}

static void void_shared(struct session *s)
{
	s->shared_until = 0;
	notice_lapse(s, now_of(s));
}

/* What holds between two calls, whatever has arrived. */
static void check(const struct session *s)
{
	CHECK((s->id == 0) == (s->state == SESSION_OPENING));
	CHECK(s->id ? !s->open_id : !s->up_told && s->valid_until == 0);
	CHECK(s->slots_used <= SESSION_SLOTS && s->queries <= SESSION_QUERIES_MAX);
	CHECK(s->slots_reclaim <= s->slots_back && s->slots_back <= s->slots_used);
}

static nsec_t due(const struct session *s)
{
	nsec_t at = MIN(s->next_beat, calls_due(s));

	if (s->state == SESSION_OPENING && !s->open_id)
		at = MIN(at, s->open_not_before);
	if (s->shared_told)
		at = MIN(at, session_shared_until(s));
	if (s->up_told)
		at = MIN(at, s->valid_until);
	if (s->id && s->hint)
		at = MIN(at, s->next_probe);
	return at;
}

nsec_t session_tick(struct session *s, nsec_t now)
{
	notice_lapse(s, now);
	if (s->state == SESSION_OPENING && !s->open_id) {
		if (now >= s->open_not_before)
			open_new(s, now);
	} else if (now >= s->next_beat) {
		beat(s, now);
	}
	if (s->id && s->hint && now >= s->next_probe) {
		s->next_probe = now + PROBE_EVERY;
		(void)send_heartbeat(s, 0, true);
	}
	calls_resend_due(s, now);
	calls_pump(s);
	calls_finish(s);
	session_commit(s);
	check(s);
	return due(s);
}

/* Goes on to the next hint server, if this one is in use. */
static void leave_hint(struct session *s, server_id_t hint, nsec_t now)
{
	unsigned next = (s->hint + 1) % s->config.hints;

	if (s->config.hint[s->hint] != hint || s->config.hints == 1)
		return;
	use_hint(s, next, now);
	if (s->state == SESSION_OPENING && !s->open_id)
		return;
	beat(s, now);
	if (s->hint == next)
		calls_resend_all(s); /* beat() did it otherwise */
}

void session_hint_down(struct session *s, server_id_t hint)
{
	nsec_t now = now_of(s);

	notice_lapse(s, now);
	s->silent = false;
	leave_hint(s, hint, now);
}

/* config.hints if it is not there. */
static unsigned place_of(const struct session *s, server_id_t hint)
{
	unsigned i = 0;

	while (i < s->config.hints && s->config.hint[i] != hint)
		i++;
	return i;
}

void session_set_hints(struct session *s, unsigned n, const server_id_t *nearest_first)
{
	const server_id_t in_use = session_via(s);

	CHECK(n > 0 && n <= SESSION_HINTS_MAX);
	s->config.hints = n;
	memcpy(s->config.hint, nearest_first, n * sizeof(*nearest_first));
	s->hint = place_of(s, in_use);
	if (s->hint < n)
		return;
	s->hint = 0;
	s->unanswered = 0;
	s->stats.hint_changes++;
	if (s->state == SESSION_OPENING && !s->open_id)
		return;
	beat(s, now_of(s));
	if (s->hint == 0)
		calls_resend_all(s); /* beat() did it otherwise */
}

void session_hint_up(struct session *s, server_id_t hint)
{
	const unsigned i = place_of(s, hint);
	nsec_t now = now_of(s);

	notice_lapse(s, now);
	if (i == s->config.hints || (s->state == SESSION_OPENING && !s->open_id))
		return;
	if (i == 0 && s->hint)
		s->next_probe = 0;
	/* After a start the nearest hint server is preferred for a moment. Those behind it are all alike. */
	if (i == s->hint || (!session_valid(s) && (i < s->hint || now >= s->patient_until || s->leaderless))) {
		use_hint(s, i, now);
		s->patient_until = now + FIRST_ANSWER_WITHIN;
		beat(s, now);
		calls_resend_all(s);
	}
}

/* --- what comes back --- */

static void end_session(struct session *s)
{
	nsec_t now = now_of(s);

	TRACE("session.ended id", s->id, 0, 0, 0);
	/* Calls go out before the first heartbeat is answered, so they may have got leases in this session. */
	if (!s->before)
		s->before = s->id;
	s->state = SESSION_OPENING;
	s->id = 0;
	s->open_id = 0;
	s->open_not_before = now + s->config.heartbeat;
	s->next_beat = NSEC_NEVER;
	s->valid_until = 0;
	s->shared_until = 0;
	memset(s->nonce, 0, sizeof(s->nonce));
	s->stats.ended++;
	session_keep(s);
	calls_session_ended(s);
	notice_lapse(s, now);
	calls_finish(s);
}

/* A session that was never confirmed came from the wrong catalog, and means nothing to the right one. */
static void fence_refused(struct session *s)
{
	if (s->state == SESSION_PROVING)
		end_session(s);
	s->valid_until = 0;
	void_shared(s);
}

void session_adopt(struct session *s, struct catalog_seen seen)
{
	CHECK(s->config.kind == SERVER_CORE && !session_valid(s));
	s->seen = seen;
	s->term = s->policy = s->settings = 0;
	s->refusal = STATUS_OK;
	s->silent = s->outvoted = false;
	levels_learn(&s->env->levels, LEVEL_TIMELINES);
	end_session(s);
}

static void recv_opened(struct session *s, const struct msg *m)
{
	const struct msg_r_session *r = &m->r_session;

	if (s->state != SESSION_OPENING || seen_refuses_opening(s, m))
		return;
	/* The catalog knows an earlier process with a higher number: this one is newer, and asks with one
	 * above that. */
	if (r->status == STATUS_NO_SESSION && s->config.kind != SERVER_CORE && r->start >= s->start) {
		s->start = r->start + 1;
		s->open_id = 0;
		s->next_beat = NSEC_NEVER;
		s->open_not_before = now_of(s);
		return;
	}
	if (r->status != STATUS_OK || !r->given)
		return;
	TRACE("session.opened id seq", r->given, s->open_seq, 0, 0);
	s->state = SESSION_PROVING;
	s->id = r->given;
	s->given = *r;
	s->open_id = 0;
	s->unanswered = 0;
	session_keep(s);
	beat(s, now_of(s));
}

static struct session_nonce take_nonce(struct session *s, uint64_t nonce)
{
	struct session_nonce found = {0};

	for (unsigned i = 0; nonce && i < NONCES; i++) {
		if (s->nonce[i].nonce != nonce)
			continue;
		found = s->nonce[i];
		s->nonce[i].nonce = 0;
		return found;
	}
	return found;
}

static void extend(struct session *s, const struct msg_heartbeat_reply *r, server_id_t leader, nsec_t sent)
{
	if (r->term > s->term)
		void_shared(s); /* this leader knows none of the shared leases */
	s->term = r->term;
	s->leader = leader;
	s->shared_until = MAX(s->shared_until, sent + r->shared_ms * NSEC_MSEC);
	if (r->session_ms > s->given.margin_ms) {
		nsec_t good = (nsec_t)(r->session_ms - s->given.margin_ms) * NSEC_MSEC;

		s->valid_until = MAX(s->valid_until, sent + good);
	}
	s->state = SESSION_STANDING;
}

static void tell(struct session *s, const struct msg_heartbeat_reply *r)
{
	nsec_t now = now_of(s);
	session_id_t id = s->id, before = s->before;

	s->shared_told = now < session_shared_until(s);
	if (!s->up_told && now < s->valid_until) {
		s->up_told = true;
		s->before = id;
		session_keep(s); /* in one commit with what the owner does about it */
		if (s->ops.up)
			s->ops.up(s->ctx, id, before, &s->given);
	}
	if (r->recalls.len && s->ops.recalls)
		s->ops.recalls(s->ctx, r->recalls);
	if (r->map > s->map_said && s->ops.map_changed)
		s->ops.map_changed(s->ctx, r->map);
}

static void on_named(struct session_call *c, const struct msg *m)
{
	struct session *s = container_of(c, struct session, naming);

	s->naming.done = NULL;
	s->given.named = m && m->r_status.status != STATUS_BUSY && m->r_status.status != STATUS_NOT_LEADER;
}

/* The session was opened at a level that knows neither machines nor receipts. */
static void name_machine(struct session *s)
{
	const char *name = s->config.machine;
	struct msg m = {.type = MSG_TYPE_op_machine};

	if ((!name[0] && !s->config.receipt_key) || s->given.named || s->naming.done ||
	    s->env->levels.cluster < LEVEL_QUORUMS)
		return;
	m.op_machine.receipt_key = s->config.receipt_key;
	m.op_machine.machine = (struct span){(const uint8_t *)name, (uint32_t)strlen(name)};
	s->naming.done = on_named;
	session_call(s, &s->naming, &m);
}

/* Answers can overtake each other. */
static void note_verdict(struct session *s, const struct msg_heartbeat_reply *r, const struct session_nonce *n)
{
	s->policy = MAX(s->policy, r->policy);
	s->settings = MAX(s->settings, r->settings);
	s->exports = MAX(s->exports, r->exports);
	if (n->sent < s->outvoted_at)
		return;
	s->outvoted = r->status == STATUS_FENCED;
	s->outvoted_at = n->sent;
	s->env->compress = r->compress != 0;
	s->env->links = r->links;
	s->scrub_every = r->scrub_every;
}

/* Replies may overtake each other. */
static void learn_hints(struct session *s, struct span bytes)
{
	struct hint_list list;

	if (bytes.len == 0)
		return;
	if (hint_list_decode(bytes, &list))
		s->stats.senseless++;
	else if (list.origin != s->told.origin || list.version > s->told.version)
		s->told = list;
}

static void recv_level(struct session *s, const struct msg *m)
{
	if (m->heartbeat_reply.nonce != s->open_id || m->heartbeat_reply.status == STATUS_NOT_LEADER)
		return;
	levels_learn(&s->env->levels, m->level);
	s->unanswered = 0;
	s->low_levels += s->low_levels < LOW_LEVELS_MAX;
	if (!waits_for_level(s))
		beat(s, now_of(s));
}

bool session_lacks_level(const struct session *s)
{
	return waits_for_level(s) && s->low_levels == LOW_LEVELS_MAX;
}

static void recv_heartbeat_reply(struct session *s, const struct msg *m)
{
	const struct msg_heartbeat_reply *r = &m->heartbeat_reply;
	struct session_nonce n;
	bool succeeds; /* another leader: calls may have been on their way to the last one */

	if (s->open_id && waits_for_level(s))
		recv_level(s, m);
	if (!s->id || r->session != s->id)
		return;
	if (r->status == STATUS_NOT_LEADER) {
		if (!s->leaderless && !session_shared_valid(s))
			s->next_beat = MIN(s->next_beat, now_of(s) + BEAT_SOON);
		if (s->leaderless++ < LEADERLESS_MAX)
			s->unanswered = 0; /* it is alive, and passes this on once there is a leader */
		/* A successor does not know since when that is so, and its session may be about to end. */
		if (s->leaderless == 1 && !s->stats.answered)
			leave_hint(s, m->src, now_of(s));
		return;
	}
	n = take_nonce(s, r->nonce);
	if (!n.nonce)
		return;
	levels_learn(&s->env->levels, m->level);
	if (seen_refuses_beat(s, m, &n)) {
		fence_refused(s);
		return;
	}
	if (r->status == STATUS_NO_SESSION) {
		end_session(s);
		return;
	}
	if (r->status == STATUS_FENCED && r->term >= s->term) {
		note_verdict(s, r, &n);
		s->unanswered = n.via == session_via(s) ? 0 : s->unanswered;
	}
	if (r->status != STATUS_OK || r->term < s->term)
		return;
	note_verdict(s, r, &n);
	seen_accept(s, r);
	learn_hints(s, r->hints);
	s->stats.answered++;
	s->leaderless = 0;
	succeeds = s->term && r->term > s->term;
	if (n.via == session_via(s)) {
		s->unanswered = 0;
	} else if (n.probe && n.via == s->config.hint[0]) {
		use_hint(s, 0, now_of(s));
		succeeds = true;
	}
	if (succeeds)
		calls_resend_all(s);
	extend(s, r, m->src, n.sent);
	tell(s, r);
	name_machine(s);
	if (s->id && s->again_id)
		(void)send_open(s);
	session_keep(s);
}

bool session_is_answered_by(const struct session *s, const struct msg *m)
{
	return m->type == MSG_TYPE_r_session && m->id != 0 && (m->id == s->open_id || m->id == s->again_id);
}

bool session_recv(struct session *s, const struct msg *m)
{
	bool ended = false;

	if (m->type == MSG_TYPE_heartbeat_reply) {
		notice_lapse(s, now_of(s));
		recv_heartbeat_reply(s, m);
	} else if (m->type == MSG_TYPE_r_session) {
		if (s->open_id && m->id == s->open_id) {
			levels_learn(&s->env->levels, m->level);
			recv_opened(s, m);
		} else if (m->id == s->again_id && m->r_session.status == STATUS_OK) {
			s->again_id = 0;
		}
	} else if ((m->type >= MSG_TYPE_r_status && m->type <= MSG_TYPE_r_hold) ||
	           m->type == MSG_TYPE_r_share || m->type == MSG_TYPE_r_loan ||
	           m->type == MSG_TYPE_r_durability || m->type == MSG_TYPE_r_base ||
	           m->type == MSG_TYPE_r_snapshot) {
		if (!s->refusal)
			calls_recv(s, m, &ended);
		if (ended)
			end_session(s);
	} else {
		return false;
	}
	calls_pump(s);
	session_commit(s);
	check(s);
	return true;
}

/* --- what others ask --- */

void session_register_again(struct session *s)
{
	CHECK(s->config.kind == SERVER_CORE);
	s->again_id = s->next_id++;
}

bool session_registers_again(const struct session *s)
{
	return s->again_id != 0;
}

session_id_t session_id(const struct session *s)
{
	return s->id;
}

nsec_t session_valid_until(const struct session *s)
{
	return s->valid_until;
}

nsec_t session_shared_until(const struct session *s)
{
	return MIN(s->shared_until, s->valid_until);
}

bool session_valid(const struct session *s)
{
	return now_of(s) < s->valid_until;
}

bool session_shared_valid(const struct session *s)
{
	return now_of(s) < session_shared_until(s);
}

uint64_t session_term(const struct session *s)
{
	return s->term;
}

server_id_t session_leader(const struct session *s)
{
	return s->leader;
}

bool session_outvoted(const struct session *s)
{
	return s->outvoted;
}

uint32_t session_scrub_every(const struct session *s)
{
	return s->scrub_every;
}

uint32_t session_exports(const struct session *s)
{
	return s->exports;
}

uint32_t session_settings(const struct session *s)
{
	return s->settings;
}

uint32_t session_policy(const struct session *s)
{
	return s->policy;
}

server_id_t session_via(const struct session *s)
{
	return s->config.hint[s->hint];
}

const struct hint_list *session_hints(const struct session *s)
{
	return &s->told;
}

void session_get_stats(const struct session *s, struct session_stats *out)
{
	*out = s->stats;
}
