/* Images of the catalog in memory. */
#pragma once

#include "hint-server/catalog/catalog_image.h"

/* The caller frees *bytes, which has im->bytes of them. */
MUST_CHECK int catalog_image_encode(struct kv *kv, struct catalog_image *im, uint8_t **bytes);
MUST_CHECK int catalog_image_decode(struct catalog_image_reading *r, const uint8_t *bytes, size_t len);
