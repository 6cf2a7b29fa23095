#include "cli/setup/edit.h"

#include "common/base/mem.h"

#include <ctype.h>
#include <stdio.h>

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

/* A blank in `section` stands for any number of them. */
static bool begins_section(const char *line, const char *section)
{
	if (*line != '[')
		return false;
	line = skip_blanks(line + 1);
	for (; *section; section++) {
		if (*section == ' ' && skip_blanks(line) != line)
			line = skip_blanks(line);
		else if (tolower((unsigned char)*line++) != *section)
			return false;
	}
	return *skip_blanks(line) == ']';
}

char *edit_remove_server(const char *text, const struct config_here *here)
{
	char *out = mem_new(3 * strlen(text) + 1), *to = out;
	bool in_section = false;
	char section[sizeof("server ") + CONFIG_NAME_MAX];
	unsigned n = 1;

	snprintf(section, sizeof(section), "server %s", here->name);
	for (const char *line = text; *line; line = next_line(line), n++) {
		const char *first = skip_blanks(line);

		if (*first == '[')
			in_section = begins_section(first, section);
		if (n == here->line || (in_section && !strchr("#;\r\n", *first)))
			to = mempcpy(to, "# ", 2);
		to = mempcpy(to, line, (size_t)(next_line(line) - line));
	}
	return out;
}

/* Returns where the key's value begins, or NULL. *header is the section's first line, or NULL. */
static const char *find_value(const char *text, const char *section, const char *key, const char **header)
{
	bool in_section = false;

	*header = NULL;
	text += strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0; /* a byte order mark */
	for (const char *line = text; *line; line = next_line(line)) {
		const char *first = skip_blanks(line), *sign;

		if (*first == '[' && (in_section = begins_section(first, section)))
			*header = line;
		if (!in_section || strncasecmp(first, key, strlen(key)) != 0)
			continue;
		sign = skip_blanks(first + strlen(key));
		if (*sign == '=' || *sign == ':')
			return skip_blanks(sign + 1);
	}
	return NULL;
}

/* Before the blanks that lead to a comment or to the end of the line. */
static const char *end_of_value(const char *at)
{
	bool quoted = false;

	for (; *at && !strchr("\r\n", *at); at++) {
		quoted ^= *at == '"';
		if (!quoted && skip_blanks(at) != at && strchr("#;\r\n", *skip_blanks(at)))
			break;
	}
	return at;
}

bool edit_has(const char *text, const char *section, const char *key)
{
	const char *header;

	return find_value(text, section, key, &header) != NULL;
}

char *edit_set(const char *text, const char *section, const char *key, const char *value)
{
	const char *header, *old = find_value(text, section, key, &header), *end;

	if (old)
		return mem_printf("%.*s%s%s", (int)(old - text), text, value, end_of_value(old));
	if (!header)
		return mem_printf("%s\n[%s]\n%s = %s\n", text, section, key, value);
	end = header + strcspn(header, "\r\n");
	return mem_printf("%.*s\n%s = %s%s", (int)(end - text), text, key, value, end);
}
