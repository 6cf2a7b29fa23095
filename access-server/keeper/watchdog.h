/* When the keeper takes its server for hung. Pure.
 *
 * The keeper asks once a second, and the server answers from its event loop, which never waits for the cluster.
 * Silence is counted in the keeper's own punctual ticks, and not by the clock. A tick that comes late shows
 * that the machine was stalled or suspended as a whole, so the count begins again (trap H14). */
#pragma once

#include "common/base/types.h"

#define WATCHDOG_TICK NSEC_SEC
#define WATCHDOG_SILENT_TICKS 10u /* doubles with each hang, since the machine may only be overloaded */
#define WATCHDOG_DOUBLINGS_MAX 5u

/* All zero: the server is not watched. */
struct watchdog {
	nsec_t due; /* the next tick */
	bool asked; /* a question is unanswered, */
	unsigned silent_ticks; /* ... for so long */
};

enum watchdog_action { WATCHDOG_WAIT, WATCHDOG_ASK, WATCHDOG_KILL };

static inline void watchdog_answered(struct watchdog *w, nsec_t now)
{
	*w = (struct watchdog){.due = now + WATCHDOG_TICK};
}

/* `hangs`: of this server's predecessors. After WATCHDOG_KILL it is not watched any more. */
static inline enum watchdog_action watchdog_tick(struct watchdog *w, unsigned hangs, nsec_t now)
{
	const bool is_late = now > w->due + WATCHDOG_TICK;

	if (!w->due || now < w->due)
		return WATCHDOG_WAIT;
	w->due = now + WATCHDOG_TICK;
	if (!w->asked) {
		w->asked = true;
		return WATCHDOG_ASK;
	}
	w->silent_ticks = is_late ? 0 : w->silent_ticks + 1;
	if (w->silent_ticks < WATCHDOG_SILENT_TICKS << MIN(hangs, WATCHDOG_DOUBLINGS_MAX))
		return WATCHDOG_WAIT;
	w->due = 0;
	return WATCHDOG_KILL;
}
