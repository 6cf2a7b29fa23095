/* An inherited file: the predecessor held it, and this server goes on without letting it go.
 *
 *   inherited --op_lease above its epoch--> RECOVER --> its entries are replayed --> an ordinary held file
 *
 * Nobody else can have written in between, as long as the session is the same. The new epoch does not show
 * that: so in another session op_reclaim comes first, and a refusal drops the entries (reclaim.c). Until the
 * end nothing else uses the file, and recalls wait. A recovery that fails is followed by the next.
 *
 * Files that are wanted come at once. The others follow in the background. */
#include "access-server/volume/lease/machine.h"

#include <inttypes.h>

#include "common/ledger/entry_row.h"

#define AT_ONCE 16
#define AT_ONCE_ENDING 200 /* the server is about to end, and has to give them all back */

struct replay {
	struct vol_req req;
};

void resume_inherit(struct file *f, struct row_file *row)
{
	file_inherit(f, row);
	f->lease.epoch = row->epoch;
	(void)maps_get(f->v, row->map);
	if (!row->reclaims)
		return;
	f->lease.reclaim_session = row->reclaims;
	f->lease.given = row->releasing ? GIVEN_PERHAPS : GIVEN_NOT;
	lease_set_phase(f, PHASE_RECLAIM);
	timer_set(f->v, &f->lease.timer, f->v->now); /* when its handles and locks are here */
}

bool resume_must_keep(const struct file *f)
{
	return f->ledger.inherited && (f->ledger.entries || f->ledger.row->times_set || f->blocks.log.own);
}

/* The catalog has to know the file, and this server whether it still holds it. */
bool resume_may_ask(const struct file *f)
{
	return !f->names.inherited_new && !(f->ledger.row->releasing && f->v->inherit.releases > 0);
}

void resume_released(struct file *f, uint64_t epoch, enum status status)
{
	if (!f->ledger.inherited || epoch != f->lease.epoch || f->lease.mode != LEASE_NONE ||
	    release_is_void(status))
		return;
	if (status != STATUS_OK && status != STATUS_STALE) {
		lease_lost(f, "taken by another before it was given back", 0);
		return;
	}
	entries_drop(f, false);
	lease_none(f);
	file_wake(f);
}

/* Nobody repairs a file that is held, but its holder. Asking for any lease brings the one that this server
 * has. */
void resume_granted(struct file *f)
{
	if (!f->ledger.inherited && f->lease.phase == PHASE_IDLE && f->lease.mode != LEASE_EXCLUSIVE) {
		revoke_unknown_lease(f->v);
		lease_ask(f, LEASE_SHARED);
	}
	file_wake(f);
}

/* --- the replay --- */

static void replay_next(struct file *f)
{
	struct row_entry *e = f->ledger.unapplied->row;
	struct replay *r = mem_new(sizeof(*r));

	r->req = (struct vol_req){
		.op = VOL_FALLOCATE, .flags = VOL_F_REPLAY, .ino = f->ino, .off = e->off, .len = e->len};
	switch ((enum entry_kind)e->kind) {
	case ENTRY_WRITE:
		r->req.op = VOL_WRITE;
		r->req.data = entry_row_data(e, &r->req.sum);
		break;
	case ENTRY_RESIZE:
		r->req.op = VOL_SETATTR;
		r->req.valid = VOL_ATTR_SIZE;
		r->req.size = e->off;
		break;
	case ENTRY_ZERO:
		r->req.flags |= VOL_F_PUNCH | VOL_F_KEEP_SIZE;
		break;
	case ENTRY_ZERO_AND_GROW:
		r->req.flags |= VOL_F_ZERO_RANGE;
		break;
	case ENTRY_GROW:
		break;
	}
	f->lease.replay = r;
	file_enqueue(f, &r->req);
}

void replay_stop(struct file *f)
{
	struct replay *r = f->lease.replay;

	if (!r)
		return;
	if (!rs(&r->req)->list && !(rs(&r->req)->flags & REQ_ENDED) && !scan_op_interrupt(f, &r->req))
		(void)req_call_interrupt(f->v, &r->req);
	req_remove(&r->req);
	iobuf_put(r->req.data.buf);
	mem_free(r);
	f->lease.replay = NULL;
}

/* Asks for the versions of all blocks at once, and not for one after the other. */
void replay_prepare(struct file *f)
{
	const uint64_t bytes = file_block_bytes(f);

	for (const struct entry *e = f->ledger.unapplied; e && entry_row_intact(e->row); e = e->next) {
		const struct row_entry *w = e->row;

		for (uint64_t no = w->off / bytes; w->kind == ENTRY_WRITE && no * bytes < w->off + w->len; no++)
			if (!recovery_block_waits(f, no))
				(void)block_known(f, no);
	}
}

static void replay_ends(struct file *f)
{
	const struct row_file was = *f->ledger.row;

	/* Only the catalog has a snapshot's times. No resync or move would copy a record of them. */
	if (was.sized && !file_is_snapshot(f))
		attr_restore_times(f, &(struct sizes){0, was.atime, was.mtime, was.ctime},
		                   was.times_set & ROW_TIMES_SET);
	file_inherited_no_more(f);
	file_wake(f);
}

void resume_give_up(struct file *f, const char *why)
{
	vol_log(f->v, "volume.dropped", "file=%" PRIu64 ": its unflushed writes are dropped, open handles fail "
	        "until closed: %s", f->ino, why);
	loss_note(f, why, 0);
	if (f->lease.mode == LEASE_EXCLUSIVE)
		give_up_writing(f);
	else
		file_fail(f);
	file_wake(f);
}

/* Trap L6: the guest would go on without its last commits. */
void resume_taken_over(struct file *f)
{
	gate_drop(f);
	resume_give_up(f, "a takeover may have dropped its last commits");
}

static void replay_step(struct file *f)
{
	struct vol_req *req = f->lease.replay ? &f->lease.replay->req : NULL;

	if (req && !(rs(req)->flags & REQ_ENDED))
		return;
	if (req && req->rc < 0) {
		resume_give_up(f, "they cannot be repeated after the restart");
		return;
	}
	replay_stop(f);
	if (!f->ledger.unapplied) {
		replay_ends(f);
	} else if (entry_row_intact(f->ledger.unapplied->row)) {
		replay_next(f);
	} else {
		damage_log(f, 0, 0);
		resume_give_up(f, "they were damaged in memory");
	}
}

void resume_step(struct file *f)
{
	if (f->engine.waiting)
		file_want(f);
	if (f->lease.phase != PHASE_IDLE)
		return;
	if (f->lease.mode == LEASE_EXCLUSIVE && f->blocks.log.own)
		return; /* its intent log waits for the home */
	if (f->lease.mode == LEASE_EXCLUSIVE)
		replay_step(f);
	else if (f->ledger.wanted)
		lease_ask(f, LEASE_EXCLUSIVE);
}

void resume_tick(struct volume *v)
{
	while (v->ledger.unwanted && v->ledger.wanted_n < (v->giving_back ? AT_ONCE_ENDING : AT_ONCE))
		file_want(v->ledger.unwanted);
}
