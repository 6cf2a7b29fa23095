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
 * Whenever the first condition does not hold any more, it begins anew. */
#include "access-server/volume/state.h"

static bool suffices(const struct file *f, slot_sets_t list)
{
	return list && lag_leaves(f, list);
}

static slot_sets_t find_target(const struct file *f)
{
	const slot_sets_t granted = f->quorums.granted & file_list(f);
	const slot_sets_t newest = granted & slot_set(f->quorums.newest);

	if (f->blocks.unclean || f->recovery.partial)
		return 0;
	if (suffices(f, f->blocks.usual))
		return f->blocks.usual;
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
	slot_sets_t target;

	if (!q->list || q->change != CHANGE_NONE)
		return false;
	target = find_target(f);
	if (target != q->target) {
		quorums_keep_all(f);
		q->target = target;
		q->target_n = f->blocks.n;
	}
	if (!target || target == q->list)
		return false;
	if (f->blocks.kept && f->blocks.kept->n <= q->target_n)
		return true;
	if (target & ~q->list) {
		quorums_ask(f, q->list | target, 0, NULL);
	} else if (!q->retired) {
		q->retired = q->list & (slot_sets_t)~target;
		q->target_n = f->blocks.n;
	} else {
		quorums_ask(f, target, 0, NULL);
	}
	return true;
}
