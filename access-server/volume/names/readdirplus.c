/* Directory listings with attributes, so that `ls -l` needs no lookup for each entry.
 *
 * The records are those of a plain listing. Attributes that are not cached are requested with one question
 * for as many entries as fit into the caller's buffer, and the answer brings leases, as a lookup's does.
 * An entry goes without attributes, and the kernel looks it up when it needs them, if the leader gave no
 * lease on it (another server writes it), or if the directory has no lease, is contended or changed
 * meanwhile. For files held elsewhere the leader asks all holders of a buffer's entries at once, so that
 * closed files have come back when they are asked for one by one. */
#include "access-server/volume/names/deleg.h"
#include "common/wire/msg_check.h"

static bool is_dots(const uint8_t *record)
{
	uint16_t len = get_u16le(record + DIRENT_HEAD_BYTES - 2);

	return len <= 2 && memcmp(record + DIRENT_HEAD_BYTES, "..", len) == 0;
}

static uint64_t last_cookie(const uint8_t *p, uint32_t len)
{
	uint64_t cookie = 0;
	uint32_t at = 0, n;

	for (; at < len && (n = dirent_bytes(p + at, len - at)) != 0; at += n)
		cookie = get_u64le(p + at + 8);
	return cookie;
}

/* How many bytes of the records the caller has room for. */
static uint32_t fitting(const struct vol_req *req, const uint8_t *p, uint32_t left, uint32_t *count)
{
	uint64_t room = req->len;
	uint32_t at = 0, n;

	*count = 0;
	while ((n = dirent_bytes(p + at, left - at)) != 0) {
		uint64_t need = DIRENT_KERNEL_BYTES(n - DIRENT_HEAD_BYTES);

		if (need > room)
			break;
		room -= need;
		at += n;
		++*count;
	}
	return at;
}

static struct file *cached_file(struct volume *v, const uint8_t *record)
{
	struct file *f = is_dots(record) ? NULL : file_find(v, get_u64le(record));

	return f && file_attr_stays(f) ? f : NULL;
}

static void give_one(struct volume *v, const struct vol_req *req, struct node *dir, const uint8_t *record,
                     uint32_t bytes, struct vol_dirent_plus *out)
{
	struct span name = {record + DIRENT_HEAD_BYTES, bytes - DIRENT_HEAD_BYTES};
	struct file *f = cached_file(v, record);
	struct item *i;

	if (!f)
		return;
	i = item_put(v, dir, ITEM_ENTRY, name, (struct span){0});
	i->ino = f->ino;
	note_known_as(f, dir->ino, name);
	front_knows(f, req);
	if (req->front)
		names_ahead_came(v, dir->ino, f->ino);
	file_fill_attr(f, &out->attr);
	out->attr_valid = file_attr_valid(f, req);
	out->entry_valid = names_note_told(v, req, i);
}

/* `dir` is NULL if the kernel must not cache the entries. */
static void give(struct volume *v, struct vol_req *req, struct node *dir, const uint8_t *p, uint32_t len,
                 uint32_t count)
{
	uint32_t n;
	uint8_t *out;

	if (count == 0)
		return;
	req->out.len = len + count * (uint32_t)sizeof(struct vol_dirent_plus);
	req->out.buf = iobuf_new_reserve(req->out.len);
	req->out.off = 0;
	out = req->out.buf->data;
	for (uint32_t at = 0; at < len; at += n) {
		struct vol_dirent_plus plus = {0};

		n = dirent_bytes(p + at, len - at);
		if (dir)
			give_one(v, req, dir, p + at, n, &plus);
		memcpy(out, p + at, n);
		memcpy(out + n, &plus, sizeof(plus));
		out += n + sizeof(plus);
	}
}

bool names_next_inode(struct cursor *c, struct msg *out)
{
	uint16_t len = c->left ? cursor_u16(c) : 0;
	const uint8_t *body = cursor_take(c, len);

	return len && !c->bad && msg_decode_body(body, len, out) == 0 && out->type == MSG_TYPE_r_inode &&
	       msg_inode_ok(&out->r_inode);
}

static void take_inodes(struct name_op *op, struct span bytes)
{
	struct cursor c = {bytes.p, bytes.len, false};
	struct msg one;

	while (names_next_inode(&c, &one))
		alone_heard(op->v, file_take_inode(op->v, &one.r_inode, op->ticket), &one.r_inode, op->ticket);
}

/* A front end gets attributes with entries that it may keep, statahead.c for the volume's own cache. */
static bool wants_attr(struct volume *v, const struct vol_req *req, const struct node *dir)
{
	return req && req->front ? names_entry_valid(v, dir) > 0 : node_usable(v, dir);
}

static void on_inodes(struct name_op *op, const struct msg *m)
{
	struct node *dir = op_fresh(op, op->dir) && wants_attr(op->v, op->req, op->dir) ? op->dir : NULL;
	uint32_t count;

	if (op->req && m->type == MSG_TYPE_r_bytes && m->r_bytes.status == STATUS_OK)
		take_inodes(op, m->r_bytes.bytes);
	if (op->req) {
		(void)fitting(op->req, op->records, op->records_bytes, &count);
		give(op->v, op->req, dir, op->records, op->records_bytes, count);
	}
	op_end(op, 0);
}

/* Asks for the attributes that are not cached. False: none are missing. */
static bool ask_missing(struct name_op *op, uint32_t count)
{
	struct volume *v = op->v;
	uint32_t missing = 0, n;

	op->inos = mem_new_array(MIN(count, (uint32_t)Q_INODES_MAX) + 1, 8);
	for (uint32_t at = 0; at < op->records_bytes && missing < Q_INODES_MAX; at += n) {
		const uint8_t *record = op->records + at;

		n = dirent_bytes(record, op->records_bytes - at);
		if (!is_dots(record) && !cached_file(v, record))
			put_u64le(op->inos + 8 * missing++, get_u64le(record));
	}
	if (missing) {
		op->ask = (struct msg){.type = MSG_TYPE_q_inodes};
		op->ask.q_inodes.inos = (struct span){op->inos, missing * 8};
		op->answer = on_inodes;
		op_send(op);
	}
	return missing != 0;
}

void names_give_plus(struct volume *v, struct vol_req *req, struct name_op *op, const uint8_t *p,
                     uint32_t left)
{
	uint32_t count, len = fitting(req, p, left, &count);

	if (!op) {
		op = op_new(v, req, on_inodes);
		op->dir = node_pin(v, req->ino);
	}
	op->records = len ? mem_dup(p, len) : NULL;
	op->records_bytes = len;
	if (count == 0 || op->records_old || !wants_attr(v, req, op->dir)) {
		give(v, req, NULL, op->records, len, count);
	} else {
		/* Later ones have been asked for already, and come when they can. */
		const bool waits = !req->front || !req->off || !names_ahead_asks(v, req->ino);
		const uint64_t cookie = last_cookie(op->records, len);

		if (waits && ask_missing(op, count)) {
			if (req->front)
				names_ahead_listed(v, req->ino, cookie);
			return;
		}
		give(v, req, op->dir, op->records, len, count);
	}
	op_end(op, count == 0 && left ? -EINVAL : 0);
}
