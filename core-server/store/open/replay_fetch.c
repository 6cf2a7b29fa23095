/* Prefetches the records of the index that the journal's records in a window are going to change. */
#include "common/base/bytes.h"
#include "core-server/store/open/replay.h"

static void fetch_for_record(struct replay *r, const uint8_t *page, const struct record *head)
{
	struct cursor c = {.p = page + RECORD_HEAD_BYTES, .left = head->body_bytes};
	struct footprint footprint;
	bool good = true;

	for (unsigned i = 0; good && i < head->last_n; i++)
		good = record_take_footprint(&c, &footprint);
	for (unsigned i = 0; good && i < head->ops_n; i++) {
		struct change change = {0};

		good = record_take_change(&c, &change);
		if (good)
			index_fetch_for_change(r->store, &r->fetch, &change);
		change_fini(&change);
	}
}

void replay_fetch(struct replay *r)
{
	const struct store *s = r->store;
	struct record head;

	if (r->win_data || !kv_is_cold(s->kv))
		return;
	for (uint64_t at = 0; at < r->win_len; at += PAGE_BYTES) {
		const uint8_t *page = r->window->data + at;

		if (record_get_head(page, r->win_off + at, s->journal.salt, &head) &&
		    head.seq > s->journal.seq && head.head_bytes <= r->win_len - at &&
		    record_body_good(page, &head))
			fetch_for_record(r, page, &head);
	}
}
