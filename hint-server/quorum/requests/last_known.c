/* q_last_known: a page of records from the catalog as it is (common/wire/listings/last_known.h).
 *
 * The catalog learns the size of an open file only with its release, and a guest's disk is open for months. So
 * writers are asked too. They answer from memory, and nothing is done to one that stays silent. */
#include "common/base/mem.h"
#include "common/wire/listings/last_known.h"
#include "common/wire/snapshot.h"
#include "hint-server/catalog/path.h"
#include "hint-server/quorum/requests/private.h"

#include <sys/stat.h>

#define WRITERS_ANSWER_WITHIN (500 * NSEC_MSEC)

struct known_page {
	uint8_t cursor[KNOWN_CURSOR_BYTES]; /* these two are the reply's bytes */
	uint8_t records[KNOWN_RECORDS_BYTES];
	uint32_t len;
	bool more;
	server_id_t awaited[KNOWN_FILES_MAX]; /* writers that have not answered */
	unsigned awaited_n;
};

/* --- one file --- */

static bool waits_for_home(struct hint *h, uint64_t ino)
{
	struct catalog_log log;

	return catalog_log(h->catalog, ino, &log) && takeovers_find(h, &log).state >= LOG_HOME_SILENT;
}

static void add_users(struct hint *h, const struct catalog_inode *i, struct last_known *k)
{
	session_id_t user = i->holder ? i->holder : i->unclean ? i->lost_by : 0;
	struct catalog_lock lock;

	if (catalog_locks(h->catalog, k->ino, &lock, 1) > 0) {
		k->flags |= KNOWN_OPEN;
		user = user ? user : lock.session;
	}
	k->server = user ? catalog_server_of(h->catalog, user) : 0;
	if (i->holder)
		k->flags |= KNOWN_HELD | KNOWN_OLD;
	else if (i->unclean)
		k->flags |= KNOWN_UNCLEAN | KNOWN_OLD;
	if (waits_for_home(h, k->ino))
		k->flags |= KNOWN_WAITS | KNOWN_OLD;
}

static struct last_known known_of(struct hint *h, const struct catalog_inode *i)
{
	const struct msg_r_inode *f = &i->fields;
	struct last_known k = {f->ino,   f->size,  inode_pages_shown(f) * PAGE_BYTES,
	                       f->mtime, f->ctime, f->mode,
	                       f->uid,   f->gid,   .flags = i->damaged ? KNOWN_DAMAGED : 0};

	if (f->sharing & SHARING_SNAPSHOT)
		k.flags |= KNOWN_SNAPSHOT;
	if (f->sharing & SHARING_CLONE)
		k.flags |= KNOWN_CLONE;
	if (S_ISREG(f->mode))
		add_users(h, i, &k);
	return k;
}

/* --- the page --- */

struct walk {
	struct hint *h;
	const struct msg_q_last_known *q;
	struct known_page *page;
	uint8_t name[KNOWN_DEPTH_MAX * (NAME_BYTES_MAX + 1)];
};

/* False: the page is full. */
static bool add(struct walk *w, const struct catalog_inode *i, uint32_t name_len)
{
	struct last_known k = known_of(w->h, i);
	struct known_page *page = w->page;
	char host[HOST_BYTES] = "";

	if (k.server)
		hint_machine_of(w->h, k.server, host);
	k.name = (struct span){w->name, name_len};
	k.host = (struct span){(const uint8_t *)host, (uint32_t)strlen(host)};
	if (!catalog_xattr(w->h->catalog, k.ino, w->q->name, &k.value) || k.value.len > KNOWN_VALUE_BYTES_MAX)
		k.value = (struct span){0};
	page->more = page->len + last_known_bytes(&k) > sizeof(page->records);
	if (page->more)
		return false;
	last_known_put(page->records + page->len, &k);
	page->len += last_known_bytes(&k);
	return true;
}

/* The entry that the cursor names was on the page before, but perhaps not all that lies below it. */
static bool add_entries(struct walk *w, uint64_t dir, unsigned level, uint32_t prefix)
{
	uint8_t *cursor = w->page->cursor + 8 * level;
	const uint64_t listed = get_u64le(cursor);
	struct catalog_entry e = {.cookie = listed ? listed - 1 : 0};
	struct catalog_inode i;

	while (catalog_entry_next(w->h->catalog, dir, e.cookie, &e)) {
		const uint32_t len = prefix + e.name.len;

		memcpy(w->name + prefix, e.name.p, e.name.len);
		if (!catalog_inode(w->h->catalog, e.ino, &i))
			continue;
		if (e.cookie != listed) {
			if (!add(w, &i, len))
				return false;
			memset(cursor, 0, KNOWN_CURSOR_BYTES - 8 * level);
			put_u64le(cursor, e.cookie);
		}
		w->name[len] = '/';
		if (S_ISDIR(i.fields.mode) && level + 1 < w->q->depth &&
		    !add_entries(w, e.ino, level + 1, len + 1))
			return false;
	}
	return true;
}

static enum status fill(struct hint *h, const struct msg_q_last_known *q, struct known_page *page)
{
	struct walk w = {.h = h, .q = q, .page = page};
	struct catalog_inode top;
	uint64_t ino;
	int rc;

	if (q->cookie.len != KNOWN_CURSOR_BYTES || q->depth > KNOWN_DEPTH_MAX || q->path.len > KNOWN_PATH_BYTES)
		return STATUS_INVALID;
	rc = catalog_path_below(h->catalog, q->dir, q->path, &ino);
	if (rc == -ENOENT || (rc == 0 && !catalog_inode(h->catalog, ino, &top)))
		return STATUS_NOT_FOUND;
	if (rc < 0)
		return rc == -ENOTDIR ? STATUS_NOT_DIR : STATUS_INVALID;
	memcpy(page->cursor, q->cookie.p, KNOWN_CURSOR_BYTES);
	if (get_u64le(page->cursor) == 0)
		(void)add(&w, &top, 0); /* the first entry fits too, so the cursor moves */
	if (S_ISDIR(top.fields.mode) && q->depth > 0)
		(void)add_entries(&w, ino, 0, 0);
	return STATUS_OK;
}

/* --- the writers --- */

static server_id_t *awaited(struct known_page *page, server_id_t server)
{
	for (unsigned n = 0; n < page->awaited_n; n++)
		if (page->awaited[n] == server)
			return &page->awaited[n];
	return NULL;
}

static void ask_writer(struct hint *h, const struct request *r, server_id_t server)
{
	struct cursor c = {r->known->records, r->known->len, false};
	struct msg m = {.type = MSG_TYPE_writer_check, .dst = server};
	uint8_t inos[8 * KNOWN_FILES_MAX];
	struct last_known k;
	uint32_t len = 0;

	while (last_known_take(&c, &k))
		if (k.flags & KNOWN_HELD && k.server == server) {
			put_u64le(inos + len, k.ino);
			len += 8;
		}
	m.writer_check = (struct msg_writer_check){r->attr_id, {inos, len}};
	relay_send(h, &m);
	r->known->awaited[r->known->awaited_n++] = server;
}

static void ask_writers(struct hint *h, struct request *r)
{
	struct cursor c = {r->known->records, r->known->len, false};
	struct last_known k;

	r->attr_id = hint_new_id(h);
	r->attr_since = hint_now(h);
	while (last_known_take(&c, &k)) {
		const struct sess *s = k.flags & KNOWN_HELD ? sessions_of_server(h, k.server) : NULL;

		if (s && !s->ending && !sess_lapsed(h, s) && !awaited(r->known, k.server))
			ask_writer(h, r, k.server);
	}
}

/* The answer has the files in the order of the page, without those that the writer holds no longer. */
static void take_answer(struct known_page *page, server_id_t server, struct span files)
{
	struct cursor c = {page->records, page->len, false}, told = {files.p, files.len, false};
	struct last_known k;

	for (uint32_t at = 0; told.left >= WRITER_FILE_BYTES && last_known_take(&c, &k);
	     at += last_known_bytes(&k)) {
		if (!(k.flags & KNOWN_HELD) || k.server != server || k.ino != get_u64le(told.p))
			continue;
		(void)cursor_u64(&told);
		k.size = cursor_u64(&told);
		k.used = cursor_u64(&told);
		k.mtime = cursor_u64(&told);
		k.ctime = cursor_u64(&told);
		k.flags |= cursor_u8(&told) ? KNOWN_OPEN : 0;
		if (!(k.flags & KNOWN_WAITS))
			k.flags &= ~(uint32_t)KNOWN_OLD;
		last_known_put(page->records + at, &k);
	}
}

void last_known_answered(struct hint *h, const struct msg *m)
{
	struct request *r;

	DL_FOREACH(h->leader->requests.waiting, r) {
		server_id_t *writer =
			r->known && r->attr_id == m->writer_answer.id ? awaited(r->known, m->src) : NULL;

		if (!writer)
			continue;
		*writer = r->known->awaited[--r->known->awaited_n];
		take_answer(r->known, m->src, m->writer_answer.files);
		if (r->known->awaited_n == 0)
			hint_retry(h, RETRY_ALL);
	}
}

bool last_known_run(struct hint *h, struct request *r)
{
	const struct msg_q_last_known *q = &r->m.q_last_known;
	struct msg reply = {.type = MSG_TYPE_r_bytes};

	if (!r->known) {
		const enum status status = fill(h, q, r->known = mem_new(sizeof(*r->known)));

		if (status != STATUS_OK) {
			request_finish_status(h, r, status);
			return true;
		}
		ask_writers(h, r);
	}
	if (r->known->awaited_n > 0 && hint_now(h) < r->attr_since + WRITERS_ANSWER_WITHIN) {
		hint_wake(h, r->attr_since + WRITERS_ANSWER_WITHIN);
		return false;
	}
	reply.r_bytes =
		(struct msg_r_bytes){.status = STATUS_OK,
	                             .session = q->session,
	                             .slot = q->slot,
	                             .seq = q->seq,
	                             .next = r->known->more,
	                             .bytes = {(const uint8_t *)r->known, KNOWN_CURSOR_BYTES + r->known->len}};
	request_finish(h, r, &reply);
	return true;
}
