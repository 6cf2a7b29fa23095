/* The episodes of a dense run. Each draws a few steps that belong together, and most aim at one block. */
#include "tests/sim/dense/draw.h"

#include "tests/sim/world/core_damage.h"
#include "tests/sim/world/sim_kv_damage.h"

/* --- whom an episode strikes --- */

static struct node *any_of(enum server_kind kind)
{
	for (;;) {
		struct node *n = &drawing.d->c->node[draw(drawing.d->c->nodes)];

		if (n->kind == kind && !n->later)
			return n;
	}
}

static struct node *party(enum server_kind kind)
{
	const struct moment *m = &drawing.d->moment;

	return !m->type ? NULL : m->from->kind == kind ? m->from : m->to->kind == kind ? m->to : NULL;
}

/* The servers of a block of file 0, in a drawn order. Returns how many. */
static unsigned replicas_of(unsigned b, struct node *out[SLOTS])
{
	const struct view_file *f = dense_file(drawing.d, 0);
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

/* The same, but the one that lags comes last. */
static unsigned replicas_by_age(struct node *out[SLOTS])
{
	const unsigned n = replicas_of(drawing.focus, out);

	for (unsigned k = 0; k + 1 < n; k++) {
		if (out[k] == drawing.lagging) {
			out[k] = out[n - 1];
			out[n - 1] = drawing.lagging;
		}
	}
	return n;
}

/* Another core server of its site, if there is one. */
static struct node *neighbour_of(struct node *n)
{
	for (unsigned tries = 0; tries < 24; tries++) {
		struct node *other = any_of(SERVER_CORE);

		if (other != n && other->site == n->site)
			return other;
	}
	return n;
}

static struct node *draw_core(void)
{
	struct node *replica[SLOTS];

	if (party(SERVER_CORE) && !one_in(3))
		return party(SERVER_CORE);
	(void)replicas_of(drawing.focus, replica);
	return one_in(4) ? any_of(SERVER_CORE) : replica[0];
}

static struct node *draw_holder(void)
{
	return party(SERVER_ACCESS)              ? party(SERVER_ACCESS)
	       : drawing.d->writer && !one_in(4) ? drawing.d->writer
	                                         : drawing.host;
}

static void change_host(void)
{
	const struct node *before = drawing.host;

	for (unsigned n = 0; n < 8 && (drawing.host == before || !drawing.host->alive); n++)
		drawing.host = any_of(SERVER_ACCESS);
}

/* --- programs --- */

static uint32_t draw_file(void)
{
	return one_in(4) ? draw(drawing.d->c->hist.files) : 0;
}

static void operate(enum step_kind kind, uint32_t file, uint32_t block)
{
	const uint32_t page_units = PAGE_BYTES / drawing.d->c->hist.file[file].unit_bytes;
	const uint32_t block_units = BLOCK_PAGES * page_units, first = block * block_units;
	const uint32_t unit = first + draw(4 * page_units);
	struct step s = {kind, {drawing.host->id, file}};

	if (kind == STEP_TRUNCATE) {
		s.arg[2] = one_in(3) ? unit
		                     : draw(one_in(2) ? block + 1 : hist_file_blocks(&drawing.d->c->hist) + 1) *
		                               block_units;
	} else if (kind <= STEP_READ) {
		const bool whole = kind == STEP_READ || one_in(6);

		s.arg[2] = whole ? first : unit;
		s.arg[3] = !whole ? 1 + draw(2) : kind == STEP_READ ? 6 * page_units : block_units;
	}
	draw_emit(s);
}

static uint32_t draw_block(void)
{
	return one_in(3) ? draw(hist_file_blocks(&drawing.d->c->hist)) : drawing.focus;
}

static void work(void)
{
	if (!drawing.host->alive || one_in(drawing.stays))
		change_host();
	for (unsigned n = 1 + draw(3); n > 0; n--)
		operate((enum step_kind)draw_weighted(drawing.op_weight, ARRAY_LEN(drawing.op_weight)),
		        draw_file(), draw_block());
	if (!one_in(3))
		EMIT(AWAIT_PROGRAMS, one_in(2) ? 300 : 3000);
}

static void withhold_data(const struct node *n, unsigned episodes)
{
	if (one_in(4)) {
		EMIT(CUT_PAIR, drawing.host->id, n->id);
		END(episodes, MEND_PAIR, drawing.host->id, n->id);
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

	if (!drawing.host->alive)
		change_host();
	(void)replicas_of(drawing.focus, replica);
	drawing.lagging = drawing.lagging && one_in(3) ? drawing.lagging : replica[0];
	withhold_data(drawing.lagging, 1 + drawing.lasts);
	operate(one_in(8) ? STEP_TRUNCATE : STEP_WRITE_SYNC, 0, drawing.focus);
	EMIT(AWAIT_PROGRAMS, 3000);
	if (one_in(2))
		EMIT(WAIT, 1200);
}

/* A write reaches one replica, or none. */
static void lone_write(void)
{
	struct node *replica[SLOTS];
	const unsigned n = replicas_of(drawing.focus, replica), episodes = 1 + draw(drawing.lasts);

	if (!drawing.host->alive)
		change_host();
	if (one_in(3))
		change_host();
	if (!one_in(3)) { /* it gets the lease first */
		operate(STEP_WRITE_SYNC, 0, draw(hist_file_blocks(&drawing.d->c->hist)));
		EMIT(AWAIT_PROGRAMS, 3000);
	}
	for (unsigned k = 0, first = !one_in(3); k < n; k++)
		if (drawing.d->settings->local ? replica[k]->site != drawing.host->site || !first : k >= first)
			withhold_data(replica[k], episodes);
	operate(one_in(2) ? STEP_WRITE : STEP_WRITE_SYNC, 0, drawing.focus);
	EMIT(WAIT, 20 + draw(200));
}

/* Writes in a row open a route, and then take it. The second hop, or the relay, may fail under the last
 * ones. */
static void relay_writes(void)
{
	static const uint8_t acknowledged = MSG_TYPE_write_reply;
	struct node *replica[SLOTS];
	const unsigned n = replicas_of(drawing.focus, replica), how = draw(6);

	if (!drawing.host->alive)
		change_host();
	if (one_in(6))
		EMIT(LINKS, draw(LINKS_POLICIES));
	for (unsigned k = 1 + draw(3); k > 0; k--) {
		operate(STEP_WRITE_SYNC, 0, draw_block());
		EMIT(WAIT, 50 + 2 * drawing.d->settings->distance_ms + draw(100));
	}
	for (unsigned k = 0; k < n && how < 4; k++) {
		const struct node *next = replica[(k + 1) % n];

		if (how < 2 && next != replica[k]) {
			EMIT(CUT_PAIR, replica[k]->id, next->id);
			END(drawing.lasts, MEND_PAIR, replica[k]->id, next->id);
		} else if (how == 2 && k == 0) {
			EMIT(DELAY, replica[k]->id, MSG_TYPE_write, 20 + draw(one_in(2) ? 400 : 4000));
			END(drawing.lasts, PASS, replica[k]->id);
		}
		if (how % 2 && replica[k]->site == drawing.host->site)
			withhold_data(replica[k], drawing.lasts);
	}
	for (unsigned k = draw(3); k > 0; k--)
		operate(STEP_WRITE, 0, drawing.focus);
	operate(STEP_WRITE_SYNC, 0, drawing.focus);
	if (one_in(2))
		draw_await(&acknowledged, 1, 300);
	else
		EMIT(AWAIT_PROGRAMS, one_in(2) ? 300 : 3000);
}

static void use_images(void)
{
	const unsigned what = draw(8);

	if (what < 4)
		EMIT(SNAPSHOT, drawing.host->id, draw_file());
	else if (what == 4)
		EMIT(CLONE, drawing.host->id, draw_file());
	else if (what == 5)
		EMIT(DELETE_SNAPSHOT, drawing.host->id, draw(3));
	else
		EMIT(READ_SNAPSHOT, any_of(SERVER_ACCESS)->id, draw(2));
	if (what < 4 && !one_in(4))
		operate(one_in(2) ? STEP_TRUNCATE : STEP_WRITE_SYNC, 0, draw_block());
	if (one_in(2))
		operate(STEP_SYNC, 0, 0);
	EMIT(AWAIT_PROGRAMS, 3000);
}

/* --- faults --- */

static void fail_server(const struct node *n, unsigned episodes)
{
	static const enum step_kind cuts[] = {STEP_ISOLATE, STEP_ISOLATE, STEP_CUT_VOTERS, STEP_CUT_DATA};
	const unsigned how = draw(10);

	if (how < 6) {
		draw_emit((struct step){how < 3 ? STEP_KILL : STEP_POWER_CUT, {n->id}});
		END(episodes, START, n->id);
	} else if (how < 9) {
		draw_emit((struct step){cuts[draw(ARRAY_LEN(cuts))], {n->id}});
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
	const unsigned n = one_in(3) ? replicas_of(drawing.focus, replica) : replicas_by_age(replica);

	fail_server(party(SERVER_CORE) && one_in(2) ? party(SERVER_CORE) : replica[0], drawing.lasts);
	if (n > 1 && !one_in(3))
		fail_server(replica[1], drawing.lasts);
}

static void use_elsewhere(const struct node *failed)
{
	do
		change_host();
	while (drawing.host == failed && one_in(2));
	operate(one_in(2) ? STEP_READ : STEP_WRITE_SYNC, 0, draw(hist_file_blocks(&drawing.d->c->hist)));
	if (!one_in(3))
		EMIT(AWAIT_PROGRAMS, 3000);
}

/* Another host then uses the file, and recovers it. */
static void writer_fails(void)
{
	const struct node *n = draw_holder();

	fail_server(n, one_in(2) ? 1 : drawing.lasts);
	if (one_in(2))
		cores_fail();
	if (!one_in(4))
		use_elsewhere(n);
}

static bool is_struck(const struct node *n)
{
	for (const struct ending *e = drawing.end; e < drawing.end + drawing.ends; e++)
		if (e->step.arg[0] == n->id && e->step.kind != STEP_UNDRAIN)
			return true;
	return false;
}

/* The replicas that were well fail, and those that were away come back without the last writes. */
static void turn_outage(void)
{
	struct node *replica[SLOTS];
	const struct node *writer = draw_holder();
	const unsigned n = replicas_of(drawing.focus, replica), before = drawing.ends;

	if (drawing.host->alive && one_in(2)) {
		operate(STEP_WRITE_SYNC, 0, drawing.focus);
		EMIT(AWAIT_PROGRAMS, 3000);
	}
	for (unsigned k = 0; k < n; k++)
		if (!is_struck(replica[k]) && !one_in(5))
			fail_server(replica[k], drawing.lasts);
	if (!one_in(4))
		fail_server(writer, drawing.lasts);
	for (struct ending *e = drawing.end; e < drawing.end + before; e++)
		if (e->step.kind != STEP_UNDRAIN)
			e->episode = drawing.episode;
	draw_end_faults();
	use_elsewhere(writer);
}

/* A writer is cut off in a flush, and stays so while others go on. It reaches some servers again before the
 * voters, which would tell it that it is fenced. */
static void strand_writer(void)
{
	struct node *replica[SLOTS], *writer = drawing.host;
	const unsigned block = draw_block(), n = replicas_of(block, replica),
		       back = drawing.episode + 2 + draw(4);

	operate(STEP_WRITE_SYNC, 0, draw(hist_file_blocks(&drawing.d->c->hist)));
	EMIT(AWAIT_PROGRAMS, 3000);
	EMIT(ISOLATE, writer->id);
	if (one_in(3))
		EMIT(MEND_PAIR, writer->id, replica[0]->id);
	operate(STEP_WRITE_SYNC, 0, block);
	EMIT(WAIT, 100);
	EMIT(ISOLATE, writer->id);
	use_elsewhere(writer);
	for (unsigned k = 0; k < n; k++)
		draw_end_at(back, (struct step){STEP_MEND_PAIR, {writer->id, replica[k]->id}});
	draw_end_at(back, (struct step){STEP_WAIT, {500 + draw(4000)}});
	draw_end_at(back + draw(3), (struct step){STEP_MEND, {writer->id}});
	drawing.episodes = MAX(drawing.episodes, back + 1);
}

static void site_fails(void)
{
	const struct cluster *c = drawing.d->c;
	const unsigned site = draw_core()->site, other = 1 + (site + draw(c->shape.sites - 1)) % c->shape.sites;
	const unsigned last = drawing.ends;

	if (one_in(3)) {
		EMIT(CUT_SITES, site, other);
		END(drawing.lasts, MEND_SITES, site, other);
		return;
	}
	for (const struct node *n = c->node; n < c->node + c->nodes; n++) {
		if (n->site != site || !n->alive || (n->kind == SERVER_HINT && c->shape.hints == 1))
			continue;
		EMIT(POWER_CUT, n->id);
		END(drawing.lasts, START, n->id);
		drawing.end[drawing.ends - 1].episode = drawing.end[MIN(last, drawing.ends - 1)].episode;
	}
}

static void leader_fails(void)
{
	const struct node *leader = stage_leader(drawing.d->c);

	if (leader)
		fail_server(leader, drawing.d->c->shape.hints == 1 ? 1 : drawing.lasts);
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
	END(drawing.lasts, PASS, n->id);
}

static void slow_disk(void)
{
	const struct node *n = draw_core();

	EMIT(SLOW_DISK, n->id, 20 + draw(one_in(2) ? 400 : 4000));
	END(drawing.lasts, SLOW_DISK, n->id, 0);
}

static void fill_disk(void)
{
	const struct node *n = draw_core();

	EMIT(FILL, n->id, draw(2) * draw(200));
	END(drawing.lasts, UNFILL, n->id);
}

static void restart_host(void)
{
	EMIT(RESTART, draw_holder()->id, draw(50));
}

/* --- damage --- */

static void replace_disk(void)
{
	const struct node *n = draw_core();

	EMIT(LOSE_DISK, n->id);
	EMIT(START, n->id);
	EMIT(WAIT, 1500); /* until it has registered */
}

static void lose_disk(void)
{
	const struct node *n = draw_core();

	if (one_in(3)) {
		replace_disk();
		return;
	}
	EMIT(LOSE_DISK, n->id);
	if (one_in(3))
		END(drawing.lasts, START, n->id);
	else
		EMIT(START, n->id);
}

/* Such writes do not show what a disk has forgotten of the focus. Several reach all servers that have it. */
static void write_elsewhere(void)
{
	const uint32_t blocks = hist_file_blocks(&drawing.d->c->hist), first = draw(blocks - 1);

	for (uint32_t k = 0; k < MIN(blocks - 1, 6u); k++)
		operate(STEP_WRITE_SYNC, 0, (drawing.focus + 1 + (first + k) % (blocks - 1)) % blocks);
	EMIT(AWAIT_PROGRAMS, 300);
	EMIT(WAIT, 2 * drawing.d->settings->distance_ms);
}

/* The catalog does not hear how far the disk has got, and the next writer or reader is beside it. The writer,
 * who alone knows, may end in the same power cut, or soon afterwards. */
static void roll_back_unnoticed(const struct node *n)
{
	static const uint8_t registered = MSG_TYPE_op_machine;
	const struct node *writer = drawing.host;
	enum { LIVES, ENDS_WITH_IT, ENDS_LATER, FATES };
	const unsigned fate = draw(FATES);

	EMIT(DROP, n->id, MSG_TYPE_heartbeat);
	EMIT(DROP, writer->id, MSG_TYPE_op_releases);
	END(2, PASS, writer->id);
	operate(STEP_WRITE_SYNC, 0, drawing.focus);
	EMIT(AWAIT_PROGRAMS, 300);
	EMIT(WAIT, 50 + drawing.d->settings->distance_ms);
	if (!one_in(4))
		write_elsewhere();
	EMIT(ROLL_BACK, n->id);
	if (fate == ENDS_WITH_IT)
		EMIT(POWER_CUT, writer->id);
	EMIT(PASS, n->id);
	EMIT(START, n->id);
	draw_await(&registered, 1, 3000);
	if (fate == LIVES && one_in(2)) {
		drawing.host = one_in(2) ? stage_access(drawing.d->c, n->site) : drawing.host;
		operate(STEP_WRITE_SYNC, 0, drawing.focus);
		return;
	}
	if (fate != ENDS_WITH_IT)
		write_elsewhere();
	if (fate == ENDS_LATER)
		EMIT(KILL, writer->id);
	EMIT(START, writer->id);
	drawing.host = stage_access(drawing.d->c, n->site);
	operate(STEP_READ, 0, drawing.focus);
	if (fate != LIVES)
		EMIT(AWAIT_PROGRAMS, 3000);
}

/* Every server is told what all replicas have, so a recovery leaves that out. This one has it on its disk. */
static void settle_file(const struct node *n)
{
	const uint32_t blocks = hist_file_blocks(&drawing.d->c->hist);
	const uint32_t block_units = BLOCK_PAGES * PAGE_BYTES / drawing.d->c->hist.file[0].unit_bytes;

	if (!drawing.host->alive)
		change_host();
	for (uint32_t b = blocks; b > 0; b--) {
		EMIT(WRITE_SYNC, drawing.host->id, 0, (b - 1) * block_units, 1);
		if (b % 4 == 1)
			EMIT(AWAIT_PROGRAMS, 3000);
	}
	EMIT(WAIT, 100);
	EMIT(CHECKPOINT, n->id);
	EMIT(WAIT, 20);
}

static void roll_back(void)
{
	const struct node *n = draw_core();
	const bool unnoticed = drawing.d->settings->beyond && one_in(2);

	if (unnoticed && !one_in(3))
		settle_file(n);
	if (!n->image || unnoticed || one_in(4))
		EMIT(KEEP_IMAGE, n->id);
	if (unnoticed) {
		roll_back_unnoticed(n);
	} else if (one_in(2)) {
		EMIT(ROLL_BACK, n->id);
		END(2, START, n->id);
	}
}

/* A page reaches the data file with a checkpoint, and only there can it rot. */
static void spoil(struct node *const *server, unsigned n, enum step_kind kind, uint32_t page)
{
	for (unsigned k = 0; k < n; k++)
		EMIT(CHECKPOINT, server[k]->id);
	EMIT(WAIT, 20);
	for (unsigned k = 0; k < n; k++)
		draw_emit((struct step){kind, {server[k]->id, 0, page}});
}

/* Only the home has the last commits. */
static void rot_log(void)
{
	struct cluster *c = drawing.d->c;
	struct node *home[SLOTS];
	unsigned n = 0;

	operate(STEP_WRITE_SYNC, 0, drawing.focus);
	EMIT(AWAIT_PROGRAMS, 3000);
	for (struct node *k = c->node; k < c->node + c->nodes; k++) {
		if (k->kind == SERVER_CORE && k->site != drawing.host->site)
			withhold_data(k, 2);
		else if (k->kind == SERVER_CORE && n < SLOTS)
			home[n++] = k;
	}
	operate(STEP_WRITE_SYNC, 0, drawing.focus);
	EMIT(AWAIT_PROGRAMS, 300);
	spoil(home, n, STEP_ROT_LOG, 0);
	writer_fails();
}

static void rot(void)
{
	const unsigned what = draw(8), page = drawing.focus * BLOCK_PAGES + draw(3);
	struct node *replica[SLOTS];
	const unsigned n = 1 + draw(what == 0   ? replicas_of(VIEW_ATTR, replica)
	                            : one_in(2) ? replicas_by_age(replica)
	                                        : replicas_of(drawing.focus, replica));

	if (drawing.d->settings->local && one_in(2)) {
		rot_log();
		return;
	}
	spoil(replica, n, what == 0 ? STEP_ROT_ATTRIBUTES : what == 1 ? STEP_BREAK : STEP_ROT, page);
	if (one_in(4))
		EMIT(SCRUB, replica[0]->id);
	else if (one_in(2))
		writer_fails();
}

/* The newest version of a block rots where it has arrived, and the replica that has missed it comes back for
 * the recovery. */
static void rot_newest(void)
{
	struct node *replica[SLOTS];
	const unsigned n = replicas_of(drawing.focus, replica), page = draw(3);
	const uint32_t page_units = PAGE_BYTES / drawing.d->c->hist.file[0].unit_bytes;
	const unsigned misses = 1 + draw(MAX(n, 2u) - 1);

	if (!drawing.host->alive)
		change_host();
	for (unsigned k = 0; k < misses; k++)
		fail_server(replica[k], 1);
	EMIT(WRITE_SYNC, drawing.host->id, 0, drawing.focus * BLOCK_PAGES * page_units, 4 * page_units);
	EMIT(AWAIT_PROGRAMS, 3000);
	spoil(replica + misses, n - misses, STEP_ROT, drawing.focus * BLOCK_PAGES + page);
	fail_server(drawing.host, drawing.lasts);
}

static void write_and_wait(const struct node *checkpoints)
{
	operate(STEP_WRITE_SYNC, 0, drawing.focus);
	EMIT(AWAIT_PROGRAMS, 3000);
	if (checkpoints)
		EMIT(CHECKPOINT, checkpoints->id);
	EMIT(WAIT, 150);
}

/* A restart empties the server's cache, and the host beside it reads there. */
void episode_damage_core(void)
{
	static const char letters[] = INDEX_DAMAGE_LETTERS;
	const struct node *n = draw_core();

	if (one_in(4)) {
		write_and_wait(NULL);
		EMIT(DAMAGE_JOURNAL, n->id, draw(JOURNAL_DAMAGES), draw(1000));
	} else {
		write_and_wait(n);
		EMIT(KEEP_INDEX, n->id);
		write_and_wait(n);
		EMIT(DAMAGE_INDEX, n->id, (uint8_t)letters[draw(sizeof(letters) - 1)], draw(KV_FAULT_KINDS),
		     draw(1000));
		if (!one_in(4))
			EMIT(KILL, n->id);
	}
	EMIT(START, n->id);
	EMIT(WAIT, 300);
	drawing.host = stage_access(drawing.d->c, n->site);
	operate(STEP_READ, 0, drawing.focus);
}

/* --- the operator --- */

static void move_replica(const struct view_file *f, const struct node *holder)
{
	const bool lags =
		drawing.lagging && slots_in_site(f->site, (uint16_t)drawing.lagging->site) && !one_in(3);
	uint32_t to;

	do
		to = 1 + draw(drawing.d->c->shape.sites);
	while (slots_in_site(f->site, (uint16_t)to));
	EMIT(MOVE, holder->id, 0, lags ? drawing.lagging->site : f->site[draw(SITES_WANTED)], to);
}

static void drain(const struct node *n)
{
	EMIT(DRAIN, n->id);
	if (!one_in(3))
		END(3 * drawing.lasts, UNDRAIN, n->id);
}

/* As an operator would, who may also give up every server that is down. */
static void drain_some(void)
{
	const struct cluster *c = drawing.d->c;

	if (one_in(3))
		for (const struct node *n = c->node; n < c->node + c->nodes; n++)
			if (n->kind == SERVER_CORE && !n->later && n != drawing.lagging && is_struck(n))
				drain(n);
	drain(!drawing.lagging || one_in(3) ? draw_core()
	      : one_in(3)                   ? drawing.lagging
	                                    : neighbour_of(drawing.lagging));
}

/* The move stands still at a message, while something else happens. */
static void interrupt_move(const struct node *holder)
{
	static void (*const meanwhile[])(void) = {replace_disk, replace_disk, replace_disk,
	                                          cores_fail,   lag,          work};

	if (one_in(2))
		drawing.d->moment.type = 0;
	meanwhile[draw(ARRAY_LEN(meanwhile))]();
	EMIT(WAIT, 100 + draw(1500));
	EMIT(PASS, holder->id);
	EMIT(WAIT, 100 + draw(1000));
}

/* It then waits for a message of the move, for its end, or not at all. */
static void relocate(void)
{
	static const uint8_t moments[] = {MSG_TYPE_seal_reply,  MSG_TYPE_install_reply, MSG_TYPE_close,
	                                  MSG_TYPE_close_reply, MSG_TYPE_op_release,    MSG_TYPE_op_release};
	const struct view_file *f = dense_file(drawing.d, 0);
	const struct node *holder = draw_holder();
	const uint8_t *moment = &moments[draw(sizeof(moments))];
	const bool interrupted = one_in(3);

	if (interrupted)
		EMIT(DROP, holder->id, *moment);
	if (f && drawing.d->c->shape.sites > SITES_WANTED && (drawing.d->settings->cores == 1 || one_in(2)))
		move_replica(f, holder);
	else
		drain_some();
	if (!interrupted && one_in(5))
		return;
	draw_await(moment, 1, drawing.lagging ? 6000 : 3000);
	if (interrupted)
		interrupt_move(holder);
	else if (one_in(2))
		EMIT(WAIT, one_in(2) ? 100 : 1500);
}

static void reconfigure(void)
{
	const struct cluster *c = drawing.d->c;
	const struct node *n = &c->node[draw(c->nodes)];

	if (drawing.d->settings->classes && !one_in(3))
		EMIT(DISK_CLASS, draw_core()->id, draw(2));
	else if (drawing.d->settings->classes)
		EMIT(PROJECT_CLASS, !one_in(3));
	else if (n->kind == SERVER_CORE && n->later)
		EMIT(ADD, n->id);
	else
		EMIT(COPIES, 3 + !one_in(3));
}

static void give_up(void)
{
	if (drawing.d->settings->local && !one_in(3))
		EMIT(TAKE_OVER, 0);
	else
		EMIT(ACCEPT_LOSS, draw_file());
	if (one_in(2))
		work();
}

static void upgrade(void)
{
	const struct cluster *c = drawing.d->c;
	const bool all = one_in(3);

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->installed < WIRE_LEVEL && (all || one_in(3)))
			EMIT(UPGRADE, n->id);
	if (all)
		END(3, RAISE_LEVEL, 0);
}

static void restore(void)
{
	const struct cluster *c = drawing.d->c;
	const struct node *victim = draw_core();
	const unsigned how = draw(4), questions = one_in(3) ? 0 : draw(4 * c->nodes);

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		victim = n->kind == SERVER_CORE && n->replaced && one_in(2) ? n : victim;
	if (!drawing.d->restorer || one_in(4))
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

void episode_play(enum episode e)
{
	static void (*const play[])(void) = {
#define X(name, function, percent) function,
		EPISODES(X)
#undef X
	};

	play[e]();
}
