/* How far core servers' journals were, as their heartbeats showed, or as they acknowledged to a holder
 * that gave a lease back or lost its connection to them (trap A8). A disk that shows less when it registers is
 * refused; one that serves already loses its session and counts as replaced.
 *
 * What a server acknowledged to a holder that died with it is not known here. A disk that forgets only that
 * goes unnoticed. Nothing is lost then unless another site is away as well: what a flush promised is on a
 * second disk there, and a recovery takes the highest rank. */
#include "common/wire/receipt.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

/* No disk writes so much in between: a peer that claims it is wrong. */
#define JOURNAL_AHEAD_MAX ((uint64_t)1 << 44)

/* An earlier process knew more than the disk had when the present one started: the disk forgot. It counts as
 * replaced, and gets no session until it is formatted. */
static void condemn(struct catalog *c, struct server_record *s)
{
	struct session_record session;

	if (s->disk == 0 && catalog_level(c) >= LEVEL_TIMELINES)
		return; /* it is condemned already, and must stay among the past disks */
	s->flags |= CATALOG_SERVER_REFUSED;
	memmove(s->past_disk + 1, s->past_disk, sizeof(s->past_disk) - sizeof(s->past_disk[0]));
	s->past_disk[0] = s->disk;
	s->disk = s->boot = 0;
	server_store(c, s);
	if (session_load(c, s->session, &session))
		session_end(c, &session);
}

struct receipt_keys {
	uint64_t now, before; /* of a core server's last two processes; 0: none */
};

static struct receipt_keys receipt_keys(struct catalog *c, server_id_t id)
{
	const struct key k = key1('K', id);
	struct kv_span v;

	if (!db_get(c, &k, &v) || v.len != 16)
		return (struct receipt_keys){0};
	return (struct receipt_keys){get_u64le(v.p), get_u64le((const uint8_t *)v.p + 8)};
}

void receipt_key_store(struct catalog *c, server_id_t id, uint64_t key)
{
	const uint64_t before = receipt_keys(c, id).now;
	const struct key k = key1('K', id);
	uint8_t bytes[16];

	if (key == 0 || key == before)
		return;
	put_u64le(bytes, key);
	put_u64le(bytes + 8, before);
	db_put(c, &k, bytes, sizeof(bytes));
}

static bool is_receipt(struct catalog *c, server_id_t id, uint64_t boot, uint64_t journal, uint64_t receipt)
{
	const struct receipt_keys keys = receipt_keys(c, id);

	return (keys.now && receipt == receipt_make(keys.now, boot, journal)) ||
	       (keys.before && receipt == receipt_make(keys.before, boot, journal));
}

static void note_refused(struct refused_disks *refused, const struct server_record *s)
{
	if (!(s->flags & CATALOG_SERVER_REFUSED) || refused->n == ARRAY_LEN(refused->id))
		return;
	for (unsigned k = 0; k < refused->n; k++)
		if (refused->id[k] == s->id)
			return;
	refused->id[refused->n++] = s->id;
}

/* True if an earlier process had got further on the present disk than where its successor began. */
static bool has_forgotten(const struct server_record *s, uint64_t boot, uint64_t journal)
{
	unsigned i = 0;

	while (i < SERVER_PAST_BOOTS && s->past[i] != boot) /* the newest entry, if it has registered again */
		i++;
	if (boot == 0 || i == SERVER_PAST_BOOTS)
		return false;
	return i == 0 ? journal > s->began : s->past_lacked[i] != 0 && journal >= s->past_lacked[i];
}

/* A member has its receipt in the place of the start counter. */
static bool take(struct catalog *c, struct cursor *cur, bool member, struct refused_disks *refused)
{
	server_id_t id = cursor_u32(cur);
	uint64_t boot = cursor_u64(cur), start = cursor_u64(cur), journal = cursor_u64(cur);
	struct server_record s;

	if (cur->bad)
		return false;
	if (!server_load(c, id, &s) || s.kind != SERVER_CORE || journal > s.journal + JOURNAL_AHEAD_MAX)
		return true;
	if (member && !is_receipt(c, id, boot, journal, start))
		return true;
	start = member ? 0 : start;
	if (s.boot != boot) {
		if (has_forgotten(&s, boot, journal))
			condemn(c, &s);
		note_refused(refused, &s);
		return true;
	}
	if (start > s.start || journal > s.journal) {
		s.start = MAX(s.start, start);
		s.journal = MAX(s.journal, journal);
		server_store(c, &s);
	}
	return true;
}

enum status op_shown(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	struct refused_disks refused = {0};

	(void)reply;
	return shown_take(c, m->op_shown.shown, false, &refused);
}

enum status shown_take(struct catalog *c, struct span shown, bool member, struct refused_disks *refused)
{
	struct cursor cur = {shown.p, shown.len, false};

	if (shown.len % CATALOG_SHOWN_BYTES != 0)
		return STATUS_INVALID;
	while (cur.left > 0)
		if (!take(c, &cur, member, refused))
			return STATUS_INVALID;
	return STATUS_OK;
}
