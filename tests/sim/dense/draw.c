/* Draws the steps of a dense run while it is played.
 *
 * A run is a row of episodes. Each is a few steps that belong together, such as a write that one replica
 * misses, and most aim at one block. A fault lasts for some episodes, so faults overlap. After an episode some
 * time passes, or the run waits for a message of the protocol, whose sender and receiver the next one prefers.
 * Each run draws its own weights, and leaves most kinds of episode out (swarm testing). */
#include "tests/sim/dense/private.h"

#define ENDS_MAX 48u
#define STEPS_OF_EPISODE_MAX 40u

/* X(name, function, the share of runs in percent that have it) */
#define EPISODES(X) \
	X(WORK, work, 100) \
	X(LAG, lag, 70) \
	X(LONE_WRITE, lone_write, 45) \
	X(WRITER_FAILS, writer_fails, 75) \
	X(CORES_FAIL, cores_fail, 55) \
	X(SITE_FAILS, site_fails, 20) \
	X(LEADER_FAILS, leader_fails, 10) \
	X(MESSAGES, disturb_messages, 35) \
	X(FILL, fill_disk, 12) \
	X(RESTART, restart_host, 100) \
	X(RELOCATE, relocate, 75) \
	X(RECONFIGURE, reconfigure, 100) \
	X(LOSE_DISK, lose_disk, 40) \
	X(ROLL_BACK, roll_back, 10) \
	X(ROT, rot, 22) \
	X(IMAGES, use_images, 25) \
	X(REMEDY, give_up, 12) \
	X(UPGRADE, upgrade, 100) \
	X(RESTORE, restore, 10) \
	X(REST, rest, 25)

enum episode {
#define X(name, function, percent) EPISODE_##name,
	EPISODES(X)
#undef X
		EPISODE_KINDS
};

enum gap { GAP_NONE, GAP_SHORT, GAP_MEDIUM, GAP_SESSION, GAP_MESSAGE, GAPS };

static const uint8_t core_messages[] = {MSG_TYPE_write,         MSG_TYPE_write_reply, MSG_TYPE_read,
                                        MSG_TYPE_read_reply,    MSG_TYPE_seal,        MSG_TYPE_seal_reply,
                                        MSG_TYPE_list,          MSG_TYPE_list_reply,  MSG_TYPE_install,
                                        MSG_TYPE_install_reply, MSG_TYPE_close,       MSG_TYPE_close_reply};
static const uint8_t catalog_messages[] = {MSG_TYPE_op_release, MSG_TYPE_op_release, MSG_TYPE_r_lease,
                                           MSG_TYPE_r_status,   MSG_TYPE_op_quorums, MSG_TYPE_q_repair};

static struct drawing {
	struct dense *d;
	struct random chance;
	unsigned episode_weight[EPISODE_KINDS], op_weight[STEP_CLOSE + 1], gap_weight[GAPS];
	unsigned episode, lasts; /* the present one, and for how many a fault lasts at most */
	unsigned focus;          /* the block of file 0 */
	unsigned stays;          /* a host writes for about so many episodes */
	struct node *host;
	struct ending {
		unsigned episode;
		struct step step;
	} end[ENDS_MAX];
	unsigned ends;
} g;

static uint32_t draw(uint32_t below)
{
	return (uint32_t)random_below(&g.chance, below);
}

static bool one_in(uint32_t n)
{
	return draw(n) == 0;
}

static unsigned draw_weighted(const unsigned *weight, unsigned n)
{
	unsigned sum = 0, i = 0;

	for (unsigned k = 0; k < n; k++)
		sum += weight[k];
	for (sum = draw(sum); sum >= weight[i]; i++)
		sum -= weight[i];
	return i;
}

static void emit_step(struct step s)
{
	struct script *script = g.d->script;

	if (script->steps == SCRIPT_STEPS_MAX)
		return;
	script->step[script->steps++] = s;
	dense_play(g.d, s);
}

#define EMIT(kind, ...) emit_step((struct step){STEP_##kind, {__VA_ARGS__}})

/* The step ends a fault within so many episodes. */
static void end_within(unsigned episodes, struct step s)
{
	if (g.ends < ENDS_MAX)
		g.end[g.ends++] = (struct ending){g.episode + 1 + draw(episodes), s};
}

#define END(episodes, kind, ...) end_within(episodes, (struct step){STEP_##kind, {__VA_ARGS__}})

static void await_any(const uint8_t *types, unsigned n, uint32_t limit_ms)
{
	struct script *script = g.d->script;
	const struct moment *m = &g.d->moment;

	if (script->steps == SCRIPT_STEPS_MAX)
		return;
	for (unsigned i = 0; i < n; i++)
		g.d->awaited[types[i]] = true;
	script->step[script->steps++] = (struct step){STEP_WAIT, {limit_ms}};
	faults_await(g.d, limit_ms * NSEC_MSEC);
	if (m->type)
		script->step[script->steps - 1] =
			(struct step){STEP_AWAIT_MESSAGE, {m->from->id, m->type, limit_ms}};
	stage_stop_if_failed(g.d->c);
	damage_note_losses(g.d);
}

/* --- whom an episode strikes --- */

static struct node *any_of(enum server_kind kind)
{
	for (;;) {
		struct node *n = &g.d->c->node[draw(g.d->c->nodes)];

		if (n->kind == kind && !n->later)
			return n;
	}
}

static struct node *party(enum server_kind kind)
{
	const struct moment *m = &g.d->moment;

	return !m->type ? NULL : m->from->kind == kind ? m->from : m->to->kind == kind ? m->to : NULL;
}

/* The servers of a block of file 0, in a drawn order. Returns how many. */
static unsigned replicas_of(unsigned b, struct node *out[SLOTS])
{
	const struct view_file *f = dense_file(g.d, 0);
	unsigned n = 0;

	for (; f && n < SLOTS && f->place[b].at[n]; n++) {
		const unsigned k = draw(n + 1);

		out[n] = k < n ? out[k] : NULL;
		out[k] = f->place[b].at[n];
	}
	if (n == 0)
		out[n++] = any_of(SERVER_CORE);
	return n;
}

static struct node *draw_core(void)
{
	struct node *replica[SLOTS];

	if (party(SERVER_CORE) && !one_in(3))
		return party(SERVER_CORE);
	(void)replicas_of(g.focus, replica);
	return one_in(4) ? any_of(SERVER_CORE) : replica[0];
}

static struct node *draw_holder(void)
{
	return party(SERVER_ACCESS) ? party(SERVER_ACCESS) : g.d->writer && !one_in(4) ? g.d->writer : g.host;
}

static void change_host(void)
{
	const struct node *before = g.host;

	for (unsigned n = 0; n < 8 && (g.host == before || !g.host->alive); n++)
		g.host = any_of(SERVER_ACCESS);
}

/* --- programs --- */

static uint32_t draw_file(void)
{
	return one_in(4) ? draw(g.d->c->hist.files) : 0;
}

static void operate(enum step_kind kind, uint32_t file, uint32_t block)
{
	const uint32_t page_units = PAGE_BYTES / g.d->c->hist.file[file].unit_bytes;
	const uint32_t block_units = BLOCK_PAGES * page_units, first = block * block_units;
	const uint32_t unit = first + draw(4 * page_units);
	struct step s = {kind, {g.host->id, file}};

	if (kind == STEP_TRUNCATE) {
		s.arg[2] = one_in(2) ? unit : draw(hist_file_blocks(&g.d->c->hist) + 1) * block_units;
	} else if (kind <= STEP_READ) {
		const bool whole = kind == STEP_READ || one_in(6);

		s.arg[2] = whole ? first : unit;
		s.arg[3] = !whole ? 1 + draw(2) : kind == STEP_READ ? 6 * page_units : block_units;
	}
	emit_step(s);
}

static uint32_t draw_block(void)
{
	return one_in(3) ? draw(hist_file_blocks(&g.d->c->hist)) : g.focus;
}

static void work(void)
{
	if (!g.host->alive || one_in(g.stays))
		change_host();
	for (unsigned n = 1 + draw(3); n > 0; n--)
		operate((enum step_kind)draw_weighted(g.op_weight, ARRAY_LEN(g.op_weight)), draw_file(),
		        draw_block());
	if (!one_in(3))
		EMIT(AWAIT_PROGRAMS, one_in(2) ? 300 : 3000);
}

static void withhold_data(const struct node *n, unsigned episodes)
{
	if (one_in(4)) {
		EMIT(CUT_PAIR, g.host->id, n->id);
		END(episodes, MEND_PAIR, g.host->id, n->id);
		return;
	}
	EMIT(DROP, n->id, MSG_TYPE_write);
	if (!one_in(4))
		EMIT(DROP, n->id, MSG_TYPE_install);
	END(episodes, PASS, n->id);
}

/* One replica misses a write, and may get its stale bit. */
static void lag(void)
{
	struct node *replica[SLOTS];

	if (!g.host->alive)
		change_host();
	(void)replicas_of(g.focus, replica);
	withhold_data(replica[0], g.lasts);
	operate(one_in(8) ? STEP_TRUNCATE : STEP_WRITE_SYNC, 0, g.focus);
	EMIT(AWAIT_PROGRAMS, 3000);
	if (one_in(2))
		EMIT(WAIT, 1200);
}

/* A write reaches one replica, or none. */
static void lone_write(void)
{
	struct node *replica[SLOTS];
	const unsigned n = replicas_of(g.focus, replica), episodes = 1 + draw(g.lasts);

	if (!g.host->alive)
		change_host();
	if (one_in(2)) { /* it gets the lease first */
		operate(STEP_WRITE_SYNC, 0, draw(hist_file_blocks(&g.d->c->hist)));
		EMIT(AWAIT_PROGRAMS, 3000);
	}
	for (unsigned k = 0, first = !one_in(3); k < n; k++)
		if (g.d->settings->local ? replica[k]->site != g.host->site || !first : k >= first)
			withhold_data(replica[k], episodes);
	operate(one_in(2) ? STEP_WRITE : STEP_WRITE_SYNC, 0, g.focus);
	EMIT(WAIT, 20 + draw(200));
}

static void use_images(void)
{
	const unsigned what = draw(8);

	if (what < 4)
		EMIT(SNAPSHOT, g.host->id, draw_file());
	else if (what == 4)
		EMIT(CLONE, g.host->id, draw_file());
	else if (what == 5)
		EMIT(DELETE_SNAPSHOT, g.host->id, draw(3));
	else
		EMIT(READ_SNAPSHOT, any_of(SERVER_ACCESS)->id, draw(2));
	if (what < 4 && one_in(2))
		operate(one_in(2) ? STEP_TRUNCATE : STEP_WRITE_SYNC, 0, draw_block());
	EMIT(AWAIT_PROGRAMS, 3000);
}

/* --- faults --- */

static void fail_server(const struct node *n, unsigned episodes)
{
	static const enum step_kind cuts[] = {STEP_ISOLATE, STEP_ISOLATE, STEP_CUT_VOTERS, STEP_CUT_DATA};
	const unsigned how = draw(10);

	if (how < 6) {
		emit_step((struct step){how < 3 ? STEP_KILL : STEP_POWER_CUT, {n->id}});
		END(episodes, START, n->id);
	} else if (how < 9) {
		emit_step((struct step){cuts[draw(ARRAY_LEN(cuts))], {n->id}});
		/* It may reach some servers again before the others. */
		for (unsigned k = n->kind == SERVER_ACCESS ? draw(3) * 2 : 0; k > 0; k--)
			END(episodes, MEND_PAIR, n->id, draw_core()->id);
		END(n->kind == SERVER_ACCESS ? 3 * episodes : episodes, MEND, n->id);
	} else {
		EMIT(PAUSE, n->id, 10 + draw(one_in(2) ? 500 : 4000));
	}
}

static void cores_fail(void)
{
	struct node *replica[SLOTS];
	const unsigned n = replicas_of(g.focus, replica);

	fail_server(party(SERVER_CORE) && one_in(2) ? party(SERVER_CORE) : replica[0], g.lasts);
	if (n > 1 && one_in(2))
		fail_server(replica[1], g.lasts);
}

/* Another host then uses the file, and recovers it. */
static void writer_fails(void)
{
	const struct node *n = draw_holder();

	fail_server(n, one_in(2) ? 1 : g.lasts);
	if (one_in(3))
		cores_fail();
	if (one_in(4))
		return;
	do
		change_host();
	while (g.host == n && one_in(2));
	operate(one_in(2) ? STEP_READ : STEP_WRITE_SYNC, 0, draw(hist_file_blocks(&g.d->c->hist)));
	if (!one_in(3))
		EMIT(AWAIT_PROGRAMS, 3000);
}

static void site_fails(void)
{
	const struct cluster *c = g.d->c;
	const unsigned site = draw_core()->site, other = 1 + (site + draw(c->shape.sites - 1)) % c->shape.sites;
	const unsigned last = g.ends;

	if (one_in(3)) {
		EMIT(CUT_SITES, site, other);
		END(g.lasts, MEND_SITES, site, other);
		return;
	}
	for (const struct node *n = c->node; n < c->node + c->nodes; n++) {
		if (n->site != site || !n->alive || (n->kind == SERVER_HINT && c->shape.hints == 1))
			continue;
		EMIT(POWER_CUT, n->id);
		END(g.lasts, START, n->id);
		g.end[g.ends - 1].episode = g.end[MIN(last, g.ends - 1)].episode;
	}
}

static void leader_fails(void)
{
	const struct node *leader = stage_leader(g.d->c);

	if (leader)
		fail_server(leader, g.d->c->shape.hints == 1 ? 1 : g.lasts);
}

static void disturb_messages(void)
{
	const bool of_core = !one_in(3);
	const uint8_t type = of_core ? core_messages[draw(sizeof(core_messages))]
	                             : catalog_messages[draw(sizeof(catalog_messages))];
	const struct node *n = of_core && !one_in(3) ? draw_core() : draw_holder();

	if (one_in(2))
		EMIT(DROP, n->id, type);
	else
		EMIT(DELAY, n->id, type, 20 + draw(one_in(2) ? 400 : one_in(3) ? 20000 : 4000));
	END(g.lasts, PASS, n->id);
}

static void fill_disk(void)
{
	const struct node *n = draw_core();

	EMIT(FILL, n->id, draw(2) * draw(200));
	END(g.lasts, UNFILL, n->id);
}

static void restart_host(void)
{
	EMIT(RESTART, draw_holder()->id, draw(50));
}

/* --- damage --- */

static void lose_disk(void)
{
	const struct node *n = draw_core();

	EMIT(LOSE_DISK, n->id);
	if (one_in(4))
		END(g.lasts, START, n->id);
	else
		EMIT(START, n->id);
}

static void roll_back(void)
{
	const struct node *n = draw_core();

	if (!n->image || one_in(4))
		EMIT(KEEP_IMAGE, n->id);
	if (g.d->settings->beyond && one_in(2)) { /* the catalog does not hear how far it gets */
		EMIT(DROP, n->id, MSG_TYPE_heartbeat);
		EMIT(DROP, g.host->id, MSG_TYPE_op_shown);
		operate(STEP_WRITE_SYNC, 0, g.focus);
		EMIT(AWAIT_PROGRAMS, 300);
		EMIT(ROLL_BACK, n->id);
		EMIT(PASS, n->id);
		EMIT(START, n->id);
		END(g.lasts, PASS, g.host->id);
		return;
	}
	if (one_in(2))
		return;
	EMIT(ROLL_BACK, n->id);
	END(2, START, n->id);
}

/* A page reaches the data file with a checkpoint. */
static void rot(void)
{
	const unsigned what = draw(8), page = g.focus * BLOCK_PAGES + draw(3);
	const bool of_attributes = what == 0, of_log = what < 5 && !of_attributes && g.d->settings->local;
	struct node *replica[SLOTS];
	const unsigned all = replicas_of(of_attributes ? VIEW_ATTR : g.focus, replica);
	unsigned n = 1 + draw(all);

	if (of_log) {
		n = 0;
		for (struct node *k = g.d->c->node; k < g.d->c->node + g.d->c->nodes && n < SLOTS; k++)
			if (k->kind == SERVER_CORE && k->site == g.host->site)
				replica[n++] = k;
	}
	for (unsigned k = 0; k < n; k++)
		EMIT(CHECKPOINT, replica[k]->id);
	EMIT(WAIT, 20);
	for (unsigned k = 0; k < n; k++) {
		if (of_attributes || of_log)
			emit_step((struct step){of_log ? STEP_ROT_LOG : STEP_ROT_ATTRIBUTES, {replica[k]->id}});
		else
			emit_step((struct step){what % 4 ? STEP_ROT : STEP_BREAK, {replica[k]->id, 0, page}});
	}
	if (n > 0 && one_in(4))
		EMIT(SCRUB, replica[0]->id);
	else if (one_in(2))
		writer_fails();
}

/* --- the operator --- */

static void move_replica(const struct view_file *f)
{
	uint32_t to;

	do
		to = 1 + draw(g.d->c->shape.sites);
	while (slots_in_site(f->site, (uint16_t)to));
	EMIT(MOVE, draw_holder()->id, 0, f->site[draw(SITES_WANTED)], to);
}

/* It then waits for a message of the move, for its end, or not at all. */
static void relocate(void)
{
	static const uint8_t moments[] = {MSG_TYPE_seal_reply,  MSG_TYPE_install_reply, MSG_TYPE_close,
	                                  MSG_TYPE_close_reply, MSG_TYPE_op_release,    MSG_TYPE_op_release};
	const struct view_file *f = dense_file(g.d, 0);
	const struct shape *s = &g.d->c->shape;
	const struct node *n = draw_core();

	if (f && s->sites > SITES_WANTED && one_in(2)) {
		move_replica(f);
	} else {
		EMIT(DRAIN, n->id);
		if (!one_in(3))
			END(3 * g.lasts, UNDRAIN, n->id);
	}
	if (one_in(5))
		return;
	await_any(&moments[draw(sizeof(moments))], 1, 3000);
	if (one_in(3))
		EMIT(WAIT, 100);
}

static void reconfigure(void)
{
	const struct cluster *c = g.d->c;
	const struct node *n = &c->node[draw(c->nodes)];

	if (g.d->settings->classes && !one_in(3))
		EMIT(DISK_CLASS, draw_core()->id, draw(2));
	else if (g.d->settings->classes)
		EMIT(PROJECT_CLASS, !one_in(3));
	else if (n->kind == SERVER_CORE && n->later)
		EMIT(ADD, n->id);
	else
		EMIT(COPIES, 3 + !one_in(3));
}

static void give_up(void)
{
	if (g.d->settings->local && !one_in(3))
		EMIT(TAKE_OVER, 0);
	else
		EMIT(ACCEPT_LOSS, draw_file());
	if (one_in(2))
		work();
}

static void upgrade(void)
{
	const struct cluster *c = g.d->c;
	const bool all = one_in(3);

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->installed < WIRE_LEVEL && (all || one_in(3)))
			EMIT(UPGRADE, n->id);
	if (all)
		END(3, RAISE_LEVEL, 0);
}

static void restore(void)
{
	const struct cluster *c = g.d->c;
	const struct node *victim = draw_core();
	const unsigned how = draw(4), questions = one_in(3) ? 0 : draw(4 * c->nodes);

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		victim = n->kind == SERVER_CORE && n->replaced && one_in(2) ? n : victim;
	if (!g.d->restorer || one_in(4))
		EMIT(COPY_CATALOG, 0);
	else if (how == 0)
		EMIT(RESTORE, 0);
	else if (how == 1)
		EMIT(RESTORE_KILLED, questions);
	else
		EMIT(RESTORE_CUT, questions, victim->id);
}

/* Long enough for the collector, and for a holder to give a repaired file back. */
static void rest(void)
{
	EMIT(WAIT, one_in(2) ? 11000 : 2000 + draw(4000));
}

/* --- the run --- */

static void draw_weights(void)
{
	static const unsigned percent[] = {
#define X(name, function, percent) percent,
		EPISODES(X)
#undef X
	};
	const struct script_settings *s = g.d->settings;
	unsigned *w = g.episode_weight;

	for (unsigned i = 0; i < EPISODE_KINDS; i++)
		w[i] = draw(100) < percent[i] ? 2 + draw(7) : 0;
	w[EPISODE_RESTART] = s->keepers ? w[EPISODE_RESTART] : 0;
	w[EPISODE_RECONFIGURE] = s->classes || s->room1 ? w[EPISODE_RECONFIGURE] / 2 : 0;
	w[EPISODE_UPGRADE] = s->older ? 1 + draw(2) : 0;
	w[EPISODE_LOSE_DISK] += s->beyond * 3;
	w[EPISODE_REMEDY] += (s->beyond || s->local) * draw(4);
	w[EPISODE_ROT] += s->local * draw(2) * 3;
	w[EPISODE_REST] /= 2;
	for (unsigned i = 0; i < ARRAY_LEN(g.op_weight); i++)
		g.op_weight[i] = i <= STEP_WRITE_SYNC ? 2 + draw(10) : draw(2) * (1 + draw(6));
	g.gap_weight[GAP_NONE] = 1 + draw(8);
	g.gap_weight[GAP_SHORT] = 1 + draw(8);
	g.gap_weight[GAP_MEDIUM] = draw(4);
	g.gap_weight[GAP_SESSION] = draw(4);
	g.gap_weight[GAP_MESSAGE] = draw(8);
	g.lasts = 2u << draw(3);
	g.stays = 1u << draw(4);
}

static void let_time_pass(void)
{
	static const uint32_t ms[][2] = {
		[GAP_SHORT] = {1, 40}, [GAP_MEDIUM] = {40, 500}, [GAP_SESSION] = {900, 2500}};
	const enum gap how = (enum gap)draw_weighted(g.gap_weight, GAPS);
	const uint8_t types[] = {core_messages[draw(sizeof(core_messages))],
	                         core_messages[draw(sizeof(core_messages))],
	                         catalog_messages[draw(sizeof(catalog_messages) - 1)]};

	if (g.d->moment.type && one_in(2))
		return; /* the episode has ended at a message */
	if (how != GAP_NONE)
		g.d->moment = (struct moment){0};
	if (how == GAP_MESSAGE)
		await_any(types, 1 + draw(sizeof(types)), 200 + draw(1500));
	else if (how != GAP_NONE)
		EMIT(WAIT, ms[how][0] + draw(ms[how][1] - ms[how][0]));
}

static void end_faults(void)
{
	for (unsigned i = 0; i < g.ends;) {
		const struct ending e = g.end[i];

		if (e.episode > g.episode) {
			i++;
			continue;
		}
		memmove(g.end + i, g.end + i + 1, (--g.ends - i) * sizeof(*g.end));
		emit_step(e.step);
	}
}

/* Some blocks stay holes. A whole block goes straight to the data file, where it can rot. */
static void fill_file(void)
{
	const uint32_t page_units = PAGE_BYTES / g.d->c->hist.file[0].unit_bytes,
		       block_units = BLOCK_PAGES * page_units;
	const uint32_t blocks = hist_file_blocks(&g.d->c->hist);

	if (!one_in(4))
		EMIT(TRUNCATE, g.host->id, 0, blocks * block_units);
	for (uint32_t b = 0; b < blocks; b++) {
		if (!one_in(4))
			EMIT(WRITE_SYNC, g.host->id, 0, b * block_units,
			     one_in(4) ? block_units : 4 * page_units);
		if (b % 4 == 3 || b == blocks - 1)
			EMIT(AWAIT_PROGRAMS, 3000);
	}
}

void draw_steps(struct dense *d)
{
	static void (*const play[])(void) = {
#define X(name, function, percent) function,
		EPISODES(X)
#undef X
	};

	g = (struct drawing){.d = d, .host = stage_access(d->c, 1)};
	random_seed(&g.chance, d->settings->seed ^ 0x57e95u);
	draw_weights();
	g.focus = draw(hist_file_blocks(&d->c->hist));
	fill_file();
	if (g.episode_weight[EPISODE_RESTORE]) {
		EMIT(WAIT, 700); /* until the voters have committed their first files */
		EMIT(COPY_CATALOG, 0);
	}
	for (const unsigned episodes = 8 + draw(16);
	     g.episode < episodes && d->script->steps + STEPS_OF_EPISODE_MAX < SCRIPT_STEPS_MAX; g.episode++) {
		end_faults();
		play[draw_weighted(g.episode_weight, EPISODE_KINDS)]();
		let_time_pass();
	}
}
