/* The files of page/, compiled in by CMakeLists.txt. */
#pragma once

#include <stddef.h>

struct asset {
	const char *name; /* NULL ends the list */
	const unsigned char *bytes;
	size_t len;
};

extern const struct asset page_assets[];
