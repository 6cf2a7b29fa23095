/* Removes quorums from the list: the extra ones when the replicas are back (trap R4), and those with dead slots
 * while they are away (trap R6), so that a recovery needs as few servers as possible.
 *
 *   a target      the replicas in sync contain one of its quorums in every block
 *   settled       what was written until then: so they do answer
 *   listed        the target's quorums, if some had been removed
 *   retired       all others: they confirm nothing more
 *   settled       what they have confirmed
 *   removed
 *
 * Whenever the first condition does not hold any more, it begins anew.
 *
 * A file with four copies does that with its usual list too. Any replica that is still there then meets all
 * quorums by itself, so a second failure blocks no recovery. */
#include "access-server/volume/state.h"

static bool suffices(const struct file *f, slot_sets_t list)
{
	return list && lag_leaves(f, list);
}

static bool is_down(const void *file, server_id_t id)
{
	const struct file *f = file;

	return peer_get(f->v, id)->down;
}

/* The slots that are on a connected server in at least some blocks. */
static unsigned slots_present(const struct file *f)
{
	unsigned present = 0;

	FOR_EACH_SLOT_SET(slots, slots_left(file_layout(f), is_down, f))
		present |= slots;
	return present;
}

/* The usual quorums with the fewest slots that are away. For one slot, as in a reboot, closed files are
 * not worth the log entries. */
static slot_sets_t usual_narrowed(const struct file *f)
{
	slot_sets_t list = 0;
	unsigned present;

	if (!slots_are_four(f->blocks.site))
		return f->blocks.usual;
	present = slots_present(f);
	if (slots_count(present) > 2 && !f->engine.handles && !f->quorums.list)
		return f->blocks.usual;
	FOR_EACH_SLOT_SET(slots, f->blocks.usual)
		if (!(present & ~slots))
			list |= slot_set(slots);
	return suffices(f, list) ? list : f->blocks.usual;
}

/* One of four replicas has been a quorum alone, and a second one has caught up. Flushes are to wait for both
 * again, although no usual quorum is back. True: that is being asked for. */
static bool regain_pair(struct file *f)
{
	const unsigned pair = slots_are_four(f->blocks.site) && f->quorums.list ? slots_present(f) : 0;

	if (slots_count(pair) != 2 || !(f->quorums.list & slot_subsets(pair) & ~slot_set(pair)) ||
	    (f->quorums.newest == pair && f->quorums.granted & slot_set(pair)) || f->blocks.unclean ||
	    !suffices(f, slot_set(pair)))
		return false;
	quorums_add(f, 0, pair);
	return true;
}

static slot_sets_t find_target(const struct file *f)
{
	const slot_sets_t granted = f->quorums.granted & file_list(f);
	const slot_sets_t newest = granted & slot_set(f->quorums.newest);

	if (f->blocks.unclean || f->recovery.partial)
		return 0;
	if (suffices(f, f->blocks.usual))
		return usual_narrowed(f);
	return suffices(f, newest) ? newest : suffices(f, granted) ? granted : 0;
}

void quorums_keep_all(struct file *f)
{
	if (f->quorums.change == CHANGE_NONE)
		f->quorums.target = f->quorums.retired = 0;
}

bool quorums_narrow(struct file *f)
{
	struct file_quorums *q = &f->quorums;
	const slot_sets_t list = file_list(f);
	slot_sets_t target;

	if ((!q->list && !slots_are_four(f->blocks.site)) || q->change != CHANGE_NONE)
		return false;
	target = find_target(f);
	if (target != q->target) {
		quorums_keep_all(f);
		q->target = target;
		q->target_n = f->blocks.n;
	}
	if (!target || target == list)
		return regain_pair(f);
	if (f->blocks.kept && f->blocks.kept->n <= q->target_n)
		return true;
	if (target & ~list) {
		quorums_ask(f, list | target, 0, NULL);
	} else if (!q->retired) {
		q->retired = list & (slot_sets_t)~target;
		q->target_n = f->blocks.n;
	} else {
		quorums_ask(f, target, 0, NULL);
	}
	return true;
}
