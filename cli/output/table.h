/* Tables: a line of titles, and a line for each item of a list.
 *
 * Widths are fixed, so that a table looks the same at every run. A longer cell is never cut: it shifts the rest
 * of its line. */
#pragma once

#include "cli/base/ctl.h"

/* A table is an array of these that ends with {0}. */
struct table_column {
	const char *title; /* NULL in the first column: the table has no titles */
	int width;         /* in characters; negative: aligned to the left; 0: as wide as the cell */
	int gap;           /* spaces behind it */
	/* Gets the row, or with CELL() one of its members. Its result is copied at once. */
	const char *(*cell)(const void *row);
	size_t offset;
	bool grows; /* a left-aligned one, to its longest cell */
};

#define CELL_BY(function, type, member) .cell = (function), .offset = offsetof(struct type, member)
/* A text or a number as it is; and bytes, such as "1.5 KiB". */
#define CELL(type, member) \
	CELL_BY(_Generic(((struct type *)0)->member, const char *: cell_text, uint32_t: cell_u32, \
	                 uint64_t: cell_u64), type, member)
#define CELL_SIZE(type, member) \
	CELL_BY(_Generic(((struct type *)0)->member, uint64_t: cell_byte_count), type, member)
const char *cell_text(const void *member), *cell_u32(const void *member), *cell_u64(const void *member);
const char *cell_byte_count(const void *member);
const char *cell_server_kind(const void *server), *cell_server_state(const void *server); /* of the status */

void table_print_list(const struct table_column *columns, const void *list); /* one of DEFINE_LIST() */
const char *table_row_text(const struct table_column *columns, const void *row); /* NULL: the titles */

/* It lives until the next call, of which it may be an argument. */
PRINTF(1, 2) const char *cell_printf(const char *fmt, ...);
