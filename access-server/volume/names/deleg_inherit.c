/* Changes of names that a predecessor has answered and not entered: this server enters them in their order, and
 * then gives the directories back. The name cache does not know them, so requests about names wait until then,
 * and so do those about the files that they concern (inherit.c).
 *
 * - A rename waits for its file's data, and the replay of that needs the file in the catalog. So a file is
 *   resumed as soon as its creation is entered, and the two take turns.
 * - Blocks may lie under an inode number that only the predecessor knew to be used. All its numbers are given
 *   up, but not before the last file is entered: the catalog would refuse it. */
#include "access-server/volume/names/deleg.h"

#include <inttypes.h>

#define BATCH_FILES 256u
#define LOOK_AGAIN (4 * NSEC_MSEC)
#define RETRY (50 * NSEC_MSEC)
#define DATA_WAITS (4 * NSEC_SEC) /* as in deleg_move.c, and the time for a recovery */

struct inherited_names {
	struct volume *v;
	struct ledger_rows names, dirs;
	size_t entered;
	unsigned sent;    /* in the message under way, which may be the predecessor's */
	nsec_t waits_since; /* the next change does, for its data; 0: it does not */
	struct session_call call;
	struct vol_timer timer;
};

static struct span bytes_of(const struct row_name *row)
{
	return (struct span){row->change, (uint32_t)(ledger_row_bytes(row) - sizeof(*row))};
}

static struct new_file change_of(const struct row_name *row)
{
	struct cursor c = {row->change, bytes_of(row).len, false};
	struct new_file f;

	CHECK(new_file_take(&c, &f));
	return f;
}

static void count(struct volume *v, const struct row_name *row, int by, bool lost)
{
	const struct new_file c = change_of(row);
	const uint64_t concerned[] = {c.ino, c.dir, c.to_dir, row->over};

	if (lost)
		undone_note(v, &c);
	for (unsigned i = 0; i < ARRAY_LEN(concerned); i++) {
		struct file *f = concerned[i] ? file_get(v, concerned[i]) : NULL;

		if (!f)
			continue;
		f->names.inherited += (unsigned)by;
		if (i == 0 && new_file_made(&c)) {
			f->names.inherited_new = by > 0;
			f->names.inherited_lost |= lost;
		} else if (lost && c.what != FILE_HOMED) {
			flush_change_lost(f);
		}
		file_wake(f);
	}
}

static void take_next(struct inherited_names *in, bool lost)
{
	struct row_name *row = in->names.row[in->entered++];

	count(in->v, row, -1, lost);
	ledger_drop(in->v->config.ledger, row);
}

void inherited_names_free(struct volume *v)
{
	struct inherited_names *in = v->names.inherited;

	if (!in)
		return;
	session_cancel(v->session, &in->call);
	timer_stop(v, &in->timer);
	mem_free(in);
	v->names.inherited = NULL;
}

static void finish(struct inherited_names *in, bool lost)
{
	struct volume *v = in->v;

	for (size_t i = 0; i < in->dirs.n; i++) {
		const uint64_t ino = ((struct row_directory *)in->dirs.row[i])->ino;

		ledger_drop(v->config.ledger, in->dirs.row[i]);
		if (!lost && !held_find(v, ino))
			held_new(v, ino, DIR_BACK)->recalled = true;
	}
	if (in->dirs.n > 0 && !lost)
		deleg_hurry(v);
	inherited_names_free(v);
	deleg_ids_unusable(v, v->ledger.row->ids_end);
}

void inherited_names_lost(struct volume *v)
{
	struct inherited_names *in = v->names.inherited;

	if (!in)
		return;
	if (in->entered < in->names.n)
		vol_log(v, "volume.unentered",
		        "files=%zu: made or removed in a session that ended, the newest may be missing or back",
		        in->names.n - in->entered);
	while (in->entered < in->names.n)
		take_next(in, true);
	finish(in, true);
}

/* --- entering --- */

static bool data_safe(struct inherited_names *in, const struct row_name *row)
{
	const struct file *f = row->after_data ? file_find(in->v, change_of(row).ino) : NULL;

	return !f || !f->ledger.entries ||
	       (in->waits_since && in->v->now > in->waits_since + DATA_WAITS &&
	        row == in->names.row[in->entered]);
}

static void on_entered(struct session_call *call, const struct msg *m)
{
	deleg_inherited_answer(container_of(call, struct inherited_names, call)->v, m);
}

static void send_batch(struct inherited_names *in, size_t len)
{
	struct msg m = {.type = MSG_TYPE_op_creates};
	uint8_t *bytes = mem_new(len), *p = bytes;

	for (unsigned i = 0; i < in->sent; i++) {
		const struct span one = bytes_of(in->names.row[in->entered + i]);

		memcpy(p, one.p, one.len);
		p += one.len;
	}
	m.op_creates.home = in->v->config.site;
	m.op_creates.files = (struct span){bytes, (uint32_t)len};
	in->waits_since = 0;
	in->call.done = on_entered;
	session_call(in->v->session, &in->call, &m);
	mem_free(bytes);
}

static void go_on(struct inherited_names *in)
{
	struct file *f;
	size_t len = 0;

	if (in->entered == in->names.n) {
		finish(in, false);
		return;
	}
	for (in->sent = 0; in->entered + in->sent < in->names.n && in->sent < BATCH_FILES; in->sent++) {
		if (!data_safe(in, in->names.row[in->entered + in->sent]))
			break;
		len += bytes_of(in->names.row[in->entered + in->sent]).len;
	}
	if (in->sent > 0) {
		send_batch(in, len);
		return;
	}
	f = file_find(in->v, change_of(in->names.row[in->entered]).ino);
	if (!f->ledger.inherited && f->lease.phase == PHASE_IDLE && f->inode.size_dirty)
		(void)attr_write(f);
	file_hurry(f);
	if (!in->waits_since)
		in->waits_since = in->v->now;
	timer_set(in->v, &in->timer, in->v->now + LOOK_AGAIN);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	go_on(container_of(t, struct inherited_names, timer));
}

static void refused(struct volume *v, uint64_t ino, unsigned status)
{
	struct file *f = file_find(v, ino);

	vol_log(v, "volume.refused", "file=%" PRIu64 ": changed here, refused by the catalog (%s)", ino,
	        status_text((enum status)status));
	if (f && f->names.inherited_new)
		f->names.inherited_lost = true;
}

void deleg_inherited_answer(struct volume *v, const struct msg *m)
{
	struct inherited_names *in = v->names.inherited;

	if (!in)
		return;
	if (!m) {
		inherited_names_lost(v);
		return;
	}
	if (m->type != MSG_TYPE_r_hold || m->r_hold.status != STATUS_OK) {
		timer_set(v, &in->timer, v->now + RETRY);
		return;
	}
	for (uint32_t at = 0; at + REFUSED_FILE_BYTES <= m->r_hold.refused.len; at += REFUSED_FILE_BYTES)
		refused(v, get_u64le(m->r_hold.refused.p + at), get_u16le(m->r_hold.refused.p + at + 8));
	for (; in->sent > 0 && in->entered < in->names.n; in->sent--)
		take_next(in, false);
	go_on(in);
}

void deleg_inherit(struct volume *v, const struct msg_op_creates *sent)
{
	struct inherited_names *in = v->names.inherited = mem_new(sizeof(*in));
	struct cursor c = {sent ? sent->files.p : NULL, sent ? sent->files.len : 0, false};
	struct new_file one;

	in->v = v;
	in->names = ledger_inherited(v->config.ledger, ROW_NAME);
	in->dirs = ledger_inherited(v->config.ledger, ROW_DIRECTORY);
	in->timer.fire = on_timer;
	for (size_t i = 0; i < in->names.n; i++)
		count(v, in->names.row[i], 1, false);
	while (new_file_take(&c, &one))
		in->sent++;
	if (!sent)
		go_on(in);
}
