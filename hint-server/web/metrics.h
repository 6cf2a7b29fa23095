/* A view in the text format of Prometheus. Pure.
 *
 * A figure appears only while this hint server hears its source. So the maximum over several hint servers is
 * never an old value. */
#pragma once

#include "hint-server/monitor/view.h"

char *metrics_text(const struct view *v); /* mem_free() it */
