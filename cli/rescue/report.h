/* Describes an image of the catalog, as the report of a rescue does. */
#pragma once

#include "hint-server/catalog/catalog_image.h"

const char *ctl_image_text(const struct catalog_image *im); /* "cluster 1 as of ..."; until the next call */
