/* The sections of a configuration.
 *
 * inih finds the keys. Its reader hook, read_line(), counts lines, sees the section headers (inih passes
 * over a section without keys, and cuts long names) and has line.c read the value (inih knows no quotes). */
#include "common/config/parser.h"

#include "common/base/text.h"

#include <ini.h>
#include <stdio.h>
#include <stdlib.h>

int config_wrong(struct parser *p, const char *fmt, ...)
{
	struct config *c = p->c;
	char text[sizeof(c->wrong[0].text)];
	va_list ap;

	p->wrong_in |= p->in_section ? 1u << p->section : UINT32_MAX;
	if (c->wrongs == CONFIG_WRONGS_MAX)
		return 0;
	c->wrong[c->wrongs].line = p->line;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	text_escape(c->wrong[c->wrongs++].text, sizeof(text), text);
	return 0;
}

void config_doubt(struct parser *p, const char *fmt, ...)
{
	struct config *c = p->c;
	char text[sizeof(c->doubt[0])];
	size_t len;
	va_list ap;

	if (c->doubts == CONFIG_DOUBTS_MAX)
		return;
	len = (size_t)snprintf(text, sizeof(text), p->line ? "%.80s:%u: " : "%.80s: ", p->path, p->line);
	va_start(ap, fmt);
	vsnprintf(text + len, sizeof(text) - len, fmt, ap);
	va_end(ap);
	text_escape(c->doubt[c->doubts++], sizeof(text), text);
}

/* Letters of a code page have a doubt of their own. */
void config_doubt_name(struct parser *p, const char *what, const char *name)
{
	char escaped[TEXT_ESCAPED_BYTES(LINE_BYTES)];
	bool control = !p->foreign && strcmp(text_escape(escaped, sizeof(escaped), name), name) != 0;

	for (const char *at = name; *at; at++)
		control |= (uint8_t)*at < ' ' || *at == 0x7f;
	if (control)
		config_doubt(p, "%s name \"%s\" has a control character: take it out, unless the cluster was "
		             "formatted with this name", what, name);
}

bool config_number(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
	char *end;

	if (text[0] < '0' || text[0] > '9')
		return false;
	errno = 0;
	*out = strtoull(text, &end, 10);
	return errno == 0 && *end == '\0' && *out >= min && *out <= max;
}

bool config_copy(char *out, size_t size, const char *text)
{
	return snprintf(out, size, "%s", text) < (int)size && text[0] != '\0';
}

void config_note_before(const struct parser *p, char before[LINE_BYTES])
{
	if (strcmp(p->whole, p->value) != 0)
		snprintf(before, LINE_BYTES, "%s", p->whole);
}

/* --- sections --- */

static int begin_site(struct parser *p, const char *name)
{
	for (unsigned i = 0; i < p->c->sites; i++)
		if (strcmp(p->c->site[i].name, name) == 0)
			return config_wrong(p, "two sections for site %s", name);
	if (p->c->sites == SITES_MAX)
		return config_wrong(p, "more than %d sites", SITES_MAX);
	p->section = SECTION_SITE;
	p->site = &p->c->site[p->c->sites++];
	if (!config_copy(p->site->name, sizeof(p->site->name), name))
		return config_wrong(p, "site name \"%s\": use 1 to %zu characters", name,
		                    sizeof(p->site->name) - 1);
	config_doubt_name(p, "site", name);
	return 1;
}

static int begin_hint(struct parser *p, const char *text)
{
	uint64_t id;

	if (!config_number(text, 1, SERVER_ID_MAX, &id))
		return config_wrong(p, "[hint %s]: use the hint server's id, a whole number", text);
	for (unsigned i = 0; i < p->c->hints; i++)
		if (p->c->hint[i].id == id)
			return config_wrong(p, "two sections for hint %s", text);
	if (p->c->hints == CONFIG_HINTS_MAX)
		return config_wrong(p, "more than %d hint servers", CONFIG_HINTS_MAX);
	p->section = SECTION_HINT;
	p->hint = &p->c->hint[p->c->hints++];
	*p->hint = (struct config_hint){.id = (server_id_t)id, .vote = true};
	return 1;
}

static int begin_only(struct parser *p, enum section section, const char *name, unsigned *line)
{
	if (*line)
		return config_wrong(p, "two sections [%s]; the first is in line %u", name, *line);
	*line = p->line;
	p->section = section;
	if (p->server_line && p->machine_line)
		return config_wrong(p, "a file has either [machine], for all servers here, or [server]");
	return 1;
}

/* More about a server of [machine]. */
static int begin_server(struct parser *p, const char *name)
{
	unsigned i = 0;

	while (i < p->c->servers && strcasecmp(p->c->here[i].name, name) != 0)
		i++;
	if (i == p->c->servers)
		return config_wrong(p, "[server %s]: no line above it in [machine] says %s = ...", name, name);
	if (p->more >> i & 1)
		return config_wrong(p, "two sections for server %s", name);
	p->more |= 1u << i;
	p->section = SECTION_SERVER;
	p->here = &p->c->here[i];
	p->skip = strcmp(p->here->name, p->name) != 0;
	return 1;
}

static void end_section(struct parser *p)
{
	if (p->in_section && p->section == SECTION_SERVER && !p->skip) {
		memcpy(p->server_key, p->key, sizeof(p->key));
		p->server_seen = p->seen;
	}
	p->site = NULL;
	p->hint = NULL;
	p->here = NULL;
	p->seen = 0;
	p->in_section = p->skip = false;
}

static int begin_section(struct parser *p, const char *name)
{
	if (strncasecmp(name, "site ", 5) == 0)
		return begin_site(p, name + 5);
	if (strncasecmp(name, "hint ", 5) == 0)
		return begin_hint(p, name + 5);
	if (strncasecmp(name, "server ", 7) == 0)
		return begin_server(p, name + 7);
	if (strcasecmp(name, "server") == 0)
		return begin_only(p, SECTION_SERVER, name, &p->server_line);
	if (strcasecmp(name, "machine") == 0)
		return begin_only(p, SECTION_MACHINE, name, &p->machine_line);
	if (strcasecmp(name, "cluster") == 0)
		return begin_only(p, SECTION_CLUSTER, name, &p->cluster_line);
	return config_wrong(p,
	                    "unknown section [%s]; there are cluster, site NAME, hint ID, machine and server",
	                    name);
}

/* --- lines --- */

static int see_header(struct parser *p, const char *line)
{
	const char *end = strchr(line, ']');
	char name[80];
	bool good;

	end_section(p);
	if (!end || (size_t)(end - line) > sizeof(name)) {
		good = config_wrong(p, "a section is written [name], with a name of up to %zu characters",
		                    sizeof(name) - 1);
	} else {
		snprintf(name, (size_t)(end - line), "%s", line + 1);
		good = begin_section(p, name);
	}
	p->in_section = true;
	p->skip |= !good;
	return good;
}

/* inih's fgets. A line with an error is passed on as an empty one, so that the lines behind it are checked,
 * too. */
static char *read_line(char *out, int size, void *ctx)
{
	struct parser *p = ctx;
	const char *line = p->at;
	size_t len = strcspn(line, "\r\n");
	bool good;

	if (*line == '\0')
		return NULL;
	p->at += len; /* lines end with \n, \r\n, or \r alone */
	p->at += *p->at == '\r';
	p->at += *p->at == '\n';
	p->line++;
	good = config_read_line(p, line, len);
	if (good && p->text[0] == '[')
		good = see_header(p, p->text);
	else if (good && p->text[0] != '\0' && !strpbrk(p->text, "=:"))
		good = config_wrong(p, "neither [section] nor key = value");
	CHECK(strlen(p->text) < (size_t)size);
	snprintf(out, (size_t)size, "%s", good ? p->text : "");
	return out;
}

static int see_key(struct parser *p, const char *key)
{
	for (unsigned i = 0; i < p->seen; i++)
		if (strcmp(p->key[i].name, key) == 0)
			return config_wrong(p, "%s is given in line %u already", key,
			                    p->key[i].line);
	/* Longer names belong to unknown keys. */
	if (p->seen < KEYS_MAX && strlen(key) < KEY_BYTES) {
		memcpy(p->key[p->seen].name, key, strlen(key) + 1);
		p->key[p->seen++].line = p->line;
	}
	return 1;
}

/* inih's handler. Always 1, so that inih goes on. */
static int on_key(void *ctx, const char *section, const char *written, const char *inih_value)
{
	struct parser *p = ctx;
	const unsigned wrongs = p->c->wrongs;
	char key[LINE_BYTES];

	snprintf(key, sizeof(key), "%s", written);
	for (char *c = key; *c; c++)
		*c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
	(void)section; /* see_header() knows it */
	(void)inih_value;
	if (p->here)
		config_note_addresses(p, key);
	if (!p->in_section)
		config_wrong(p, "\"%s\" stands before the first [section]", key);
	else if (!p->skip && see_key(p, key) && !config_take_key(p, key, p->value) && p->c->wrongs > wrongs)
		config_blame_quotes(p, key);
	return 1;
}

int config_parse(struct config *c, const char *text, const char *name, const char *path, char *why,
                 size_t why_size)
{
	static const char byte_order_mark[] = "\xef\xbb\xbf";
	struct parser p = {.c = c, .name = name, .path = path, .at = text};
	const struct config_wrong *first = &c->wrong[0];

	if (strncmp(text, byte_order_mark, 3) == 0)
		p.at += 3;
	*c = (struct config){.log = LOG_INFO};
	if (ini_parse_stream(read_line, &p, on_key, &p) != 0)
		config_wrong(&p, "cannot be parsed");
	end_section(&p);
	config_use_defaults(c);
	config_check(&p);
	if (c->wrongs == 0)
		return 0;
	if (first->line > 0)
		snprintf(why, why_size, "%s:%u: %s", path, first->line, first->text);
	else
		snprintf(why, why_size, "%s: %s", path, first->text);
	return -EINVAL;
}
