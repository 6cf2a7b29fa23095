#include "common/wire/stale.h"

#include "common/base/bytes.h"
#include "common/base/mem.h"

#define SERVER_RUN 0x80
#define BESIDE_RUNS_MAX 2048 /* each gap between runs becomes a run, which takes quadratic time */
#define ONE_BIT (slot_set(1) | slot_set(2) | slot_set(4))

void stale_init(struct stale_map *s)
{
	*s = (struct stale_map){0};
}

void stale_fini(struct stale_map *s)
{
	mem_free(s->runs);
	mem_free(s->servers);
	stale_init(s);
}

void stale_copy(struct stale_map *to, const struct stale_map *from)
{
	*to = *from;
	to->capacity = from->n;
	to->runs = from->n ? mem_dup(from->runs, from->n * sizeof(*from->runs)) : NULL;
	to->servers = from->servers_n ? mem_dup(from->servers, from->servers_n * sizeof(*from->servers)) : NULL;
}

/* Index of the first run that ends at or after `block`; s->n if none. */
static unsigned find(const struct stale_map *s, uint64_t block)
{
	unsigned lo = 0, hi = s->n;

	while (lo < hi) {
		unsigned mid = lo + (hi - lo) / 2;

		if (s->runs[mid].last < block)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

uint8_t stale_get(const struct stale_map *s, uint64_t block)
{
	unsigned i = find(s, block);

	return i < s->n && s->runs[i].first <= block ? s->runs[i].mask : 0;
}

static void insert(struct stale_map *s, unsigned at, struct stale_run run)
{
	if (s->n == s->capacity) {
		s->capacity = MAX(8u, s->capacity * 2);
		s->runs = mem_resize(s->runs, s->capacity, sizeof(*s->runs));
	}
	memmove(s->runs + at + 1, s->runs + at, (s->n - at) * sizeof(*s->runs));
	s->runs[at] = run;
	s->n++;
}

static void erase(struct stale_map *s, unsigned at)
{
	memmove(s->runs + at, s->runs + at + 1, (s->n - at - 1) * sizeof(*s->runs));
	s->n--;
}

/* Makes `block` the start of a run if it lies inside one. */
static void split(struct stale_map *s, uint64_t block)
{
	unsigned i = find(s, block);

	if (i == s->n || s->runs[i].first >= block)
		return;
	struct stale_run head = s->runs[i];

	s->runs[i].first = block;
	head.last = block - 1;
	insert(s, i, head);
}

static bool joins(const struct stale_run *a, const struct stale_run *b)
{
	return a->mask == b->mask && a->last + 1 == b->first;
}

/* Merges equal neighbours among the runs that touch [first, last], and drops empty ones. */
static void tidy(struct stale_map *s, uint64_t first, uint64_t last)
{
	unsigned i = find(s, first > 0 ? first - 1 : 0);

	while (i < s->n && s->runs[i].first <= last) {
		if (s->runs[i].mask == 0)
			erase(s, i);
		else if (i + 1 < s->n && joins(&s->runs[i], &s->runs[i + 1])) {
			s->runs[i].last = s->runs[i + 1].last;
			erase(s, i + 1);
		} else
			i++;
	}
}

static unsigned join(struct stale_map *s, uint64_t gap)
{
	unsigned n = 0;

	for (unsigned i = 1; i < s->n; i++) {
		struct stale_run *last = &s->runs[n], *run = &s->runs[i];

		if (run->mask == last->mask && run->first - last->last - 1 <= gap)
			last->last = run->last;
		else
			s->runs[++n] = *run;
	}
	return s->n ? n + 1 : 0;
}

bool stale_coarsen(struct stale_map *s, unsigned max)
{
	for (unsigned bits = 1; s->n > max && bits <= 64; bits++)
		s->n = join(s, UINT64_MAX >> (64 - bits));
	return s->n <= max;
}

/* Sets the bit in all runs of [first, last], and fills the gaps between them. No run crosses its ends. */
static void mark(struct stale_map *s, uint64_t first, uint64_t last, uint8_t bit)
{
	for (unsigned i = find(s, first);; i++) {
		if (i == s->n || s->runs[i].first > first) {
			const uint64_t end = i == s->n ? last : MIN(last, s->runs[i].first - 1);

			insert(s, i, (struct stale_run){first, end, 0});
		}
		s->runs[i].mask |= bit;
		if (s->runs[i].last == last)
			return;
		first = s->runs[i].last + 1;
	}
}

/* Makes one run of all that lie in [first, last]. */
static void replace(struct stale_map *s, uint64_t first, uint64_t last, uint8_t bit)
{
	const unsigned i = find(s, first);

	while (i < s->n && s->runs[i].first <= last)
		erase(s, i);
	insert(s, i, (struct stale_run){first, last, bit});
}

int stale_add(struct stale_map *s, uint64_t first, uint64_t last, unsigned replica, slot_sets_t allowed)
{
	const uint8_t bit = (uint8_t)(1u << replica);

	CHECK(first <= last);
	CHECK(replica < SLOTS);
	FOR_EACH_SLOT_SET(mask, stale_masks(s, first, last))
		if (!(allowed >> (mask | bit) & 1))
			return -EBUSY;
	if (s->n + 3 > STALE_RUNS_MAX && !stale_coarsen(s, STALE_RUNS_MAX / 2))
		return -EBUSY;
	split(s, first);
	if (last < UINT64_MAX)
		split(s, last + 1);
	if (stale_masks(s, first, last) & ~(slot_set(0) | slot_set(bit)))
		mark(s, first, last, bit);
	else
		replace(s, first, last, bit);
	tidy(s, first, last < UINT64_MAX ? last + 1 : last);
	return 0;
}

int stale_set(struct stale_map *s, uint64_t first, uint64_t last, unsigned replica)
{
	return stale_add(s, first, last, replica, ONE_BIT);
}

int stale_add_beside(struct stale_map *s, uint64_t first, uint64_t last, unsigned replica)
{
	if (s->n > BESIDE_RUNS_MAX && last > first)
		(void)stale_coarsen(s, BESIDE_RUNS_MAX);
	return stale_add(s, first, last, replica, (slot_sets_t)~slot_set(SLOTS_STORED));
}

slot_sets_t stale_masks(const struct stale_map *s, uint64_t first, uint64_t last)
{
	slot_sets_t masks = slot_set(0);

	for (unsigned i = find(s, first); i < s->n && s->runs[i].first <= last; i++)
		masks |= slot_set(s->runs[i].mask);
	return masks;
}

bool stale_has_server(const struct stale_map *s, server_id_t id)
{
	for (unsigned i = 0; i < s->servers_n; i++)
		if (s->servers[i] == id)
			return true;
	return false;
}

void stale_add_server(struct stale_map *s, server_id_t id)
{
	if (stale_has_server(s, id))
		return;
	s->servers = mem_resize(s->servers, s->servers_n + 1, sizeof(*s->servers));
	s->servers[s->servers_n++] = id;
}

void stale_clear_servers(struct stale_map *s)
{
	s->servers_n = 0;
}

bool stale_is_plain(const struct stale_map *s)
{
	return s->servers_n == 0 && !(stale_masks(s, 0, BLOCK_ATTR) & ~(ONE_BIT | slot_set(0)));
}

bool stale_needs_fourth(const struct stale_map *s)
{
	return stale_masks(s, 0, BLOCK_ATTR) >= slot_set(SLOTS_STORED);
}

void stale_clear(struct stale_map *s, uint64_t first, uint64_t last, unsigned replica)
{
	uint8_t bit = (uint8_t)(1u << replica);

	CHECK(first <= last);
	CHECK(replica < SLOTS);
	split(s, first);
	if (last < UINT64_MAX)
		split(s, last + 1);
	for (unsigned i = find(s, first); i < s->n && s->runs[i].first <= last; i++)
		s->runs[i].mask = (uint8_t)(s->runs[i].mask & ~bit);
	tidy(s, first, last < UINT64_MAX ? last + 1 : last);
}

bool stale_next(const struct stale_map *s, uint64_t from, struct stale_run *out)
{
	unsigned i = find(s, from);

	if (i == s->n)
		return false;
	*out = s->runs[i];
	out->first = MAX(out->first, from);
	return true;
}

bool stale_empty(const struct stale_map *s)
{
	return s->n == 0 && s->servers_n == 0;
}

bool stale_whole(const struct stale_map *s, unsigned i)
{
	struct stale_run run;

	for (uint64_t at = 0; stale_next(s, at, &run); at = run.last + 1) {
		if (run.first > at || !(run.mask >> i & 1))
			return false;
		if (run.last == BLOCK_ATTR)
			return true;
	}
	return false;
}

uint64_t stale_count(const struct stale_map *s, uint64_t blocks)
{
	uint64_t count = 0;

	for (unsigned i = 0; i < s->n; i++) {
		const struct stale_run *r = &s->runs[i];

		if (r->first < blocks)
			count += MIN(r->last, blocks - 1) - r->first + 1;
		if (r->last == BLOCK_ATTR)
			count++;
	}
	return count;
}

size_t stale_encoded_bytes(const struct stale_map *s)
{
	return ((size_t)s->servers_n + s->n) * STALE_RUN_BYTES;
}

static uint8_t *put_run(uint8_t *out, struct stale_run run)
{
	put_u64le(out, run.first);
	put_u64le(out + 8, run.last);
	out[16] = run.mask;
	return out + STALE_RUN_BYTES;
}

void stale_encode(const struct stale_map *s, uint8_t *out)
{
	for (unsigned i = 0; i < s->servers_n; i++)
		out = put_run(out, (struct stale_run){s->servers[i], 0, SERVER_RUN});
	for (unsigned i = 0; i < s->n; i++)
		out = put_run(out, s->runs[i]);
}

static bool take_run(struct stale_map *s, struct stale_run run)
{
	if (run.mask == SERVER_RUN) {
		if (s->n > 0 || s->servers_n == SERVERS_MAX || run.first == 0 || run.first >= SERVER_LEADER ||
		    run.last != 0 || stale_has_server(s, (server_id_t)run.first))
			return false;
		stale_add_server(s, (server_id_t)run.first);
		return true;
	}
	if (run.mask == 0 || run.mask >= SLOTS_ALL || run.first > run.last || s->n == STALE_RUNS_MAX ||
	    (s->n > 0 && s->runs[s->n - 1].last >= run.first))
		return false;
	insert(s, s->n, run);
	return true;
}

int stale_decode(struct stale_map *s, const uint8_t *p, size_t len)
{
	if (len % STALE_RUN_BYTES != 0)
		return ERR_CORRUPT;
	s->n = s->servers_n = 0;
	for (size_t i = 0; i < len / STALE_RUN_BYTES; i++, p += STALE_RUN_BYTES) {
		if (!take_run(s, (struct stale_run){get_u64le(p), get_u64le(p + 8), p[16]})) {
			s->n = s->servers_n = 0;
			return ERR_CORRUPT;
		}
	}
	return 0;
}
