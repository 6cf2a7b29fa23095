/* The checkers of contents and names over the history of a run. */
#include "tests/sim/history/history.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "tests/sim/history/check_prefix.h"
#include "tests/sim/history/check_register.h"
#include "tests/sim/history/check_sizes.h"
#include "tests/sim/world/world.h"

struct history_stats history_stats;

/* That is no failure of the servers, but the run proves less than its verdict says. */
static void give_up(const char *what)
{
	history_stats.gave_up++;
	fprintf(stderr, "sim: the checker of %s gives up on a history with too many states\n", what);
}

/* --- contents: one register per unit --- */

struct scratch {
	struct register_op *op;
	struct register_event *event;
	uint32_t *index;     /* op of the history -> op of the register, plus 1 */
	uint32_t *stamp;     /* the events of the history that can concern a unit of the current file */
	unsigned ops, events, stamps;
	uint32_t whole_from; /* of the reads before this op, only the units within the file count */
	bool touched;
};

/* Registers begin as 0. So in a clone that stands for what the unit was at first, and zeros get that one's
 * value. */
static uint64_t register_value(const struct hist_file *f, uint32_t unit, uint64_t value)
{
	if (!f->first)
		return value;
	return value == f->first[unit] ? 0 : value == 0 ? f->first[unit] : value;
}

static void take_op(const struct history *h, struct scratch *s, uint32_t i, uint32_t unit)
{
	const struct hist_op *o = &h->op[i];
	struct register_op *r = &s->op[s->ops];

	*r = (struct register_op){.mount = o->mount, .sync = o->sync, .read_only = o->read_only,
	                          .opened = o->opened, .tag = i};
	switch (o->type) {
	case HIST_READ:
		r->type = REG_READ;
		r->value = o->values ? o->values[unit - o->unit] : 0;
		break;
	case HIST_WRITE:
		r->type = REG_WRITE;
		r->value = o->value;
		break;
	case HIST_SYNC:
		r->type = REG_SYNC;
		break;
	case HIST_STAT:
		CHECK(!"no unit is concerned");
		break;
	}
	r->value = register_value(&h->file[o->file], unit, r->value);
	s->touched |= o->type != HIST_SYNC;
	s->index[i] = ++s->ops;
}

static bool concerns(const struct history *h, const struct scratch *s, uint32_t op, uint32_t file,
                     uint32_t unit)
{
	const struct hist_op *o = &h->op[op];
	const uint32_t units = o->units - (op < s->whole_from ? o->past_end : 0);

	if (o->file != file)
		return false;
	return o->type == HIST_SYNC || (unit >= o->unit && unit < o->unit + units);
}

static void add(struct scratch *s, enum register_event_type type, uint32_t arg, uint32_t stamp)
{
	s->event[s->events++] = (struct register_event){type, arg, stamp};
}

static void invoke(const struct history *h, struct scratch *s, uint32_t op, uint32_t unit, uint32_t stamp)
{
	take_op(h, s, op, unit);
	add(s, REG_INVOKE, s->index[op] - 1, stamp);
}

/* Most events are stats, or belong to another file. Each of the file's units would look at them. */
static void select_events(const struct history *h, struct scratch *s, uint32_t file, uint32_t until)
{
	s->stamps = 0;
	for (uint32_t i = 0; i < until; i++) {
		const struct hist_event *e = &h->event[i];
		const bool of_op = e->type == HIST_INVOKE || e->type == HIST_RETURN || e->type == HIST_FAIL;
		const struct hist_op *o = of_op ? &h->op[e->arg] : NULL;

		if (!o || o->leads || (o->file == file && o->type != HIST_STAT))
			s->stamp[s->stamps++] = i;
	}
}

static void collect(const struct history *h, struct scratch *s, uint32_t file, uint32_t unit)
{
	s->ops = s->events = 0;
	s->touched = false;
	for (unsigned n = 0; n < s->stamps; n++) {
		const uint32_t i = s->stamp[n];
		const struct hist_event *e = &h->event[i];

		switch (e->type) {
		case HIST_INVOKE:
			if (concerns(h, s, e->arg, file, unit) && !h->op[e->arg].follows)
				invoke(h, s, e->arg, unit, i);
			for (uint32_t op = 0; h->op[e->arg].leads && op < e->arg; op++)
				if (h->op[op].follows == e->arg && concerns(h, s, op, file, unit))
					invoke(h, s, op, unit, i);
			break;
		case HIST_RETURN:
		case HIST_FAIL:
			if (concerns(h, s, e->arg, file, unit))
				add(s, e->type == HIST_RETURN ? REG_RETURN : REG_FAIL,
				    s->index[e->arg] - 1, i);
			break;
		case HIST_CRASH:
			add(s, REG_CRASH, e->arg, i);
			break;
		case HIST_TAKEOVER:
			if (e->arg == file)
				add(s, REG_TAKEOVER, 0, i);
			break;
		case HIST_LOSS:
			if (h->loss[e->arg].file == file)
				add(s, REG_LOSS, h->loss[e->arg].mount, i);
			break;
		}
	}
}

/* Events around the violation, oldest first: what a reader needs to see why. */
static void print_register(const struct history *h, const struct scratch *s, struct world *w,
                           uint32_t until)
{
	static const char *const event[] = {"begin",          "end",      "fail",
	                                    "crash of mount", "takeover", "loss by mount"};
	static const char *const op[] = {"read", "write", "sync"};
	unsigned from = until > 60 ? until - 60 : 0;

	for (unsigned i = from; i <= until && w->tracing != TRACING_OFF; i++) {
		const struct register_event *e = &s->event[i];
		const struct hist_op *o;

		if (e->type == REG_CRASH || e->type == REG_TAKEOVER || e->type == REG_LOSS) {
			world_trace(w, "  %s %x", event[e->type], e->op);
			continue;
		}
		o = &h->op[s->op[e->op].tag];
		world_trace(w, "  %s %s %" PRIu64 " client %u mount %x op %u at %" PRId64 " us rc %d",
		            event[e->type], op[o->type], s->op[e->op].value, o->client, o->mount,
		            s->op[e->op].tag,
		            (e->type == REG_INVOKE ? o->begun : o->ended) / 1000, o->rc);
	}
}

/* An append that got no answer may have gone anywhere: where a read shows its value. */
static void place_append(struct history *h, const struct hist_op *read, uint32_t unit, uint64_t value,
                         struct world *w)
{
	for (uint32_t i = 0; i < h->ops; i++) {
		struct hist_op *o = &h->op[i];

		if (o->type != HIST_WRITE || o->file != read->file || o->value != value)
			continue;
		if (o->units == 0) {
			o->unit = unit;
			o->units = 1;
		} else if (o->unit != unit) {
			world_fail(w, "P3: append of %" PRIu64 " to file %u went to unit %u and is read at"
			           " unit %u", value, read->file, o->unit, unit);
		}
		return;
	}
}

static void place_appends(struct history *h, struct world *w)
{
	for (uint32_t i = 0; i < h->ops; i++) {
		const struct hist_op *o = &h->op[i];

		if (o->type != HIST_READ || !h->file[o->file].append || !o->values)
			continue;
		for (uint32_t k = 0; k < o->units; k++) {
			if (o->values[k])
				place_append(h, o, o->unit + k, o->values[k], w);
		}
	}
}

/* True if the append's bytes cannot have been taken back before `stamp`. */
static bool stays(const struct history *h, uint32_t op, uint32_t stamp)
{
	const struct hist_op *o = &h->op[op];
	uint32_t returned = UINT32_MAX;

	if (o->sync)
		return true;
	for (uint32_t i = 0; i < stamp; i++) {
		const struct hist_event *e = &h->event[i];

		if (e->type == HIST_RETURN && e->arg == op)
			returned = i;
		if (e->type == HIST_TAKEOVER && e->arg == o->file)
			return false; /* nobody synced it before */
		if (e->type == HIST_LOSS && returned < i && h->loss[e->arg].mount == o->mount &&
		    h->loss[e->arg].file == o->file)
			return false; /* its handle has failed, and an fsync of a new one does not cover it */
		if (e->type == HIST_INVOKE && returned < i && h->op[e->arg].type == HIST_SYNC &&
		    h->op[e->arg].mount == o->mount && h->op[e->arg].file == o->file &&
		    h->op[e->arg].rc == 0 && h->op[e->arg].ended != NSEC_NEVER)
			return true;
	}
	return returned != UINT32_MAX;
}

/* Two appends that succeeded never share a place, unless the first was lost in between. */
static void check_appends(struct history *h, struct world *w)
{
	uint32_t *returned = mem_new_array(h->ops + 1, sizeof(*returned));

	for (uint32_t i = 0; i < h->events; i++) {
		const struct hist_event *e = &h->event[i];

		if (e->type == HIST_RETURN)
			returned[e->arg] = i;
	}
	for (uint32_t a = 0; a < h->ops; a++) {
		const struct hist_op *o = &h->op[a];

		if (o->type != HIST_WRITE || !h->file[o->file].append || o->ended == NSEC_NEVER || o->rc)
			continue;
		for (uint32_t b = a + 1; b < h->ops; b++) {
			const struct hist_op *p = &h->op[b];

			if (p->type == HIST_WRITE && p->file == o->file && p->ended != NSEC_NEVER &&
			    !p->rc && p->unit == o->unit &&
			    stays(h, returned[a] < returned[b] ? a : b, MAX(returned[a], returned[b])))
				world_fail(w, "P3: appends %" PRIu64 " and %" PRIu64 " both went to unit %u of"
				           " file %u", o->value, p->value, o->unit, o->file);
		}
	}
	mem_free(returned);
}

static void check_unit(struct history *h, struct scratch *s, struct world *w, uint32_t file,
                       uint32_t unit)
{
	struct register_report report;
	const struct hist_op *o;

	collect(h, s, file, unit);
	if (!s->touched)
		return;
	history_stats.registers++;
	switch (register_check(s->op, s->ops, s->event, s->events, &report)) {
	case REG_OK:
		break;
	case REG_GAVE_UP:
		give_up("a page");
		break;
	case REG_VIOLATION:
		print_register(h, s, w, report.event);
		o = &h->op[s->op[s->event[report.event].op].tag];
		world_fail(w, "P1/P3/P4: file %u unit %u: %s by client %u at %" PRId64 "-%" PRId64
		           " ms got %" PRIu64 ", possible were %s",
		           file, unit, o->type == HIST_READ ? "read" : o->type == HIST_SYNC ? "sync" : "write",
		           o->client, o->begun / NSEC_MSEC, o->ended / NSEC_MSEC,
		           s->op[s->event[report.event].op].value, report.text);
		break;
	}
	history_stats.states_max = MAX(history_stats.states_max, report.states_max);
}

static void check_units(struct history *h, struct scratch *s, struct world *w, uint32_t file, uint32_t until)
{
	select_events(h, s, file, until);
	for (uint32_t u = 0; u < hist_file_units(h, file) && !w->failed; u++)
		check_unit(h, s, w, file, u);
}

/* Beyond the end a read shows only the size. A restore that reports the size as a guess (P12) can bring an
 * unsynced write there into the file. So such reads have to fit the history until that restore, and no more. */
static void check_contents(struct history *h, struct scratch *s, struct world *w, uint32_t file)
{
	const uint32_t guessed_at = h->file[file].guessed_at;

	s->whole_from = 0;
	if (guessed_at)
		check_units(h, s, w, file, guessed_at);
	for (uint32_t i = 0; i < guessed_at; i++)
		if (h->event[i].type == HIST_INVOKE)
			s->whole_from = h->event[i].arg + 1;
	check_units(h, s, w, file, h->events);
}

static void check_prefix(struct history *h, struct world *w)
{
	struct prefix_report r;

	if (!prefix_check(h, &r))
		world_fail(w, "P4: file %u: write %" PRIu64 " survived a takeover and write %" PRIu64 ", done"
		           " before it in the same block, did not: read %u by client %u shows unit %u as"
		           " it was before", h->op[r.later].file, h->op[r.later].value,
		           h->op[r.earlier].value, r.read, h->op[r.read].client, r.unit);
}

static void check_sizes(struct history *h, struct world *w)
{
	struct size_report r;
	const struct hist_op *s, *e;

	if (sizes_check(h, &r))
		return;
	s = &h->op[r.stat];
	e = &h->op[r.evidence];
	if (r.evidence == r.stat)
		world_fail(w, "P3: file %u: stat %u by client %u tells %" PRIu64 " bytes, nobody made more"
		           " than %" PRIu64, s->file, r.stat, s->client, s->value, r.bytes);
	else
		world_fail(w, "P3/P4: file %u: stat %u by client %u tells %" PRIu64 " bytes, after %s %u by"
		           " client %u it had %" PRIu64, s->file, r.stat, s->client, s->value,
		           e->type == HIST_STAT ? "stat" : "write", r.evidence, e->client, r.bytes);
}

static void print_name_op(struct world *w, const char *event, uint32_t i, const struct name_op *o)
{
	static const char *const op[] = {"create", "unlink", "rename", "lookup", "sync", "list"};
	static const char *const outcome[] = {"", " absent", " exists"};
	char shown[160] = "";
	size_t used = 0;

	for (unsigned n = 0; n < NAMES_MAX && o->type == NAME_LIST; n++)
		if (o->listed[n])
			used += (size_t)snprintf(shown + used, sizeof(shown) - used, " %c%s=%" PRIx64, 'a' + n,
			                         o->again >> n & 1 ? "(twice)" : "", o->listed[n] & 0xffffff);
	world_trace(w, "  %s %u by %u.%u: %s %c %c inode %" PRIx64 "%s%s", event, i, o->mount, o->life,
	            op[o->type], 'a' + o->name, o->type == NAME_RENAME ? 'a' + o->to : ' ', o->ino & 0xffffff,
	            outcome[o->outcome], shown);
}

/* As print_register() does. */
static void print_names(const struct history *h, struct world *w, uint32_t until)
{
	static const char *const event[] = {"begin", "end", "unknown", "retire", "loose", "firm"};

	for (uint32_t i = until > 100 ? until - 100 : 0; i <= until && w->tracing != TRACING_OFF; i++) {
		const struct name_event *e = &h->name_event[i];

		if (e->type >= NAME_RETIRE)
			world_trace(w, "  %s mount %u", event[e->type], e->op);
		else
			print_name_op(w, event[e->type], e->op, &h->name_op[e->op]);
	}
}

void history_check_names(struct history *h, struct world *w)
{
	struct name_report report;
	const struct name_op *o;

	switch (names_check(h->name_op, h->name_ops, h->name_event, h->name_events, &report)) {
	case NAMES_OK:
		break;
	case NAMES_GAVE_UP:
		give_up("names");
		break;
	case NAMES_VIOLATION:
		print_names(h, w, report.event);
		o = &h->name_op[h->name_event[report.event].op];
		world_fail(w, "P3: names: op %u (type %d, name %u, to %u, inode %" PRIu64 ", outcome %d)"
		           " by mount %x fits no order", h->name_event[report.event].op, (int)o->type,
		           o->name, o->to, o->ino, (int)o->outcome, o->mount);
		break;
	}
}

void history_check(struct history *h, struct world *w)
{
	struct scratch s = {0};

	s.op = mem_new_array(h->ops + 1, sizeof(*s.op));
	s.event = mem_new_array(h->events + 1, sizeof(*s.event));
	s.index = mem_new_array(h->ops + 1, sizeof(*s.index));
	s.stamp = mem_new_array(h->events + 1, sizeof(*s.stamp));
	history_stats.ops += h->ops + h->name_ops;
	place_appends(h, w);
	check_appends(h, w);
	for (unsigned f = 0; f < h->files; f++)
		if (!h->file[f].given_up)
			check_contents(h, &s, w, f);
	if (!w->failed)
		check_prefix(h, w);
	if (!w->failed)
		check_sizes(h, w);
	if (!w->failed)
		history_check_names(h, w);
	mem_free(s.op);
	mem_free(s.event);
	mem_free(s.index);
	mem_free(s.stamp);
}
