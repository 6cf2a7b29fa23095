/* One line of a configuration: comments, quotes, and which characters it is written in.
 *
 * A line that begins with # or ; is a comment, and so is what follows a blank and one of them behind a value:
 *
 *   directory = /srv/core    # the new disk
 *   directory = "/srv/disk #2"
 *
 * Earlier releases took # for a part of the value there; `whole` is what they read. */
#include "common/config/parser.h"

#include <stdio.h>

struct piece {
	const char *at;
	size_t len;
};

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\v' || c == '\f';
}

/* Length of the blank at `text`, 0 if there is none. Text copied from a web page has no-break spaces. */
static size_t blank_at(const char *text, size_t len)
{
	if (len > 1 && memcmp(text, "\xc2\xa0", 2) == 0)
		return 2;
	return len > 0 && is_blank(text[0]);
}

static struct piece trim(struct piece t)
{
	size_t n;

	while ((n = blank_at(t.at, t.len))) {
		t.at += n;
		t.len -= n;
	}
	while (t.len > 0 && (is_blank(t.at[t.len - 1]) || (t.len > 1 && blank_at(t.at + t.len - 2, 2) == 2)))
		t.len -= is_blank(t.at[t.len - 1]) ? 1 : 2;
	return t;
}

/* The value without the comment behind it. A value may begin with #. */
static struct piece without_comment(struct piece t, bool hash)
{
	bool text = false;

	for (size_t i = 0; i < t.len; i++) {
		bool after_blank = i > 0 && is_blank(t.at[i - 1]);

		if (after_blank && (t.at[i] == ';' || (hash && text && t.at[i] == '#')))
			return trim((struct piece){t.at, i});
		text |= !is_blank(t.at[i]);
	}
	return trim(t);
}

/* "..." with nothing but a comment behind it. */
static bool in_quotes(struct piece t, struct piece *out)
{
	const char *end;
	struct piece rest;

	t = trim(t);
	end = t.len > 1 && t.at[0] == '"' ? memchr(t.at + 1, '"', t.len - 1) : NULL;
	if (!end)
		return false;
	rest = (struct piece){end + 1, t.len - (size_t)(end + 1 - t.at)};
	if (rest.len > 0 && !is_blank(rest.at[0]))
		return false;
	rest = trim(rest);
	*out = (struct piece){t.at + 1, (size_t)(end - t.at) - 1};
	return rest.len == 0 || rest.at[0] == '#' || rest.at[0] == ';';
}

/* 11 "/srv/disk #2": in [machine] the path alone may have the quotes, too. */
static bool path_in_quotes(struct piece t, struct piece *id, struct piece *path)
{
	size_t digits = 0;

	t = trim(t);
	while (digits < t.len && t.at[digits] >= '0' && t.at[digits] <= '9')
		digits++;
	*id = (struct piece){t.at, digits};
	t = (struct piece){t.at + digits, t.len - digits};
	return digits > 0 && blank_at(t.at, t.len) > 0 && in_quotes(t, path);
}

/* Length of the character at `p`; 0 if it is not UTF-8. */
static size_t character(const uint8_t *p, size_t len)
{
	size_t n = p[0] < 0x80 ? 1 : p[0] >= 0xc2 && p[0] < 0xe0 ? 2 : (p[0] & 0xf0) == 0xe0 ? 3
	                                                             : p[0] >= 0xf0 && p[0] < 0xf5 ? 4 : 0;

	if (n > len)
		return 0;
	for (size_t i = 1; i < n; i++)
		if ((p[i] & 0xc0) != 0x80)
			return 0;
	return n;
}

static bool is_utf8(struct piece t)
{
	while (t.len > 0) {
		size_t n = character((const uint8_t *)t.at, t.len);

		if (n == 0)
			return false;
		t.at += n;
		t.len -= n;
	}
	return true;
}

static void keep(char out[LINE_BYTES], struct piece t)
{
	memcpy(out, t.at, t.len);
	out[t.len] = '\0';
}

void config_blame_quotes(struct parser *p, const char *key)
{
	static const struct {
		const char *begin, *name;
	} kinds[] = {
		{"'", "single quotes"}, {"`", "back quotes"}, {"\"", "a quote that is not closed at its end"},
		{"\u201c", "curly quotes"}, {"\u201d", "curly quotes"}, {"\u201e", "curly quotes"},
		{"\u2018", "curly quotes"}, {"\u2019", "curly quotes"}, {"\u201a", "curly quotes"},
		{"\x93", "curly quotes"}, {"\x91", "curly quotes"}, /* in Windows-1252 */
		{"\u00ab", "angle quotes"}, {"\u00bb", "angle quotes"},
	};
	const char *at = p->value;

	if (p->section == SECTION_MACHINE)
		at += strspn(at, "0123456789 \t");
	for (unsigned i = 0; i < ARRAY_LEN(kinds); i++) {
		if (strncmp(at, kinds[i].begin, strlen(kinds[i].begin)) != 0)
			continue;
		p->c->wrongs--;
		config_wrong(p, "%s has %s, %.80s: write the value without quotes, or in straight double "
		             "quotes (\")", key, kinds[i].name, at);
		return;
	}
}

int config_read_line(struct parser *p, const char *line, size_t len)
{
	struct piece all = trim((struct piece){line, len}), value, quoted = all, id = {0};
	size_t key = 0;

	p->text[0] = p->value[0] = p->whole[0] = '\0';
	if (all.len == 0 || all.at[0] == '#' || all.at[0] == ';')
		return 1;
	while (key < all.len && all.at[key] != '=' && all.at[key] != ':')
		key++;
	value = (struct piece){all.at + key, all.len - key};
	if (all.at[0] != '[' && value.len > 0) {
		value.at++;
		value.len--;
		if (!in_quotes(value, &quoted) &&
		    !(p->in_section && p->section == SECTION_MACHINE && path_in_quotes(value, &id, &quoted))) {
			id.len = 0;
			quoted = without_comment(value, true);
		}
		all.len = MAX((size_t)(quoted.at + quoted.len - all.at), key + 1);
		value = without_comment(value, false);
	}
	if (all.len >= LINE_BYTES)
		return config_wrong(p, "the line is longer than %d characters", LINE_BYTES - 1);
	if (!p->foreign && !is_utf8(all)) {
		p->foreign = true;
		config_doubt(p, "this is not UTF-8: save the file as UTF-8, unless the cluster was formatted "
		             "with names in these letters");
	}
	keep(p->text, all);
	if (all.at[0] == '[' || key >= all.len)
		return 1;
	if (id.len > 0)
		snprintf(p->value, sizeof(p->value), "%.*s %.*s", (int)id.len, id.at, (int)quoted.len,
		         quoted.at);
	else
		keep(p->value, quoted);
	if (value.len < LINE_BYTES) /* earlier releases refused longer lines */
		keep(p->whole, value);
	return 1;
}
