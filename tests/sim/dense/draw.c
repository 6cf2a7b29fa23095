/* Draws the steps of a dense run while it is played.
 *
 * A run is a row of episodes. Each is a few steps that belong together, such as a write that one replica
 * misses, and most aim at one block. A fault lasts for some episodes, so faults overlap. After an episode some
 * time passes, or the run waits for a message of the protocol, whose sender and receiver the next one prefers.
 * Each run draws its own weights, and leaves most kinds of episode out (swarm testing). */
#include "tests/sim/dense/draw.h"

#define STEPS_OF_EPISODE_MAX 60u

struct drawing drawing;

unsigned draw_weighted(const unsigned *weight, unsigned n)
{
	unsigned sum = 0, i = 0;

	for (unsigned k = 0; k < n; k++)
		sum += weight[k];
	for (sum = draw(sum); sum >= weight[i]; i++)
		sum -= weight[i];
	return i;
}

void draw_emit(struct step s)
{
	struct script *script = drawing.d->script;

	if (script->steps == SCRIPT_STEPS_MAX)
		return;
	script->step[script->steps++] = s;
	dense_play(drawing.d, s);
}

void draw_end_at(unsigned episode, struct step s)
{
	if (drawing.ends < ENDS_MAX)
		drawing.end[drawing.ends++] = (struct ending){episode, s};
}

void draw_end_faults(void)
{
	for (unsigned i = 0; i < drawing.ends;) {
		const struct ending e = drawing.end[i];

		if (e.episode > drawing.episode) {
			i++;
			continue;
		}
		memmove(drawing.end + i, drawing.end + i + 1, (--drawing.ends - i) * sizeof(*drawing.end));
		draw_emit(e.step);
	}
}

void draw_await(const uint8_t *types, unsigned n, uint32_t limit_ms)
{
	struct script *script = drawing.d->script;
	const struct moment *m = &drawing.d->moment;

	if (script->steps == SCRIPT_STEPS_MAX)
		return;
	for (unsigned i = 0; i < n; i++)
		drawing.d->awaited[types[i]] = true;
	script->step[script->steps++] = (struct step){STEP_WAIT, {limit_ms}};
	faults_await(drawing.d, limit_ms * NSEC_MSEC);
	if (m->type)
		script->step[script->steps - 1] =
			(struct step){STEP_AWAIT_MESSAGE, {m->from->id, m->type, limit_ms}};
	stage_stop_if_failed(drawing.d->c);
	damage_note_losses(drawing.d);
}

/* --- the run --- */

static void draw_weights(void)
{
	static const unsigned percent[] = {
#define X(name, function, percent) percent,
		EPISODES(X)
#undef X
	};
	const struct script_settings *s = drawing.d->settings;
	unsigned *w = drawing.episode_weight;

	for (unsigned i = 0; i < EPISODE_KINDS; i++)
		w[i] = draw(100) < percent[i] ? 2 + draw(7) : 0;
	w[EPISODE_RESTART] = s->keepers ? w[EPISODE_RESTART] : 0;
	w[EPISODE_RECONFIGURE] = s->classes || s->room1 ? w[EPISODE_RECONFIGURE] / 2 : 0;
	w[EPISODE_RELAY] = s->relays ? 2 * w[EPISODE_RELAY] : 0;
	w[EPISODE_UPGRADE] = s->older ? 1 + draw(2) : 0;
	w[EPISODE_LOSE_DISK] += s->beyond * 3;
	w[EPISODE_REMEDY] += (s->beyond || s->local) * draw(4);
	w[EPISODE_ROT] += s->local * draw(2) * 3;
	/* A recovery lists a small file whole, so only a large one can hide what a disk has forgotten. */
	w[EPISODE_ROLL_BACK] += s->beyond * draw(2) * (s->blocks == VIEW_DATA_BLOCKS ? 12 : 2);
	w[EPISODE_SITE_FAILS] += s->room2 ? 3 : 0;
	w[EPISODE_REST] /= 2;
	for (unsigned i = 0; i < ARRAY_LEN(drawing.op_weight); i++)
		drawing.op_weight[i] = i <= STEP_WRITE_SYNC ? 2 + draw(10) : draw(2) * (1 + draw(6));
	drawing.gap_weight[GAP_NONE] = 1 + draw(8);
	drawing.gap_weight[GAP_SHORT] = 1 + draw(8);
	drawing.gap_weight[GAP_MEDIUM] = draw(4);
	drawing.gap_weight[GAP_SESSION] = draw(4);
	drawing.gap_weight[GAP_MESSAGE] = draw(8);
	drawing.lasts = 2u << draw(3);
	drawing.stays = 1u << draw(4);
	drawing.follows = draw(4);
	drawing.episodes = 8 + draw(16);
}

static void let_time_pass(void)
{
	static const uint32_t ms[][2] = {
		[GAP_SHORT] = {1, 40}, [GAP_MEDIUM] = {40, 500}, [GAP_SESSION] = {900, 2500}};
	const enum gap how = (enum gap)draw_weighted(drawing.gap_weight, GAPS);
	const uint8_t types[] = {core_messages[draw(sizeof(core_messages))],
	                         core_messages[draw(sizeof(core_messages))],
	                         catalog_messages[draw(sizeof(catalog_messages) - 1)]};

	if (drawing.d->moment.type && one_in(2))
		return; /* the episode has ended at a message */
	if (how != GAP_NONE)
		drawing.d->moment = (struct moment){0};
	if (how == GAP_MESSAGE)
		draw_await(types, 1 + draw(sizeof(types)), 200 + draw(1500));
	else if (how != GAP_NONE)
		EMIT(WAIT, ms[how][0] + draw(ms[how][1] - ms[how][0]));
}

/* Little is known of the states behind a rare path, so the run stays there for a while. */
static void linger(void)
{
	const unsigned more = 1 + draw(3);

	if (drawing.reached == drawing.d->c->reached)
		return;
	drawing.reached = drawing.d->c->reached;
	drawing.episodes += more;
	for (struct ending *e = drawing.end; e < drawing.end + drawing.ends; e++)
		e->episode += more;
}

/* Some episodes make a state in which certain others are more telling. These follow often, even if the run
 * omits them otherwise. */
static enum episode draw_episode(enum episode last)
{
#define AFTER(name, a, b, c, d, e) \
	[EPISODE_##name] = {EPISODE_##a, EPISODE_##b, EPISODE_##c, EPISODE_##d, EPISODE_##e}
	static const enum episode follows[EPISODE_KINDS][5] = {
		AFTER(LAG, WRITER_FAILS, LONE_WRITE, RELOCATE, LOSE_DISK, IMAGES),
		AFTER(LONE_WRITE, WRITER_FAILS, WRITER_FAILS, RELOCATE, OUTAGE_TURNS, OUTAGE_TURNS),
		AFTER(WRITER_FAILS, RELOCATE, RELOCATE, LONE_WRITE, LONE_WRITE, OUTAGE_TURNS),
		AFTER(OUTAGE_TURNS, RELOCATE, RELOCATE, LONE_WRITE, WORK, OUTAGE_TURNS),
		AFTER(CORES_FAIL, WORK, OUTAGE_TURNS, RELOCATE, WRITER_FAILS, IMAGES),
		AFTER(SITE_FAILS, WORK, OUTAGE_TURNS, OUTAGE_TURNS, ROT, RELOCATE),
		AFTER(STRAND, RELOCATE, RELOCATE, RELOCATE, WORK, REST),
		AFTER(SLOW_DISK, STRAND, WRITER_FAILS, LONE_WRITE, LAG, WORK),
		AFTER(RELOCATE, RELOCATE, REST, WRITER_FAILS, WRITER_FAILS, WORK),
		AFTER(LOSE_DISK, RELOCATE, RELOCATE, LAG, WRITER_FAILS, WORK),
		AFTER(RELAY, WRITER_FAILS, WRITER_FAILS, OUTAGE_TURNS, LAG, RELOCATE),
		AFTER(IMAGES, WRITER_FAILS, OUTAGE_TURNS, OUTAGE_TURNS, LAG, ROT),
	};
#undef AFTER
	const enum episode *next = follows[last];

	if ((next[0] || next[1]) && draw(4) < drawing.follows)
		return next[draw(ARRAY_LEN(*follows))];
	return (enum episode)draw_weighted(drawing.episode_weight, EPISODE_KINDS);
}

/* Some blocks stay holes. A whole block goes straight to the data file, where it can rot. */
static void fill_file(void)
{
	const uint32_t page_units = PAGE_BYTES / drawing.d->c->hist.file[0].unit_bytes,
		       block_units = BLOCK_PAGES * page_units;
	const uint32_t blocks = hist_file_blocks(&drawing.d->c->hist);
	const uint32_t holes = draw(5); /* in quarters */

	if (!one_in(4))
		EMIT(TRUNCATE, drawing.host->id, 0, blocks * block_units);
	for (uint32_t b = 0; b < blocks; b++) {
		if (draw(4) >= holes)
			EMIT(WRITE_SYNC, drawing.host->id, 0, b * block_units,
			     one_in(4) ? block_units : 4 * page_units);
		if (b % 4 == 3 || b == blocks - 1)
			EMIT(AWAIT_PROGRAMS, 3000);
	}
}

/* One run in five has it, before one of its first episodes. It has a stream of chance of its own. */
static void damage_core(void)
{
	const struct random others = drawing.chance;

	random_seed(&drawing.chance, drawing.d->settings->seed ^ 0x1d3eu);
	if (draw(5 * 8) == drawing.episode && drawing.episode < 8)
		episode_damage_core();
	drawing.chance = others;
}

void draw_steps(struct dense *d)
{
	const bool scrubs = d->settings->seed % 4 == 0; /* which have the replicas compared amid all faults */
	struct random voters;

	random_seed(&voters, d->settings->seed ^ 0x707e5u);
	drawing = (struct drawing){.d = d, .host = stage_access(d->c, 1)};
	random_seed(&drawing.chance, d->settings->seed ^ 0x57e95u);
	draw_weights();
	drawing.focus = draw(hist_file_blocks(&d->c->hist));
	fill_file();
	if (drawing.episode_weight[EPISODE_RESTORE]) {
		EMIT(WAIT, 700); /* until the voters have committed their first files */
		EMIT(COPY_CATALOG, 0);
	}
	for (enum episode e = EPISODE_WORK;
	     drawing.episode < drawing.episodes && d->script->steps + STEPS_OF_EPISODE_MAX < SCRIPT_STEPS_MAX;
	     drawing.episode++) {
		draw_end_faults();
		voters_draw_damage(&voters);
		damage_core();
		e = draw_episode(e);
		episode_play(e);
		if (scrubs && one_in(2))
			EMIT(SCRUB, cluster_core_id(1 + draw(2), 0));
		let_time_pass();
		linger();
	}
}
