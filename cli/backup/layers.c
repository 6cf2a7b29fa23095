/* Reads the exports of snapshots/qcow2.c as QEMU does, but finds each parent by the manifests. So no name in a
 * header is ever opened. */
#include "cli/backup/private.h"
#include "cli/snapshots/header.h"

#include <pthread.h>

#define PIECE_BYTES ((uint64_t)1 << 20)
#define THREADS 8u
#define L1_OFFSET_AT 40
#define ENTRY_ZERO 1u

struct export_file {
	const struct run *run;
	int fd;
	unsigned bits;
	uint64_t end;        /* of the disk, in whole sectors */
	uint64_t file_bytes;
	uint8_t *l1, *l2;    /* read when they are needed */
	uint64_t l2_at;
	int read_error;
};

struct layers {
	uint64_t size;
	struct export_file *at; /* the newest first */
	unsigned n;
	const struct run *culprit;
};

/* --- opening --- */

static bool is_label_of(const struct qcow2_label *label, const struct saved *s)
{
	return s ? label->ino == s->ino && label->taken_ms == s->taken_ms && label->size == s->size
	         : label->ino == 0;
}

/* Completes "it ". `before`: in the parent's manifest, if that is known. */
static const char *header_fault(const struct header *h, const struct saved *s, const char *backing,
                                const struct saved *before)
{
	if (h->format != FORMAT_QCOW2 || h->damaged || h->corrupt || !h->labelled || !h->knows_parent ||
	    !is_label_of(&h->label, s) || h->size != ALIGN_UP(s->size, QCOW2_SECTOR_BYTES) ||
	    (uint64_t)1 << h->bits != qcow2_cluster_bytes(s->size))
		return "has a damaged header, or is not the export that the manifest names";
	if (h->data_file.is_there || strcmp(h->backing.text, backing ? backing : "") != 0 ||
	    (backing && !h->backing_is_qcow2))
		return "names another file in its header than its parent in the manifest";
	if ((before || !backing) && !is_label_of(&h->parent.label, before))
		return "does not build on the export that its parent run has";
	return NULL;
}

static const struct saved *saved_before(const struct run *r, const struct saved *s)
{
	return s->changes && r->parent && r->parent->is_known ? manifest_file(&r->parent->m, s->name) : NULL;
}

static char *layer_open(const struct history *h, const struct run *r, const struct saved *s, bool thorough,
                        struct export_file *out)
{
	char *name = export_name(s), *backing = backing_name(r, s);
	int read_error = 0;
	char *fault = thorough ? run_check(h, r, name, &s->export, &read_error) : NULL;
	const int dir = dir_open(h->fd, r->dir), fd = dir < 0 ? dir : plain_open(dir, name);
	struct header header = {0};
	const int rc = fd < 0 ? fd : header_read(fd, &header);
	const char *why = header_fault(&header, s, backing, saved_before(r, s));

	if (!why && s->changes && r->parent && r->parent->is_known && !saved_before(r, s))
		why = "builds on a file that its parent run lacks";
	*out = (struct export_file){
		.run = r, .fd = fd, .bits = header.bits, .end = header.size, .file_bytes = s->export.bytes};
	out->read_error = fault ? read_error : rc;
	if (!fault && rc < 0)
		fault = run_unread(h, r, name, rc);
	if (!fault && why)
		fault = run_fault(h, r, name, why);
	shut(dir);
	mem_free(backing);
	mem_free(name);
	return fault;
}

char *layers_open(const struct history *h, const struct run *r, const struct saved *s, bool thorough,
                  struct layers **out)
{
	struct layers *l = *out = mem_new(sizeof(*l));

	l->size = s->size;
	for (;; s = saved_before(r, s), r = r->parent) {
		char *fault;

		l->at = mem_resize(l->at, l->n + 1, sizeof(*l->at));
		fault = layer_open(h, r, s, thorough, &l->at[l->n++]);
		l->culprit = fault && !is_readers_error(l->at[l->n - 1].read_error) ? r : NULL;
		if (fault || !s->changes)
			return fault;
		if (r->parent && !r->parent->is_known)
			return mem_printf("%s", r->parent->fault);
		if (!r->parent)
			return run_fault(h, r, NULL, "builds on a run that is missing");
	}
}

bool layers_are_unread(const struct layers *l)
{
	return l->at[l->n - 1].read_error < 0;
}

const struct run *layers_culprit(const struct layers *l)
{
	return l->culprit;
}

void layers_close(struct layers *l)
{
	for (unsigned i = 0; i < l->n; i++) {
		shut(l->at[i].fd);
		mem_free(l->at[i].l1);
		mem_free(l->at[i].l2);
	}
	mem_free(l->at);
	mem_free(l);
}

/* --- where the bytes are --- */

static bool is_cluster(const struct export_file *y, uint64_t at, uint64_t bytes)
{
	return at > 0 && at % ((uint64_t)1 << y->bits) == 0 && at <= y->file_bytes &&
	       bytes <= y->file_bytes - at;
}

static int load_l1(struct export_file *y)
{
	const uint64_t bytes = 8 * DIV_UP(y->end, (uint64_t)1 << (2 * y->bits - 3));
	uint8_t at[8];
	const int rc = read_all(y->fd, at, sizeof(at), L1_OFFSET_AT);

	if (rc < 0 || !is_cluster(y, get_u64be(at), bytes))
		return rc < 0 ? rc : -EBADMSG;
	y->l1 = mem_new(bytes);
	y->l2 = mem_new((size_t)1 << y->bits);
	return read_all(y->fd, y->l1, bytes, get_u64be(at));
}

/* The entry for `off`, which holds up to *end; 0: the parent has it. */
static int entry_at(struct export_file *y, uint64_t off, uint64_t *entry, uint64_t *end)
{
	const uint64_t cluster = (uint64_t)1 << y->bits, span = (uint64_t)1 << (2 * y->bits - 3);
	uint64_t table;
	int rc;

	*entry = ENTRY_ZERO;
	if (off >= y->end)
		return 0;
	if (!y->l1 && (rc = load_l1(y)) < 0)
		return rc;
	table = get_u64be(y->l1 + 8 * (off / span));
	*end = MIN(MIN(*end, y->end), ALIGN_UP(off + 1, table ? cluster : span));
	*entry = 0;
	if (!table)
		return 0;
	if (table != y->l2_at) {
		rc = is_cluster(y, table, cluster) ? read_all(y->fd, y->l2, cluster, table) : -EBADMSG;
		if (rc < 0)
			return rc;
		y->l2_at = table;
	}
	*entry = get_u64be(y->l2 + 8 * (off % span >> y->bits));
	return *entry <= ENTRY_ZERO || is_cluster(y, *entry, cluster) ? 0 : -EBADMSG;
}

/* A restore follows the tables, so they are checked too, although the checksum covers them. */
char *layer_check(const struct history *h, const struct run *r, const struct saved *s, int *read_error)
{
	struct export_file one;
	char *fault = layer_open(h, r, s, true, &one), *name = export_name(s);
	uint64_t entry;
	int rc = 0;

	for (uint64_t off = 0, end; !fault && rc == 0 && off < s->size; off = end) {
		end = s->size;
		rc = entry_at(&one, off, &entry, &end);
	}
	if (rc < 0)
		fault = rc == -EBADMSG ? run_fault(h, r, name, "has damaged tables")
		                       : run_unread(h, r, name, rc);
	*read_error = rc < 0 ? rc : one.read_error;
	shut(one.fd);
	mem_free(one.l1);
	mem_free(one.l2);
	mem_free(name);
	return fault;
}

struct extent {
	int fd; /* -1: zeros */
	uint64_t at, len;
};

static int extent_at(struct layers *l, uint64_t off, uint64_t end, struct extent *out)
{
	uint64_t entry = 0;

	*out = (struct extent){.fd = -1};
	for (struct export_file *y = l->at; y < l->at + l->n && entry == 0; y++) {
		const int rc = entry_at(y, off, &entry, &end);

		if (rc < 0) {
			l->culprit = y->run;
			return rc;
		}
		if (entry > ENTRY_ZERO)
			*out = (struct extent){y->fd, entry + off % ((uint64_t)1 << y->bits), 0};
	}
	out->len = end - off;
	return 0;
}

/* Clusters that follow each other in one export are read at once. */
int layers_read(struct layers *l, uint64_t off, uint64_t end, uint8_t *to)
{
	struct extent due = {.fd = -1}, e;
	int rc = 0;

	for (; rc == 0; off += e.len) {
		e = (struct extent){.fd = -1};
		rc = off < end ? extent_at(l, off, end, &e) : 0;
		if (e.fd >= 0 && e.fd == due.fd && e.at == due.at + due.len) {
			due.len += e.len;
			continue;
		}
		if (due.fd < 0)
			memset(to, 0, due.len);
		else if (rc == 0)
			rc = read_all(due.fd, to, due.len, due.at);
		to += due.len;
		due = e;
		if (off == end)
			break;
	}
	return rc;
}

/* --- a walk --- */

struct walk {
	struct layers *layers;
	struct content *also;
	int (*each)(void *ctx, uint64_t off, struct span bytes, uint8_t *spare);
	void *ctx;
	pthread_mutex_t lock; /* of the two above, and all below */
	uint64_t off;
	int rc;
};

static int skip_holes(struct walk *w)
{
	const uint64_t size = w->layers->size;

	while (w->off < size) {
		struct extent e;
		struct range r = {.len = UINT64_MAX};
		int rc = extent_at(w->layers, w->off, size, &e);

		if (rc == 0 && e.fd < 0 && w->also)
			rc = content_at(w->also, w->off, size, &r);
		if (rc < 0 || e.fd >= 0 || r.data)
			return rc;
		w->off += MIN(e.len, r.len);
	}
	return 0;
}

static void walk_pieces(void *ctx, unsigned thread UNUSED)
{
	struct walk *w = ctx;
	uint8_t *memory = mem_new(2 * PIECE_BYTES + PAGE_BYTES);
	uint8_t *bytes = memory + (PAGE_BYTES - (uintptr_t)memory % PAGE_BYTES); /* for O_DIRECT */

	pthread_mutex_lock(&w->lock);
	while (w->rc == 0 && (w->rc = skip_holes(w)) == 0 && w->off < w->layers->size) {
		const uint64_t off = ALIGN_DOWN(w->off, PAGE_BYTES);
		const uint64_t end = w->off = MIN(ALIGN_UP(off + 1, PIECE_BYTES), w->layers->size);
		int rc = layers_read(w->layers, off, end, bytes);

		if (rc == 0) {
			pthread_mutex_unlock(&w->lock);
			rc = w->each(w->ctx, off, (struct span){bytes, (uint32_t)(end - off)},
			             bytes + PIECE_BYTES);
			pthread_mutex_lock(&w->lock);
		}
		w->rc = w->rc ? w->rc : rc;
	}
	pthread_mutex_unlock(&w->lock);
	mem_free(memory);
}

int layers_walk(struct layers *l, struct content *also,
                int (*each)(void *ctx, uint64_t off, struct span bytes, uint8_t *spare), void *ctx)
{
	struct walk w = {l, also, each, ctx, PTHREAD_MUTEX_INITIALIZER, 0, 0};

	work_on_each((unsigned)MIN(DIV_UP(l->size, PIECE_BYTES), (uint64_t)THREADS), walk_pieces, &w);
	return w.rc;
}
