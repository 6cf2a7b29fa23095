#include "tests/sim/world/sim_kv_damage.h"

#include "common/base/mem.h"
#include "common/kv/kv_damage.h"
#include "common/kv/kv_ops.h"
#include "common/kv/kv_view.h"

/* Copies of up to KV_FAULT_RECORDS_MAX neighbouring keys. */
struct page {
	struct kv_span key[KV_FAULT_RECORDS_MAX];
	unsigned n, wanted;
	uint64_t skip;
};

static bool count_record(void *n, struct kv_span key UNUSED, struct kv_span value UNUSED)
{
	++*(uint64_t *)n;
	return true;
}

static bool take_key(void *page, struct kv_span key, struct kv_span value UNUSED)
{
	struct page *p = page;

	if (p->skip > 0)
		p->skip--;
	else
		p->key[p->n++] = (struct kv_span){mem_dup(key.p, key.len), key.len};
	return p->n < p->wanted;
}

static void flip_bit(struct kv *kv, struct kv_span key, uint64_t draw)
{
	struct kv_span value;
	uint8_t *p;

	CHECK(kv_get(kv, key, &value) == 0);
	p = mem_new(key.len + value.len);
	memcpy(p, key.p, key.len);
	memcpy(p + key.len, value.p, value.len);
	p[draw / 8 % (key.len + value.len)] ^= (uint8_t)(1u << draw % 8);
	CHECK(kv_del(kv, key) == 0);
	CHECK(kv_put(kv, (struct kv_span){p, key.len}, (struct kv_span){p + key.len, value.len}) == 0);
	mem_free(p);
}

struct restoring {
	struct kv *kv;
	struct kv_span last;
};

static bool restore_record(void *restoring, struct kv_span key, struct kv_span value)
{
	const struct restoring *r = restoring;

	if (kv_key_compare(key, r->last) > 0)
		return false;
	CHECK(kv_put(r->kv, key, value) == 0);
	return true;
}

static void change(struct sim_kv *s, const struct kv_fault *f, const struct page *p)
{
	if (f->kind == KV_FAULT_FLIP) {
		flip_bit(s->below, p->key[0], f->bit);
		return;
	}
	for (unsigned k = 0; k < p->n; k++)
		CHECK(kv_del(s->below, p->key[k]) == 0);
	if (f->kind == KV_FAULT_OLD && s->earlier)
		CHECK(kv_walk(s->earlier, p->key[0], 0, restore_record,
		              &(struct restoring){s->below, p->key[p->n - 1]}) == 0);
}

void sim_kv_remember(struct sim_kv *s)
{
	kv_close(s->earlier);
	CHECK(kv_open_view(&s->earlier, s->below) == 0);
}

bool sim_kv_damage(struct sim_kv *s, const struct kv_fault *f)
{
	const struct kv_span from = {&f->letter, f->letter != 0};
	struct page p = {.wanted = MIN(MAX(f->records, 1u), KV_FAULT_RECORDS_MAX)};
	uint64_t records = 0;
	bool done = true;

	CHECK(!s->damaged);
	if (kv_walk(s->below, from, from.len, count_record, &records) < 0 || records == 0)
		return false;
	p.skip = f->place % records;
	/* Damage to a page never makes LMDB show an empty store, which would be one that was not formatted. */
	if (!f->letter && records > 1)
		p.wanted = (unsigned)MIN(p.wanted, records - 1);
	CHECK(kv_walk(s->below, from, 0, take_key, &p) == 0);
	if (f->kind == KV_FAULT_CRASH) {
		for (unsigned k = 0; k < p.n; k++)
			kv_mem_poison(s->below, p.key[k]);
	} else {
		CHECK(kv_begin(s->below) == 0);
		change(s, f, &p);
		done = kv_commit(s->below) == 0;
	}
	for (unsigned k = 0; k < p.n; k++)
		mem_free((void *)(uintptr_t)p.key[k].p);
	s->damaged = done;
	return done;
}

const char *sim_kv_mark(const struct sim_kv *s)
{
	return s->below ? kv_mem_damage(s->below) : NULL;
}
