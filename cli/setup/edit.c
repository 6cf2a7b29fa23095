#include "cli/setup/edit.h"

#include "common/base/mem.h"

/* Lines end as in the parser: with \n, \r\n, or \r alone. */
static const char *next_line(const char *at)
{
	at += strcspn(at, "\r\n");
	at += *at == '\r';
	return at + (*at == '\n');
}

char *edit_add_core(const char *text, const struct config *c, const char *name, server_id_t id, const char *dir)
{
	const struct config_here *last = &c->here[c->servers - 1];
	const char *line = text, *end, *rest;

	for (const struct config_here *here = c->here; here < c->here + c->servers; here++)
		last = here->kind == SERVER_CORE ? here : last;
	for (unsigned n = 1; n < last->line; n++)
		line = next_line(line);
	end = line + strcspn(line, "\r\n");
	rest = next_line(line);
	return mem_printf("%.*s%s%s = %" PRIu32 " %s%s", (int)(rest - text), text, end == rest ? "\n" : "",
	                  name, id, dir, end);
}

/* The parser also takes a no-break space for a blank. */
static const char *skip_blanks(const char *at)
{
	return at + strspn(at, " \t\v\f\xc2\xa0");
}

static bool begins_section_of(const char *line, const char *name)
{
	static const char head[] = "[server ";
	const size_t len = strlen(head);

	return strncasecmp(line, head, len) == 0 && strncasecmp(line + len, name, strlen(name)) == 0 &&
	       line[len + strlen(name)] == ']';
}

char *edit_remove_server(const char *text, const struct config_here *here)
{
	char *out = mem_new(3 * strlen(text) + 1), *to = out;
	bool in_section = false;
	unsigned n = 1;

	for (const char *line = text; *line; line = next_line(line), n++) {
		const char *first = skip_blanks(line);

		if (*first == '[')
			in_section = begins_section_of(first, here->name);
		if (n == here->line || (in_section && !strchr("#;\r\n", *first)))
			to = mempcpy(to, "# ", 2);
		to = mempcpy(to, line, (size_t)(next_line(line) - line));
	}
	return out;
}
