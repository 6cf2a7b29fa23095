/* Images of the catalog, for the administrator. */
#pragma once

#include "hint-server/catalog/catalog_image.h"
#include "cli/commands/commands.h"

void ctl_print_backup(const struct cluster_status *status);

const char *ctl_image_text(const struct catalog_image *im); /* "cluster 1 as of ..." */
