/* Attributes ahead of whoever walks through a directory.
 *
 * `ls -l`, `rsync` and `find` list a directory, with attributes or without, and look at its entries one after
 * the other. Over distance each call would wait a round trip. So the entries behind are asked for in parts of
 * up to 1,024, a few parts ahead of the program: once a listing wants attributes, or after the second look that
 * had to wait. A part is an ordinary listing with attributes (readdirplus.c), which nobody gets.
 *
 * Files that another site holds, but has closed, have no attributes here. The question makes their holder give
 * them back, so it is asked again a moment later.
 *
 * `find` and `du` read a listing to its end before they look at the entries. If another site changes the
 * directory meanwhile, the pages are dropped here. Then each look that has to wait fetches one of them again.
 *
 * The kernel knows nothing of these files yet. `file_names.statahead` keeps them until their part goes. */
#include "access-server/volume/names/name_cache.h"

#define WALKS 4
#define UNREAD 2                    /* parts ahead of the program at first; twice as many for each that it */
#define UNREAD_MAX 16               /* ... comes to, */
#define PARTS_MAX 64                /* ... and all parts, read ones too: programs may walk in another order */
#define AT_ONCE 4                   /* parts that are added in one go: a cached one takes up to 2 ms */
#define WALKS_ON NSEC_SEC           /* the longest time between two looks that had to wait */
#define LISTED 64                   /* directories that are remembered as listed, */
#define LISTED_FOR (10 * NSEC_SEC)  /* ... after the last page or part that the program came to */
#define KEPT (3 * NSEC_SEC)
#define TRIES 5
#define PAUSE_MIN (5 * NSEC_MSEC)

struct part {
	struct part *prev, *next;
	struct volume *v;
	struct vol_req req;
	struct vol_timer timer;     /* asks again, or ends it */
	uint64_t dir, mark;         /* who looks at this inode, its first, has come here */
	nsec_t asked_at;
	unsigned tries;
	bool asking, read;
	bool page;                  /* only fetches the listing, from there on */
	uint64_t *files;            /* with file_names.statahead */
	unsigned n;
};

struct ahead {
	struct walk {
		uint64_t dir, next; /* cookie of the next part */
		nsec_t missed_at;
		nsec_t rests_until; /* somebody looks for names that the listing does not have */
		unsigned unread;    /* how many parts may be ahead of the program */
		bool ended, turning; /* turning: the next page is under way */
	} walk[WALKS];
	struct listed {
		uint64_t dir;
		nsec_t until;
		nsec_t again_at;    /* its first page is not fetched again before */
	} listed[LISTED];
	struct part *parts;         /* oldest first */
	unsigned n;
};

static struct ahead *ahead_of(struct volume *v)
{
	struct names *nm = names_of(v);

	if (!nm->ahead)
		nm->ahead = mem_new(sizeof(*nm->ahead));
	return nm->ahead;
}

static void let_go(struct part *p)
{
	for (unsigned i = 0; i < p->n; i++) {
		struct file *f = file_find(p->v, p->files[i]);

		if (f && f->names.statahead > 0 && --f->names.statahead == 0)
			file_put_if_unused(f);
	}
	mem_free(p->files);
	p->files = NULL;
	p->n = 0;
}

static void part_free(struct part *p)
{
	struct ahead *a = names_of(p->v)->ahead;

	let_go(p);
	timer_stop(p->v, &p->timer);
	DL_DELETE(a->parts, p);
	a->n--;
	mem_free(p);
}

void names_ahead_free(struct volume *v)
{
	struct ahead *a = names_of(v)->ahead;
	struct part *p, *next;

	if (!a)
		return;
	DL_FOREACH_SAFE(a->parts, p, next) {
		timer_stop(v, &p->timer);
		mem_free(p->files);
		mem_free(p);
	}
	mem_free(a);
}

/* --- one part --- */

static void ask(struct part *p)
{
	p->asking = true;
	p->asked_at = p->v->now;
	p->tries++;
	memset(p->req.backend, 0, sizeof(p->req.backend));
	p->req.rc = 0;
	p->req.out = (struct slice){0};
	names_submit(p->v, &p->req);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	struct part *p = container_of(t, struct part, timer);

	if (p->tries < TRIES)
		ask(p);
	else
		part_free(p);
}

/* Keeps the files whose attributes came. Returns how many entries have none. */
static unsigned take(struct part *p, struct slice out)
{
	const uint8_t *record = out.len ? slice_data(out) : NULL, *end = record + out.len;
	unsigned missing = 0;

	let_go(p);
	p->files = mem_new_array(out.len / (DIRENT_HEAD_BYTES + sizeof(struct vol_dirent_plus)) + 1, 8);
	while (record < end) {
		struct vol_dirent_plus plus;
		struct file *f;

		record += dirent_bytes(record, (uint32_t)(end - record));
		memcpy(&plus, record, sizeof(plus));
		record += sizeof(plus);
		f = plus.attr.ino ? file_find(p->v, plus.attr.ino) : NULL;
		missing += !f;
		if (!f)
			continue;
		f->names.statahead++;
		p->files[p->n++] = f->ino;
	}
	return missing;
}

static void page_came(struct part *p, int rc);

static void on_listed(struct vol_req *req)
{
	struct part *p = container_of(req, struct part, req);
	const nsec_t took = p->v->now - p->asked_at;
	const unsigned missing = req->rc == 0 && !p->page ? take(p, req->out) : 0;

	iobuf_put(req->out.buf);
	p->asking = false;
	if (p->page) {
		page_came(p, req->rc);
		return;
	}
	if (req->rc != 0 || missing <= p->n / 8)
		p->tries = TRIES;
	timer_set(p->v, &p->timer, p->v->now + (p->tries < TRIES ? MAX(took, PAUSE_MIN) : KEPT));
}

/* --- walks --- */

static struct walk *walk_of(struct volume *v, uint64_t dir)
{
	return &ahead_of(v)->walk[dir % WALKS];
}

/* Where in the listing the entry is: the cookie before it. */
static bool find_entry(const struct node *dir, struct span name, uint64_t *cookie)
{
	const struct item *page;

	DL_FOREACH(dir->pages, page) {
		uint32_t n;

		*cookie = get_u64le(item_name(page).p);
		for (uint32_t at = 0; (n = dirent_bytes(page->value + at, page->bytes - at)) != 0; at += n) {
			const uint8_t *record = page->value + at;

			if (n == DIRENT_HEAD_BYTES + name.len &&
			    memcmp(record + DIRENT_HEAD_BYTES, name.p, name.len) == 0)
				return true;
			*cookie = get_u64le(record + 8);
		}
	}
	return false;
}

/* Sets out the next part: up to Q_INODES_MAX entries of one page, or the next page. False: the listing ends. */
static bool measure(struct node *dir, struct walk *w, struct part *p)
{
	uint32_t at = 0, n;
	const struct item *page = names_page(dir, w->next, &at);

	p->req.off = w->next;
	p->req.flags = page ? VOL_F_PLUS : 0;
	if (!page) {
		p->page = true;
		p->req.len = DIRENT_HEAD_BYTES + NAME_BYTES_MAX;
		return true;
	}
	for (unsigned i = 0; i < Q_INODES_MAX; i++) {
		n = dirent_bytes(page->value + at, page->bytes - at);
		if (n == 0)
			break;
		if (!p->mark)
			p->mark = get_u64le(page->value + at);
		p->req.len += DIRENT_KERNEL_BYTES(n - DIRENT_HEAD_BYTES);
		w->next = get_u64le(page->value + at + 8);
		at += n;
	}
	return p->req.len > 0;
}

static bool add_part(struct volume *v, struct node *dir, struct walk *w)
{
	struct ahead *a = ahead_of(v);
	struct part *p;

	if (a->n == PARTS_MAX && a->parts->asking)
		return false;
	p = mem_new(sizeof(*p));
	if (!measure(dir, w, p)) {
		mem_free(p);
		return false;
	}
	if (a->n == PARTS_MAX)
		part_free(a->parts);
	p->v = v;
	p->dir = dir->ino;
	p->timer.fire = on_timer;
	p->req.op = VOL_READDIR;
	p->req.ino = dir->ino;
	p->req.done = on_listed;
	w->turning = p->page;
	DL_APPEND(a->parts, p);
	a->n++;
	ask(p);
	return true;
}

static void go_on(struct volume *v, struct node *dir, struct walk *w)
{
	const struct part *p;
	unsigned unread = 0;

	DL_FOREACH(ahead_of(v)->parts, p)
		unread += p->dir == dir->ino && !p->read;
	for (unsigned n = 0; n < AT_ONCE && !w->ended && !w->turning && unread + n < w->unread; n++)
		w->ended = !add_part(v, dir, w);
}

static void page_came(struct part *p, int rc)
{
	struct volume *v = p->v;
	struct node *dir = node_find(v, p->dir);
	struct walk *w = walk_of(v, p->dir);
	const uint64_t from = p->req.off, of = p->dir;
	uint32_t at;

	part_free(p);
	if (w->dir != of || w->next != from)
		return;
	w->turning = false;
	w->ended = rc != 0 || !dir || !names_page(dir, from, &at);
	if (!w->ended)
		go_on(v, dir, w);
}

bool names_ahead_asks(struct volume *v, uint64_t dir)
{
	const struct part *p;

	DL_FOREACH(ahead_of(v)->parts, p)
		if (p->dir == dir && (p->asking || p->tries < TRIES))
			return true;
	return false;
}

void names_ahead_reads(struct volume *v, uint64_t dir)
{
	struct listed *l = &ahead_of(v)->listed[dir % LISTED];

	if (l->dir != dir)
		*l = (struct listed){.dir = dir};
	l->until = v->now + LISTED_FOR;
}

static bool was_listed(struct volume *v, uint64_t dir)
{
	const struct listed *l = &ahead_of(v)->listed[dir % LISTED];

	return l->dir == dir && v->now < l->until;
}

/* Fetches the first page that is missing, without attributes. False: none is, or it is not the time. */
static bool list_again(struct volume *v, struct node *n, struct walk *w)
{
	struct listed *l = &ahead_of(v)->listed[n->ino % LISTED];
	const struct item *page;
	uint32_t at;

	if (!was_listed(v, n->ino))
		return false;
	for (w->next = 0; (page = names_page(n, w->next, &at)) != NULL; w->next = page->next_cookie)
		if (page->next_cookie <= w->next)
			return false;
	if (w->next == 0 && v->now < l->again_at)
		return false;
	if (w->next == 0)
		l->again_at = v->now + WALKS_ON;
	(void)add_part(v, n, w);
	w->next = UINT64_MAX; /* the walk does not go on from that page */
	w->turning = false;
	w->ended = true;
	return true;
}

void names_ahead_missed(struct volume *v, uint64_t dir, struct span name)
{
	struct node *n = node_find(v, dir);
	struct walk *w = walk_of(v, dir);
	const bool again = w->dir == dir && v->now < w->missed_at + WALKS_ON;

	if (!n || !(n->pages || was_listed(v, dir)) || !node_usable(v, n))
		return;
	if (w->dir != dir)
		*w = (struct walk){.dir = dir, .unread = UNREAD};
	w->missed_at = v->now;
	if (!again || v->now < w->rests_until || names_ahead_asks(v, dir))
		return;
	if (!find_entry(n, name, &w->next)) {
		if (!list_again(v, n, w))
			w->rests_until = v->now + WALKS_ON;
		return;
	}
	w->ended = false;
	for (struct part *p = ahead_of(v)->parts; p; p = p->next)
		p->read |= p->dir == dir;
	go_on(v, n, w);
}

void names_ahead_listed(struct volume *v, uint64_t dir, uint64_t cookie)
{
	struct node *n = node_find(v, dir);
	struct walk *w = walk_of(v, dir);

	if (!n || !node_usable(v, n) || (w->dir == dir && (w->turning || names_ahead_asks(v, dir))))
		return;
	*w = (struct walk){.dir = dir, .next = cookie, .missed_at = v->now, .unread = UNREAD};
	go_on(v, n, w);
}

void names_ahead_came(struct volume *v, uint64_t dir, uint64_t ino)
{
	struct ahead *a = names_of(v)->ahead;
	struct node *n = a && a->parts ? node_find(v, dir) : NULL;
	struct part *p, *q;
	struct walk *w;

	if (!n)
		return;
	DL_FOREACH(a->parts, p)
		if (p->mark == ino && !p->read && p->dir == dir)
			break;
	if (!p)
		return;
	names_ahead_reads(v, dir);
	for (q = a->parts; q != p->next; q = q->next)
		q->read |= q->dir == dir;
	w = walk_of(v, dir);
	if (w->dir != dir)
		return;
	w->unread = MIN(w->unread * 2, UNREAD_MAX);
	go_on(v, n, w);
}
