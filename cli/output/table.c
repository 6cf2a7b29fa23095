#include "cli/output/table.h"

#include "cli/output/output.h"
#include "common/base/mem.h"

#include <stdarg.h>
#include <stdio.h>

/* For printf's %*s, which counts bytes: as wide as `width` characters of this text in UTF-8. */
static int width_in_bytes(const char *text, int width)
{
	int more = 0;

	for (; *text; text++)
		more += ((uint8_t)*text & 0xc0) == 0x80;
	return width < 0 ? width - more : width + more;
}

char *table_line(const struct column *columns, const json_t *row)
{
	char *line = mem_printf("%s", "");

	for (const struct column *column = columns; column->cell; column++) {
		const char *text = row ? column->cell(row, column->key) : column->title;
		char *longer = mem_printf("%s%*s%*s", line, width_in_bytes(text, column->width), text,
		                          column->gap, "");

		mem_free(line);
		line = longer;
	}
	return line;
}

static void print_line(const struct column *columns, const json_t *row)
{
	char *line = table_line(columns, row);

	puts(line);
	mem_free(line);
}

void table_print(const struct column *columns, const json_t *rows)
{
	if (columns[0].title)
		print_line(columns, NULL);
	for (size_t i = 0; i < json_array_size(rows); i++)
		print_line(columns, json_array_get(rows, i));
}

static bool is_widened(const struct column *c, const char *key)
{
	return key ? c->key && strcmp(c->key, key) == 0 : c->width < 0;
}

void table_print_widened(const struct column *columns, const json_t *rows, const char *key)
{
	struct column *widened;
	size_t n = 0;

	while (columns[n].cell)
		n++;
	widened = memcpy(mem_new_array(n + 1, sizeof(*widened)), columns, n * sizeof(*widened));
	for (struct column *c = widened; c->cell; c++)
		for (size_t i = 0; is_widened(c, key) && i < json_array_size(rows); i++)
			c->width = MIN(c->width, -(int)strlen(c->cell(json_array_get(rows, i), c->key)));
	table_print(widened, rows);
	mem_free(widened);
}

void table_print_fitted(const struct column *columns, const json_t *rows)
{
	table_print_widened(columns, rows, NULL);
}

const char *cell_printf(const char *fmt, ...)
{
	static char *cell;
	va_list ap;
	size_t size;
	char *text;

	va_start(ap, fmt);
	size = (size_t)vsnprintf(NULL, 0, fmt, ap) + 1;
	va_end(ap);
	text = mem_new(size);
	va_start(ap, fmt);
	vsnprintf(text, size, fmt, ap);
	va_end(ap);
	mem_free(cell);
	cell = text;
	return cell;
}

const char *cell_number(const json_t *row, const char *key)
{
	return cell_printf("%" PRIu64, ctl_number(row, key));
}

const char *cell_size(const json_t *row, const char *key)
{
	return ctl_size_text(ctl_number(row, key));
}
