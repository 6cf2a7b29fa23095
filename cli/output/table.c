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

static const char *cell_of(const struct table_column *column, const void *row)
{
	return row ? column->cell((const char *)row + column->offset) : column->title;
}

const char *table_row_text(const struct table_column *columns, const void *row)
{
	const char *line = "";

	for (const struct table_column *c = columns; c->cell; c++) {
		const char *text = cell_of(c, row);

		line = arena_printf(ctl_arena(), "%s%*s%*s", line, width_in_bytes(text, c->width), text, c->gap,
		                    "");
	}
	return line;
}

void table_print_list(const struct table_column *columns, const void *list)
{
	const struct any_list *rows = list;
	struct table_column *fitted;
	size_t n = 0;

	while (columns[n].cell)
		n++;
	fitted = arena_dup(ctl_arena(), columns, (n + 1) * sizeof(*fitted));
	for (struct table_column *c = fitted; c->cell; c++)
		for (size_t i = 0; c->grows && i < rows->n; i++)
			c->width = MIN(c->width, -(int)strlen(cell_of(c, rows->at[i])));
	if (columns[0].title)
		puts(table_row_text(fitted, NULL));
	FOR_EACH_IN(row, rows) {
		CTL_ARENA_SCOPE;

		puts(table_row_text(fitted, row));
	}
}

const char *cell_text(const void *member)
{
	return *(const char *const *)member ? *(const char *const *)member : "";
}

const char *cell_u32(const void *member)
{
	return cell_printf("%" PRIu32, *(const uint32_t *)member);
}

const char *cell_u64(const void *member)
{
	return cell_printf("%" PRIu64, *(const uint64_t *)member);
}

const char *cell_byte_count(const void *member)
{
	return ctl_size_text(*(const uint64_t *)member);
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

const char *cell_server_kind(const void *server)
{
	return server_kind_text(server);
}

const char *cell_server_state(const void *server)
{
	return server_state_text(server);
}
