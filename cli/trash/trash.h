/* What other commands need of the trash. */
#pragma once

#include "cli/base/ctl.h"
#include "common/admin/status/status.h"

/* Before the trash's time is set: asks if entries would go by that. CTL_OK: go on. */
enum ctl_exit trash_confirm_time(struct ctl *c, uint64_t keep_s);
void trash_print_status(const struct cluster_status *status); /* its line, if it is on or has entries */
