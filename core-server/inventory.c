#include "core-server/inventory.h"

#include "common/base/mem.h"
#include "core-server/store/store_fetch.h"

#include <stdlib.h>

#define LIST_RECORDS 8192 /* some tens of milliseconds, and at most a third of INVENTORY_BYTES_MAX */
#define RECORD_BYTES 32   /* a history counts as so many records */

static uint64_t incarnation(const struct inventory *v)
{
	return MAX(v->notes->incarnation, incarnation_of(session_seen(v->session).session));
}

static int meet(struct inventory *v, struct inventory_bytes *out)
{
	struct inventory_disk d = {
		.disk = store_disk_id(v->store),
		.opened = store_start_counter(v->store),
		.journal = store_journal_position(v->store),
		.incarnation = incarnation(v),
	};

	d.registered = replica_complete_from(v->replica, &d.complete_from);
	inventory_put_disk(out, &d);
	return 0;
}

static int maps(const struct inventory *v, uint64_t from, struct inventory_bytes *out)
{
	for (unsigned i = 0; i < v->notes->maps && out->len < INVENTORY_BYTES_MAX / 2; i++) {
		const struct map *m = v->notes->map[i];
		const size_t len = map_encoded_bytes(m);

		if (m->version < from)
			continue;
		put_u32le(inventory_grow(out, 4), (uint32_t)len);
		map_encode(m, inventory_grow(out, len));
	}
	return 0;
}

/* From here on every other catalog refuses this server, so the lists stay true until the new one serves. */
static int fence(struct inventory *v, struct cursor *c, uint64_t stored)
{
	const uint64_t next = cursor_u64(c), timeline = cursor_u64(c), index = cursor_u64(c);

	if (!cursor_done(c) || next > INCARNATION_MAX || !timeline || !index)
		return -EINVAL;
	if (session_seen(v->session).timeline != timeline) {
		if (next <= incarnation(v))
			return -EEXIST;
		session_adopt(v->session, (struct catalog_seen){timeline, index, 0, next << 48});
	}
	replica_set_catalog(v->replica, v->session); /* forgets what the old one allowed it to delete */
	return stored == timeline && replica_is_idle(v->replica) ? 0 : -EAGAIN;
}

/* --- lists --- */

struct list {
	struct inventory_bytes *out;
	struct store_file file;
	unsigned exception; /* the first one of the file that is not listed yet */
	unsigned records;
	bool full;
	uint64_t next; /* the block that did not fit */
	bool stamped, clone;          /* some of its blocks are */
	uint64_t pins_epoch;
	struct inventory_bytes young; /* those that were changed after that */
};

static bool put_block(struct list *l, uint64_t no, const struct store_block *b)
{
	const struct inventory_block k = {
		no, {store_closed_of(&l->file, no, b), b->version}, b->pages, b->shift, b->damaged};

	l->full = l->records++ >= LIST_RECORDS;
	l->next = no;
	if (l->full)
		return false;
	inventory_put_block(l->out, &k);
	l->stamped |= b->stamped;
	l->clone |= b->clone;
	if (b->stamped && b->version.epoch > l->pins_epoch)
		inventory_put_u64(&l->young, no);
	return true;
}

/* One without a record is listed too, or it would count as a hole that the file's close covers. */
static bool list_exceptions(struct list *l, uint64_t last, bool last_has_record)
{
	while (!l->full && l->exception < l->file.exceptions && l->file.exception[l->exception] <= last) {
		const uint64_t no = l->file.exception[l->exception++];

		if (no != last || !last_has_record)
			(void)put_block(l, no, &(struct store_block){0});
	}
	return !l->full;
}

static bool list_block(void *ctx, uint64_t no, const struct store_block *b)
{
	return list_exceptions(ctx, no, true) && put_block(ctx, no, b);
}

static void add_keep(struct inventory_bytes *keeps, uint64_t keep)
{
	for (size_t at = 0; at < keeps->len; at += 8)
		if (get_u64le(keeps->p + at) == keep)
			return;
	if (keeps->len / 8 < PINS_MAX)
		inventory_put_u64(keeps, keep);
}

/* A snapshot may be younger than the list of pins. */
static void list_history(struct inventory *v, struct list *l, file_id_t file)
{
	struct inventory_bytes keeps = {0};
	struct store_pins pins;

	for (size_t at = 0; at < l->young.len; at += 8)
		for (uint64_t keep = l->pins_epoch;
		     (keep = store_next_keep(v->store, file, get_u64le(l->young.p + at), keep)) != 0;)
			add_keep(&keeps, keep);
	pins = store_get_pins(v->store, file);
	if (l->stamped || pins.epoch) {
		inventory_put_history(l->out, &(struct inventory_history){
			l->clone || pins.clone, pins.epoch, pins.list, {keeps.p, (uint32_t)keeps.len}});
		l->records += 1 + (pins.list.len + (unsigned)keeps.len) / RECORD_BYTES;
	}
	mem_free(keeps.p);
	mem_free(l->young.p);
	l->young = (struct inventory_bytes){0};
	l->stamped = l->clone = false;
}

static void list_file(struct inventory *v, struct list *l, file_id_t file, uint64_t from)
{
	const struct store_file *rec = &l->file;

	l->records++;
	if (!replica_get_file(v->replica, file, &l->file))
		return;
	inventory_put_file(l->out,
	                   &(struct inventory_file){file, rec->seal, rec->closed, rec->map, rec->complete});
	for (l->exception = 0; l->exception < rec->exceptions && rec->exception[l->exception] < from;)
		l->exception++;
	l->pins_epoch = store_get_pins(v->store, file).epoch;
	if (from > 0 && store_is_cold(v->store)) /* a large file: the walk follows the threads */
		store_fetch_walk(v->store, NULL, file, from, BLOCK_ATTR, LIST_RECORDS);
	store_walk_blocks(v->store, file, from, BLOCK_ATTR, list_block, l);
	(void)list_exceptions(l, BLOCK_ATTR, false);
	list_history(v, l, file);
	mem_free(l->file.exception);
}

static int list(struct inventory *v, struct cursor *c, struct inventory_bytes *out)
{
	const size_t head = out->len;
	struct list l = {.out = out};
	file_id_t file = cursor_u64(c);
	uint64_t from = cursor_u64(c);

	if (!cursor_done(c) || file == 0)
		return -EINVAL;
	(void)inventory_grow(out, 16);
	while (file != 0) {
		list_file(v, &l, file, from);
		from = l.full ? l.next : 0;
		if (!l.full)
			file = store_next_file(v->store, file);
		if (l.records >= LIST_RECORDS)
			break;
	}
	put_u64le(out->p + head, file);
	put_u64le(out->p + head + 8, from);
	return store_failed(v->store) ? -EIO : 0;
}

/* --- last pages: first the page table is read, then the page --- */

struct look {
	struct store_read rd;
	struct inventory *v;
	struct inventory_page page;
	uint8_t *record;
};

static uint32_t end_of_pages(const struct store_read *rd)
{
	uint32_t pages = rd->len / PAGE_BYTES;

	while (pages > 0 && !(rd->present[(pages - 1) / 8] >> (pages - 1) % 8 & 1))
		pages--;
	return pages * PAGE_BYTES;
}

static void take_page(struct look *k, const uint8_t *p)
{
	uint32_t used = PAGE_BYTES;

	while (used > 0 && p[used - 1] == 0)
		used--;
	k->page.readable = true;
	k->page.used = k->rd.off + used;
	if (k->rd.block != BLOCK_ATTR || used == 0)
		return;
	k->record = mem_dup(p, used);
	k->page.bytes = (struct span){k->record, used};
}

static void on_read(struct store_read *rd)
{
	struct look *k = container_of(rd, struct look, rd);
	const bool found = rd->result == 0 && rd->present_pages > 0;

	if (found && !rd->sums_only)
		take_page(k, slice_data(rd->data));
	iobuf_put(rd->data.buf);
	free(rd->sums); /* made by the store with malloc */
	if (!found || !rd->sums_only) {
		k->v->reading--;
		return;
	}
	k->page.end = k->page.used = end_of_pages(rd);
	*rd = (struct store_read){.file = rd->file, .block = rd->block, .block_shift = rd->block_shift,
	                          .off = k->page.end - PAGE_BYTES, .len = PAGE_BYTES, .done = on_read};
	store_read(k->v->store, rd);
}

static void look_begin(struct inventory *v, struct look *k, file_id_t file, uint64_t block)
{
	struct store_block b;

	if (!store_get_block(v->store, file, block, &b) || b.shift == 0)
		return;
	k->v = v;
	k->rd = (struct store_read){.file = file, .block = block, .block_shift = b.shift, .sums_only = true,
	                            .len = block == BLOCK_ATTR ? PAGE_BYTES : 1u << b.shift, .done = on_read};
	v->reading++;
	store_read(v->store, &k->rd);
}

void inventory_fini(struct inventory *v)
{
	for (unsigned i = 0; i < v->looks; i++)
		mem_free(v->look[i].record);
	mem_free(v->look);
	mem_free(v->looked.p);
	v->look = NULL;
	v->looks = v->reading = 0;
	v->looked = (struct inventory_bytes){0};
}

static int look(struct inventory *v, const struct cursor *c, struct inventory_bytes *out)
{
	if (c->left == 0 || c->left % 16 != 0 || c->left / 16 > INVENTORY_LOOKS_MAX)
		return -EINVAL;
	if (v->reading > 0)
		return -EAGAIN;
	if (v->looked.len == c->left && memcmp(v->looked.p, c->p, c->left) == 0) {
		for (unsigned i = 0; i < v->looks; i++)
			inventory_put_page(out, &v->look[i].page);
		inventory_fini(v);
		return 0;
	}
	inventory_fini(v);
	memcpy(inventory_grow(&v->looked, c->left), c->p, c->left);
	v->looks = (unsigned)(c->left / 16);
	v->look = mem_new_array(v->looks, sizeof(*v->look));
	for (size_t i = 0; i < v->looks; i++)
		look_begin(v, &v->look[i], get_u64le(c->p + 16 * i), get_u64le(c->p + 16 * i + 8));
	return -EAGAIN;
}

static int deleted(struct inventory *v, struct cursor *c, struct inventory_bytes *out)
{
	if (c->left % 8 != 0 || c->left / 8 > INVENTORY_LOOKS_MAX)
		return -EINVAL;
	while (c->left > 0)
		*inventory_grow(out, 1) = store_has_deleted(v->store, cursor_u64(c));
	return 0;
}

int inventory_answer(struct inventory *v, struct span question, uint64_t stored, struct inventory_bytes *out)
{
	struct cursor c = {question.p, question.len, false};
	const enum inventory_word word = (enum inventory_word)cursor_u8(&c);

	if (session_valid(v->session))
		return -EBUSY;
	if (store_failed(v->store))
		return -EIO;
	switch (word) {
	case INVENTORY_MEET:
		return meet(v, out);
	case INVENTORY_MAPS:
		return maps(v, cursor_u64(&c), out);
	case INVENTORY_FENCE:
		return fence(v, &c, stored);
	case INVENTORY_LIST:
		return list(v, &c, out);
	case INVENTORY_LOOK:
		return look(v, &c, out);
	case INVENTORY_DELETED:
		return deleted(v, &c, out);
	}
	return -EINVAL;
}
