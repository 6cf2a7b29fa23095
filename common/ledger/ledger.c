/* Each put and drop takes the next number, and a commit stores the last one:
 *
 *   a row counts if  0 < born <= committed  and not  0 < died <= committed
 *
 * Rows lie one behind the other in cells whose sizes are powers of two. A cell keeps its size for ever. */
#include "common/ledger/ledger.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/mem.h"

#define SHIFT_MIN 6
#define SHIFTS 32

struct head {
	uint64_t committed;
	uint64_t end; /* of the cells, in bytes behind this head */
	uint64_t unused[6];
};

struct cell {
	uint64_t born, died;
	uint64_t place; /* of the buffer that it keeps; 0: none */
	uint32_t bytes;
	uint8_t shift, kind;
	uint16_t unused;
	uint64_t row[];
};
static_assert(sizeof(struct head) == 64 && sizeof(struct cell) == 32, "LEDGER_FORMAT");

struct cells {
	void **at;
	size_t n, capacity;
};

struct ledger {
	struct head *head;
	size_t bytes;
	uint64_t number;
	struct cells free[SHIFTS];
	struct cells dying; /* dropped since the last commit */
	struct cells inherited[ROW_KINDS];
	void (*watch)(void *ctx);
	void *watch_ctx;
};

static void push(struct cells *list, void *p)
{
	if (list->n == list->capacity) {
		list->capacity = MAX(2 * list->capacity, (size_t)16);
		list->at = mem_resize(list->at, list->capacity, sizeof(*list->at));
	}
	list->at[list->n++] = p;
}

static struct cell *cell_of(const void *row)
{
	return container_of(row, struct cell, row);
}

static struct cell *cell_at(const struct ledger *l, uint64_t at)
{
	return (struct cell *)(void *)((uint8_t *)(l->head + 1) + at);
}

/* A process that is killed has made the stores before some instruction, so only the compiler could reorder. */
void ledger_store(struct ledger *l, uint64_t *field, uint64_t value)
{
	if (l->watch)
		l->watch(l->watch_ctx);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
	__atomic_store_n(field, value, __ATOMIC_RELAXED);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
}

/* --- opening --- */

static int by_birth(const void *a, const void *b)
{
	const uint64_t x = cell_of(*(void *const *)a)->born, y = cell_of(*(void *const *)b)->born;

	return (x > y) - (x < y);
}

/* Undoes what was not committed, since its numbers will be used again. */
static void inherit(struct ledger *l, struct cell *c)
{
	if (c->born > l->number)
		ledger_store(l, &c->born, 0);
	if (c->died > l->number)
		ledger_store(l, &c->died, 0);
	if (!c->born || c->died) {
		push(&l->free[c->shift], c);
		return;
	}
	CHECK(c->kind < ROW_KINDS);
	push(&l->inherited[c->kind], c->row);
	if (c->place)
		(void)iobuf_adopt(c->place);
}

struct ledger *ledger_open(void *memory, size_t bytes)
{
	struct ledger *l = mem_new(sizeof(*l));

	l->head = memory;
	l->bytes = bytes - sizeof(struct head);
	l->number = l->head->committed;
	for (uint64_t at = 0; at < l->head->end; at += (uint64_t)1 << cell_at(l, at)->shift) {
		CHECK(cell_at(l, at)->shift >= SHIFT_MIN && cell_at(l, at)->shift < SHIFTS);
		inherit(l, cell_at(l, at));
	}
	for (struct cells *rows = l->inherited; rows < l->inherited + ROW_KINDS; rows++)
		if (rows->n > 0)
			qsort(rows->at, rows->n, sizeof(*rows->at), by_birth);
	return l;
}

void ledger_close(struct ledger *l)
{
	for (uint64_t at = 0; at < l->head->end; at += (uint64_t)1 << cell_at(l, at)->shift) {
		const struct cell *c = cell_at(l, at);

		if (c->born && c->place && (!c->died || c->died > l->head->committed))
			iobuf_put(iobuf_at(c->place));
	}
	for (unsigned i = 0; i < SHIFTS; i++)
		mem_free(l->free[i].at);
	for (unsigned i = 0; i < ROW_KINDS; i++)
		mem_free(l->inherited[i].at);
	mem_free(l->dying.at);
	mem_free(l);
}

struct ledger_rows ledger_inherited(const struct ledger *l, enum row_kind kind)
{
	return (struct ledger_rows){l->inherited[kind].at, l->inherited[kind].n};
}

/* --- rows --- */

static struct cell *take_cell(struct ledger *l, size_t bytes)
{
	unsigned shift = SHIFT_MIN;
	struct cell *c;

	while (((size_t)1 << shift) < sizeof(*c) + bytes)
		shift++;
	CHECK(shift < SHIFTS);
	if (l->free[shift].n > 0)
		return l->free[shift].at[--l->free[shift].n];
	CHECK(l->head->end + ((size_t)1 << shift) <= l->bytes);
	c = cell_at(l, l->head->end);
	*c = (struct cell){.shift = (uint8_t)shift};
	ledger_store(l, &l->head->end, l->head->end + ((size_t)1 << shift));
	return c;
}

uint64_t ledger_number(struct ledger *l)
{
	return ++l->number;
}

void *ledger_put(struct ledger *l, enum row_kind kind, const void *head, size_t head_bytes, size_t bytes)
{
	struct cell *c = take_cell(l, bytes);

	CHECK(head_bytes <= bytes);
	ledger_store(l, &c->born, ledger_number(l)); /* first, or the old row would count again */
	ledger_store(l, &c->died, 0);
	c->place = 0;
	c->bytes = (uint32_t)bytes;
	c->kind = (uint8_t)kind;
	memcpy(c->row, head, head_bytes);
	return c->row;
}

void ledger_drop(struct ledger *l, void *row)
{
	if (!row)
		return;
	CHECK(cell_of(row)->born && !cell_of(row)->died);
	ledger_store(l, &cell_of(row)->died, ledger_number(l));
	push(&l->dying, cell_of(row));
}

void *ledger_replace(struct ledger *l, void *old, enum row_kind kind, const void *row, size_t bytes)
{
	if (old && cell_of(old)->bytes == bytes && memcmp(old, row, bytes) == 0)
		return old;
	ledger_drop(l, old);
	return ledger_put(l, kind, row, bytes, bytes);
}

void ledger_commit(struct ledger *l)
{
	if (l->head->committed == l->number)
		return;
	ledger_store(l, &l->head->committed, l->number);
	while (l->dying.n > 0) {
		struct cell *c = l->dying.at[--l->dying.n];

		if (c->place)
			iobuf_put(iobuf_at(c->place));
		push(&l->free[c->shift], c);
	}
}

size_t ledger_row_bytes(const void *row)
{
	return cell_of(row)->bytes;
}

void ledger_hold(struct ledger *l, void *row, struct iobuf *b)
{
	struct cell *c = cell_of(row);

	CHECK(c->born > l->head->committed && !c->place);
	c->place = iobuf_place(iobuf_get(b));
	CHECK(c->place);
}

struct iobuf *ledger_held(const void *row)
{
	return cell_of(row)->place ? iobuf_at(cell_of(row)->place) : NULL;
}

void ledger_watch(struct ledger *l, void (*watch)(void *ctx), void *ctx)
{
	l->watch = watch;
	l->watch_ctx = ctx;
}

size_t ledger_extent(const struct ledger *l)
{
	return sizeof(struct head) + l->head->end;
}
