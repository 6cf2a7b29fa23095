/* Which records of the index each request looks up, for defer.c. The requests are not validated yet: the store
 * takes any numbers for a fetch. */
#include "core-server/replica/internal.h"

#define SHORT_LIST 512u /* a guest waits for such a list, to learn the versions of blocks */

static void fetch_for_install(struct replica *r, const struct msg *m, struct kv_fetch *f)
{
	const struct msg_install *i = &m->install;
	const uint32_t len = check_block(i->block, i->block_shift) ? block_bytes(i->block, i->block_shift) : 0;

	store_fetch_pages(r->store, f,
	                  &(struct store_pages){i->file, i->block, 0, len, .epoch = i->mend, .keep = i->keep});
}

static void fetch_first(struct replica *r, const struct msg *m, struct kv_fetch *f)
{
	struct store *s = r->store;
	const struct msg_write *w = &m->write;
	const struct msg_read q = m->type == MSG_TYPE_copy ? forward_copy_read(&m->copy) : m->read;

	switch ((unsigned)m->type) {
	case MSG_TYPE_write:
		store_fetch_pages(s, f,
		                  &(struct store_pages){w->file, w->block, w->off, w->len, .keep = w->keep});
		break;
	case MSG_TYPE_read:
	case MSG_TYPE_copy:
		store_fetch_pages(s, f, &(struct store_pages){q.file, q.block, q.off, q.len, .epoch = q.at});
		break;
	case MSG_TYPE_install:
		fetch_for_install(r, m, f);
		break;
	case MSG_TYPE_seal:
		store_fetch_file(s, f, m->seal.file);
		store_fetch_walk(s, f, m->seal.file, 0, BLOCK_ATTR, SEAL_COUNT_MAX);
		break;
	case MSG_TYPE_close:
		store_fetch_file(s, f, m->close.file);
		store_fetch_blocks(s, f, m->close.file, m->close.exceptions);
		break;
	case MSG_TYPE_list:
		list_fetch(r, &m->list, f);
		break;
	case MSG_TYPE_changes:
		changed_pages_fetch_blocks(r, &m->changes, f);
		break;
	case MSG_TYPE_pins:
		store_fetch_file(s, f, m->pins.file);
		break;
	case MSG_TYPE_forget:
		store_fetch_files(s, f, m->forget.files);
		break;
	default:
		break;
	}
}

void request_fetch(struct replica *r, const struct msg *m, unsigned round, struct kv_fetch *f)
{
	if (round == 0)
		fetch_first(r, m, f);
	else if (round == 1 && m->type == MSG_TYPE_changes)
		changed_pages_fetch_tables(r, &m->changes, f);
}

/* Copies and long walks would keep the threads from guests. */
enum priority request_priority(const struct msg *m)
{
	const bool copy =
		m->type == MSG_TYPE_copy || (m->type == MSG_TYPE_read && m->read.flags & READ_BACKGROUND);
	const bool walk = m->type == MSG_TYPE_changes || m->type == MSG_TYPE_forget ||
	                  (m->type == MSG_TYPE_list && m->list.max > SHORT_LIST);

	return copy || walk ? PRIORITY_BACKGROUND : PRIORITY_WAITED;
}
