/* Tables: a line of titles, and a line for each object of a JSON array.
 *
 * Widths are fixed, so that a table looks the same at every run. A longer cell is never cut: it shifts the rest
 * of its line. */
#pragma once

#include "cli/base/ctl.h"

/* A table is an array of these that ends with {0}. */
struct column {
	const char *title; /* NULL in the first column: the table has no titles */
	int width;         /* in characters; negative: aligned to the left; 0: as wide as the cell */
	int gap;           /* spaces behind it */
	/* ctl_text, cell_number, cell_size or a function of your own. Its result is copied at once. */
	const char *(*cell)(const json_t *row, const char *key);
	const char *key;
};

void table_print(const struct column *columns, const json_t *rows);
/* The left-aligned column of `key` grows to its longest cell: for addresses, of which all may be long. */
void table_print_widened(const struct column *columns, const json_t *rows, const char *key);
void table_print_fitted(const struct column *columns, const json_t *rows); /* the same of all such columns */
char *table_line(const struct column *columns, const json_t *row); /* row NULL: the titles; mem_free() it */

/* These live until the next call of one of them, of which they may be an argument. */
const char *cell_number(const json_t *row, const char *key);
const char *cell_size(const json_t *row, const char *key); /* "1.5 KiB" */
PRINTF(1, 2) const char *cell_printf(const char *fmt, ...);
