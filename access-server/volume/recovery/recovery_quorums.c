/* Recovery, the quorums: which servers are enough (traps R1, R3, R8).
 *
 * A block is decided by slots that meet every quorum in the list of the grant, and served when it is closed on
 * a listed one. With three sites both mean any two. With fewer, the servers that are here may meet the list and
 * contain none of it. Then one is added: for flushes too if the others are away and the leader agrees, or only
 * to be met by later recoveries if the others are here with new disks.
 *
 * A restore may list one of three sites alone. Its blocks are closed on two all the same, unless a copy fails:
 * a bad page of the one could not be read, although the stale replicas have it (trap A19).
 *
 * A block that only a full disk could take is closed where it is, once those replicas are listed. That makes
 * the file depend on them, so it waits until a move can help (trap B18).
 *
 * While some blocks wait, no missing server can be resynced. So a partial recovery closes only on quorums that
 * confirm flushes: writes to its blocks could never end otherwise. */
#include "access-server/volume/recovery/recovery_run.h"

#define WIDEN_LOOK (20 * NSEC_MSEC)

bool rec_holds(const struct file *f, unsigned slots)
{
	return slots_contain(slots, f->recovery.closes);
}

bool rec_decides(const struct file *f, unsigned slots)
{
	return rec_holds(f, slots) && slots_meet(slots, f->recovery.meets);
}

static const struct rec_server *find(const void *r, server_id_t id)
{
	return rec_server((struct recovery *)(uintptr_t)r, id);
}

static bool does_not_count(const void *r, server_id_t id)
{
	return !rec_counts(find(r, id));
}

static bool is_not_closed(const void *r, server_id_t id)
{
	return find(r, id)->state != REC_CLOSED;
}

static bool is_silent(const void *r, server_id_t id)
{
	return does_not_count(r, id) && find(r, id)->state != REC_BLANK;
}

bool rec_some_wait(struct recovery *r, bool closed)
{
	bool (*missing)(const void *r, server_id_t id) = closed ? is_not_closed : does_not_count;

	FOR_EACH_SLOT_SET(slots, slots_left(file_layout(r->f), missing, r))
		if (!rec_decides(r->f, slots))
			return true;
	return false;
}

bool rec_can_do_without(struct recovery *r, struct rec_server *s)
{
	const struct file *f = r->f;
	bool waits;

	if (s->state != REC_READY || f->recovery.accept || f->recovery.attr_wait_all ||
	    (f->recovery.log && s->sites & f->recovery.log_home))
		return false;
	s->state = REC_BLANK;
	waits = rec_some_wait(r, false);
	s->state = REC_READY;
	return !waits;
}

static void on_widen(struct volume *v UNUSED, struct vol_timer *t)
{
	rec_consider(container_of(t, struct recovery, widen));
}

static bool all_silent_are_absent(struct recovery *r)
{
	for (unsigned k = 0; k < r->servers; k++)
		if (is_silent(r, r->server[k].id) && !quorums_absent(r->f->v, r->server[k].id))
			return false;
	return true;
}

void rec_copy_failed(struct recovery *r)
{
	r->copy_failed = true;
	if (r->only_usual)
		r->f->recovery.closes = file_listed(r->f);
}

/* True once the catalog lists a quorum within each of these sets. */
static bool close_on(struct recovery *r, slot_sets_t sets, server_id_t full)
{
	struct file *f = r->f;
	const slot_sets_t lacking = slot_sets_lacking(sets, 0, file_listed(f));

	if (sets & slot_set(0) || rec_partial(r) || !lag_gets_relief(f, full))
		return false;
	if (lacking)
		quorums_add(f, lacking, 0);
	else
		f->recovery.closes = file_listed(f);
	return !lacking;
}

void rec_list_winners(struct recovery *r, unsigned slots, server_id_t full)
{
	(void)close_on(r, slot_set(slots), full);
}

static bool is_not_to_close(const void *r, server_id_t id)
{
	return does_not_count(r, id) || find(r, id)->only_source;
}

void rec_list_others(struct recovery *r, struct rec_server *full)
{
	slot_sets_t left;

	if (full->state != REC_READY || full->only_source)
		return;
	full->only_source = true;
	left = slots_left(file_layout(r->f), is_not_to_close, r);
	full->only_source = close_on(r, left, full->id);
}

void rec_leave_sources(struct recovery *r)
{
	for (struct rec_server *s = r->server; s < r->server + r->servers; s++) {
		if (!s->only_source)
			continue;
		s->state = REC_BLANK;
		r->f->recovery.meets = 0; /* the decision has met them */
	}
}

bool rec_widens(struct recovery *r)
{
	struct file *f = r->f;
	slot_sets_t here, have, lacking, silent;
	bool all_meet;

	f->recovery.closes = file_listed(f) & f->blocks.usual;
	r->only_usual = sites_distinct(f->blocks.site) && !rec_some_wait(r, false);
	if (r->only_usual)
		return false;
	f->recovery.closes = file_listed(f);
	if (!file_list_varies(f) || !rec_some_wait(r, false))
		return false;
	f->recovery.closes = file_counted(f);
	here = slots_left(file_layout(f), does_not_count, r);
	all_meet = slot_sets_meet(here, f->recovery.meets);
	have = all_meet ? file_listed(f) : file_counted(f);
	lacking = slot_sets_lacking(here, f->recovery.meets, have);
	if (!lacking)
		return false;
	if (!r->widen_at)
		r->widen_at = f->v->now + QUORUMS_STALL;
	r->widen.fire = on_widen;
	timer_set_sooner(f->v, &r->widen, f->v->now + WIDEN_LOOK);
	if (f->v->now < r->widen_at && !all_silent_are_absent(r))
		return true;
	silent = slot_sets_lacking(slots_left(file_layout(f), is_silent, r), f->recovery.meets, have);
	if (silent)
		quorums_add_within(f, silent);
	else if (all_meet)
		quorums_add(f, lacking, 0);
	else
		return false;
	return !f->quorums.refused_since; /* then the blocks that can do without go on */
}
