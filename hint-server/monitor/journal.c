#include "hint-server/monitor/journal.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/mem.h"

#define HEAD_BYTES 12
#define SLACK_MS 2000 /* witnesses differ by so much about the same moment */
#define DAY_MS ((int64_t)24 * 3600 * 1000)

static_assert(sizeof(struct incident) + 56 <= JOURNAL_SLOT_BYTES - HEAD_BYTES, "a record fits its slot");

void code_incident(struct coder *c, struct incident *i)
{
	code_ms(c, &i->began_ms);
	code_ms(c, &i->ended_ms);
	code_id(c, &i->author);
	code_count(c, &i->witness, WITNESS_WHOLE);
	code_count(c, &i->loss, LOSS_SOME);
	CODE_TEXT(c, i->text);
	code_count(c, &i->sites, INCIDENT_SITES_MAX);
	for (unsigned k = 0; k < i->sites; k++)
		CODE_TEXT(c, i->site[k]);
	code_count(c, &i->files, INCIDENT_FILES_MAX);
	for (unsigned k = 0; k < i->files; k++)
		CODE_TEXT(c, i->file[k]);
	for (unsigned k = 0; k < i->files && (c->writes || c->in.left > 0); k++) /* older records lack them */
		code_id(c, &i->file_project[k]);
	if (c->writes ? i->takeover != 0 : c->in.left > 0)
		code_id(c, &i->takeover);
}

void journal_load(struct journal *j, unsigned slot, const uint8_t *bytes)
{
	const struct span record = {bytes + HEAD_BYTES, get_u32le(bytes)};
	struct coder c = coder_reader(record);
	struct incident i = {0};

	if (record.len == 0 || record.len > JOURNAL_SLOT_BYTES - HEAD_BYTES ||
	    XXH3_64bits(record.p, record.len) != get_u64le(bytes + 4))
		return;
	code_incident(&c, &i);
	if (!cursor_done(&c.in))
		return;
	j->slot[slot] = mem_dup(&i, sizeof(i));
	if (!j->slot[j->newest] || i.ended_ms > j->slot[j->newest]->ended_ms)
		j->newest = slot;
}

void journal_free(struct journal *j)
{
	for (unsigned s = 0; s < JOURNAL_SLOTS; s++)
		mem_free(j->slot[s]);
}

static void put(struct journal *j, unsigned slot, const struct incident *i)
{
	uint8_t bytes[JOURNAL_SLOT_BYTES] = {0};
	struct coder c = coder_writer();

	mem_free(j->slot[slot]);
	j->slot[slot] = i ? mem_dup(i, sizeof(*i)) : NULL;
	if (i) {
		code_incident(&c, j->slot[slot]);
		put_u32le(bytes, (uint32_t)c.len);
		put_u64le(bytes + 4, XXH3_64bits(c.out, c.len));
		memcpy(bytes + HEAD_BYTES, c.out, c.len);
		mem_free(c.out);
	}
	if (j->store)
		j->store(j->ctx, slot, bytes);
}

/* Incidents may overlap, so they are told apart by their beginnings. But who has not seen all may have missed
 * the beginning, and who was cut off cannot tell one from the other. */
static bool same_incident(const struct incident *a, const struct incident *b)
{
	const struct incident *first = a->began_ms <= b->began_ms ? a : b, *second = first == a ? b : a;

	if (a->takeover || b->takeover)
		return a->takeover == b->takeover && a->began_ms == b->began_ms;
	if (a->author == b->author)
		return a->began_ms == b->began_ms;
	if (first->witness == WITNESS_CUT_OFF || second->witness != WITNESS_WHOLE)
		return second->began_ms <= first->ended_ms + SLACK_MS;
	return second->began_ms <= first->began_ms + SLACK_MS;
}

/* A total order that every hint server agrees on. A record of a loss never gives way to one without. */
static bool better(const struct incident *a, const struct incident *b)
{
	if (a->witness != WITNESS_CUT_OFF && b->witness != WITNESS_CUT_OFF &&
	    (a->loss == LOSS_SOME) != (b->loss == LOSS_SOME))
		return a->loss == LOSS_SOME;
	if (a->witness != b->witness)
		return a->witness > b->witness;
	if ((a->loss == LOSS_UNKNOWN) != (b->loss == LOSS_UNKNOWN))
		return b->loss == LOSS_UNKNOWN;
	return a->author < b->author;
}

static int64_t worth(const struct incident *i, int64_t wall_ms)
{
	const int64_t age = wall_ms - i->ended_ms, class = (int64_t)1 << 50;

	if (age > 366 * DAY_MS)
		return i->ended_ms - class;
	if (age < DAY_MS)
		return 2 * class + i->ended_ms;
	return (i->loss == LOSS_SOME) * class + i->ended_ms - i->began_ms;
}

/* JOURNAL_SLOTS: all records are worth more than this one. */
static unsigned find_slot(const struct journal *j, const struct incident *i, int64_t wall_ms)
{
	int64_t least = worth(i, wall_ms);
	unsigned found = JOURNAL_SLOTS;

	for (unsigned s = 0; s < JOURNAL_SLOTS; s++) {
		if (!j->slot[s])
			return s;
		if (worth(j->slot[s], wall_ms) < least) {
			least = worth(j->slot[s], wall_ms);
			found = s;
		}
	}
	return found;
}

void journal_add(struct journal *j, const struct incident *i, int64_t wall_ms)
{
	unsigned slot = JOURNAL_SLOTS;

	for (unsigned s = 0; s < JOURNAL_SLOTS; s++)
		if (j->slot[s] && same_incident(j->slot[s], i) && !better(i, j->slot[s]))
			return;
	for (unsigned s = 0; s < JOURNAL_SLOTS; s++) {
		if (!j->slot[s] || !same_incident(j->slot[s], i))
			continue;
		if (slot == JOURNAL_SLOTS)
			slot = s;
		else
			put(j, s, NULL);
	}
	if (slot == JOURNAL_SLOTS && (slot = find_slot(j, i, wall_ms)) == JOURNAL_SLOTS)
		return;
	put(j, slot, i);
	if (!j->slot[j->newest] || i->ended_ms >= j->slot[j->newest]->ended_ms)
		j->newest = slot;
}

bool journal_has(const struct journal *j, const struct incident *i)
{
	for (unsigned s = 0; s < JOURNAL_SLOTS; s++)
		if (j->slot[s] && j->slot[s]->ended_ms >= i->ended_ms - SLACK_MS &&
		    same_incident(j->slot[s], i))
			return true;
	return false;
}

static int newest_first(const void *a, const void *b)
{
	const struct incident *const *x = a, *const *y = b;

	return ((*x)->began_ms < (*y)->began_ms) - ((*x)->began_ms > (*y)->began_ms);
}

unsigned journal_list(const struct journal *j, int64_t since_ms, const struct incident *out[JOURNAL_SLOTS])
{
	unsigned n = 0;

	for (unsigned s = 0; s < JOURNAL_SLOTS; s++)
		if (j->slot[s] && j->slot[s]->ended_ms >= since_ms)
			out[n++] = j->slot[s];
	qsort(out, n, sizeof(const struct incident *), newest_first);
	return n;
}

struct incident *journal_next_to_send(struct journal *j)
{
	j->newest_turn = !j->newest_turn;
	if (j->newest_turn)
		return j->slot[j->newest];
	for (unsigned n = 0; n < JOURNAL_SLOTS; n++) {
		j->next = (j->next + JOURNAL_SLOTS - 1) % JOURNAL_SLOTS;
		if (j->slot[j->next])
			return j->slot[j->next];
	}
	return NULL;
}
