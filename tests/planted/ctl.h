/* Planted bugs of the command distcloud. Each breaks one rule, and the stories of tests/lab/safety_net must
 * find it. stories_planted.py lists them in this order. */
#pragma once

#include "tests/planted/planted.h"

enum ctl_bug {
	CTL_BUGS = PLANTED_CTL,
	CTL_BUG_RESTORE_UNLOCKED,  /* retention does not see a restore */
	CTL_BUG_DAMAGE_UNRECORDED, /* what verify or a restore finds reaches only the terminal */
	CTL_BUG_DISKS_BY_NAME,     /* any file that survives makes it the same guest, with the same disks */
	CTL_BUG_PILE_UNNAMED,      /* spared chains pile up without a warning */
	CTL_BUG_STRAY_UNNAMED,     /* ... or a guest leaves with the job's snapshot */
	CTL_BUG_FUTURE_IS_YOUNG,   /* a run that is dated in the future keeps all later ones */
	CTL_BUG_MISSED_UNCOUNTED,  /* a job's record has only its first failure */
	CTL_BUG_GROWTH_UNTOLD,     /* a problem that grows is not told again */
	CTL_BUG_ABSENCE_IS_END,    /* a problem has ended as soon as the status lacks it */
	CTL_BUGS_END,
};
