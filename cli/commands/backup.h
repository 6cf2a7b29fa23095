/* Images of the catalog, for the administrator. */
#pragma once

#include "hint-server/catalog/catalog_image.h"
#include "cli/commands/commands.h"

void ctl_print_backup(const struct cluster_status *status);

/* Both live until the next call. */
const char *ctl_age_text(uint64_t seconds);                 /* "5 min" */
const char *ctl_image_text(const struct catalog_image *im); /* "cluster 1 as of ..." */
