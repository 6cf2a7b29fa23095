/* The hint server's HTTP side: metrics, the page and its history. It is read-only.
 *
 * One thread serves HTTP, and another one keeps the history. All that they share with the event loop is the
 * newest view, which is immutable. The loop never waits for either of them. */
#pragma once

#include "common/config/config.h"
#include "hint-server/monitor/view.h"

struct web;

/* Listens at c->http. NULL, with a sentence in `why`, if that fails. `c` has to last until web_stop(). */
struct web *web_start(const struct config *c, const char *directory, char *why, size_t why_size);
void web_publish(struct web *w, struct view *v); /* takes ownership of the view */
void web_stop(struct web *w);                    /* `w` may be NULL */
