/* The table of keys (keys.h), and everything that follows from a row: parsing, defaults, kind and limits. */
#include "common/config/parser.h"

#include <stdio.h>

#include "common/config/front_keys.h"

#define SERVER_ANY 0

#define VALUE(key, its_type, its_kind, its_default, ...) \
	{.name = #key, .section = SECTION_SERVER, .kind = SERVER_##its_kind, .type = KEY_##its_type, \
	 .field = offsetof(struct config, key), .given = offsetof(struct config, given.key), \
	 .usual = (uint64_t)(its_default), __VA_ARGS__},
#define OWN(its_section, key, its_kind, parser, ...) \
	{.name = #key, .section = SECTION_##its_section, .kind = SERVER_##its_kind, .type = KEY_OWN, \
	 .take = parser, __VA_ARGS__},
static const struct config_key keys[] = {CONFIG_KEYS(VALUE, OWN)};
#undef VALUE
#undef OWN

#define VALUE(key, ...) _Static_assert(sizeof(#key) <= KEY_BYTES, "raise KEY_BYTES");
#define OWN(section, key, ...) VALUE(key)
CONFIG_KEYS(VALUE, OWN)
_Static_assert(ARRAY_LEN(keys) <= KEYS_MAX, "raise KEYS_MAX");

static const struct config_key *find(enum section section, const char *name)
{
	for (unsigned i = 0; i < ARRAY_LEN(keys); i++)
		if (keys[i].section == section && strcmp(keys[i].name, name) == 0)
			return &keys[i];
	return NULL;
}

static void *field_of(struct config *c, const struct config_key *k)
{
	return (char *)c + k->field;
}

static bool *given_of(struct config *c, const struct config_key *k)
{
	return (bool *)((char *)c + k->given);
}

/* --- parsing --- */

static int take_size(struct parser *p, const struct config_key *k, const char *value)
{
	uint64_t *bytes = field_of(p->c, k);

	if (config_parse_size(value, bytes) < 0)
		return config_wrong(p, "%s \"%s\": use a size such as 256MiB", k->name, value);
	/* So few bytes are a mistake, probably a missing unit. Earlier releases used the default or the minimum
	 * instead. */
	if (*bytes > 0 && *bytes < CONFIG_MiB && value[strspn(value, "0123456789")] == '\0')
		config_doubt(p, "%s \"%s\" is in bytes: say which unit is meant, such as %sMiB or %sGiB",
		             k->name, value, value, value);
	*given_of(p->c, k) = *bytes > 0;
	return 1;
}

static int take_duration(struct parser *p, const struct config_key *k, const char *value)
{
	nsec_t *time = field_of(p->c, k);

	if (k->never && (strcasecmp(value, "never") == 0 || strcasecmp(value, "off") == 0))
		*time = NSEC_NEVER;
	else if (config_parse_duration(value, time) < 0)
		return config_wrong(p, "%s \"%s\": use a duration such as 500ms or 5s", k->name, value);
	if (*time == 0) /* state machines take 0 for the default */
		return config_wrong(p, "%s \"%s\": use 1ms or more", k->name, value);
	*given_of(p->c, k) = true;
	return 1;
}

static int take_yes_no(struct parser *p, const struct config_key *k, const char *value)
{
	bool *yes = field_of(p->c, k);

	*yes = strcasecmp(value, "yes") == 0;
	if (!*yes && strcasecmp(value, "no") != 0)
		return config_wrong(p, "%s \"%s\": use yes or no", k->name, value);
	*given_of(p->c, k) = true;
	return 1;
}

void config_list_keys(enum section section, char out[LINE_BYTES])
{
	unsigned left = 0;
	size_t len = 0;

	for (unsigned i = 0; i < ARRAY_LEN(keys); i++)
		left += keys[i].section == section;
	for (unsigned i = 0; i < ARRAY_LEN(keys) && len < LINE_BYTES; i++) {
		if (keys[i].section != section)
			continue;
		left--;
		len += (size_t)snprintf(out + len, LINE_BYTES - len, "%s%s", keys[i].name,
		                        left > 1 ? ", " : left == 1 ? " and " : "");
	}
}

static int take_other(struct parser *p, const char *key, const char *value)
{
	char known[LINE_BYTES];

	config_list_keys(p->section, known);
	switch (p->section) {
	case SECTION_CLUSTER:
		return config_wrong(p, "unknown key \"%s\" in [cluster]; it has %s", key, known);
	case SECTION_SITE:
		return config_wrong(p, "unknown key \"%s\" in [site %s]; it has %s", key, p->site->name, known);
	case SECTION_HINT:
		return config_wrong(p, "unknown key \"%s\" in [hint %u]; it has %s", key, p->hint->id, known);
	case SECTION_MACHINE:
		return config_take_server_line(p, key, value);
	case SECTION_SERVER:
		break;
	}
	return config_wrong(p, "unknown key \"%s\" in [server]", key);
}

int config_take_key(struct parser *p, const char *key, const char *value)
{
	const struct config_key *k = find(p->section, key);

	if (!k)
		return take_other(p, key, value);
	if (k->from_machine && p->here)
		return config_wrong(p, "%s of %s follows from its line in [machine]: take it out here", key,
		                    p->here->name);
	switch (k->type) {
	case KEY_SIZE:
		return take_size(p, k, value);
	case KEY_DURATION:
		return take_duration(p, k, value);
	case KEY_YES_NO:
		return take_yes_no(p, k, value);
	case KEY_OWN:
		break;
	}
	return k->take(p, value);
}

/* --- when everything is read --- */

void config_use_defaults(struct config *c)
{
	for (const struct config_key *k = keys; k < keys + ARRAY_LEN(keys); k++) {
		if (k->type == KEY_OWN || *given_of(c, k))
			continue;
		if (k->type == KEY_YES_NO)
			*(bool *)field_of(c, k) = k->usual;
		else
			*(uint64_t *)field_of(c, k) = k->usual;
	}
}

static bool is_for(const struct config_key *k, enum server_kind kind)
{
	return k->kind == SERVER_ANY || k->kind == kind;
}

void config_check_kinds(struct parser *p)
{
	for (unsigned i = 0; i < p->server_seen; i++) {
		const struct config_key *k = find(SECTION_SERVER, p->server_key[i].name);

		if (!k || is_for(k, p->c->kind) || k->others_ignore)
			continue;
		p->line = p->server_key[i].line;
		config_wrong(p, "%s is for kind = %s: take it out of this file", k->name,
		             config_kind_name(k->kind));
	}
	p->line = 0;
}

static int check_least(struct parser *p, const struct config_key *k)
{
	const bool size = k->type == KEY_SIZE;
	char least[CONFIG_AMOUNT_BYTES];

	if (k->least == 0 || *(const uint64_t *)field_of(p->c, k) >= k->least)
		return 1;
	if (size)
		config_format_size(k->least, least);
	else
		config_format_duration((nsec_t)k->least, least);
	return config_wrong(p, "%s is too %s: use %s or more", k->name, size ? "small" : "short", least);
}

void config_check_limits(struct parser *p)
{
	for (const struct config_key *k = keys; k < keys + ARRAY_LEN(keys); k++)
		if (is_for(k, p->c->kind) && (!check_least(p, k) || (k->check && !k->check(p))))
			return;
}

/* --- front ends --- */

bool config_front_key(const struct config *c, unsigned index, struct front_key *out)
{
	for (const struct config_key *k = keys; k < keys + ARRAY_LEN(keys); k++) {
		if (!k->protocol)
			continue;
		CHECK(k->type == KEY_YES_NO);
		if (*(const bool *)((const char *)c + k->field) && index-- == 0) {
			*out = (struct front_key){k->name, k->protocol};
			return true;
		}
	}
	return false;
}

struct protocols config_protocols(const struct config *c)
{
	struct protocols all = {""};
	struct front_key f;

	for (unsigned i = 0; config_front_key(c, i, &f); i++) {
		const size_t len = strlen(all.text);

		snprintf(all.text + len, sizeof(all.text) - len, "%s%s", i ? " and " : "", f.protocol);
	}
	return all;
}
