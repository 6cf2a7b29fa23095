/* [machine]: a line for each server that runs here, and what follows from it.
 *
 * The name of a line is that of the service, distcloud@core2. With it come a port and, unless the line has a
 * path, a directory. */
#include "common/config/parser.h"

#include <stdio.h>

#define STATE_DIR "/var/lib/distcloud"
#define NUMBER_MAX 99

int config_parse_name(const char *name, enum server_kind *kind, unsigned *number)
{
	static const enum server_kind kinds[] = {SERVER_CORE, SERVER_ACCESS, SERVER_HINT};
	uint64_t n = 1;

	for (unsigned i = 0; i < ARRAY_LEN(kinds); i++) {
		size_t len = strlen(config_kind_name(kinds[i]));

		if (strncmp(name, config_kind_name(kinds[i]), len) != 0)
			continue;
		if (name[len] != '\0' && (name[len] == '0' || !config_number(name + len, 1, NUMBER_MAX, &n)))
			return -EINVAL;
		*kind = kinds[i];
		*number = (unsigned)n;
		return 0;
	}
	return -EINVAL;
}

int config_take_machine_address(struct parser *p, const char *value)
{
	char text[ADDR_TEXT_MAX] = "";

	if (config_is_link_local(value))
		return config_wrong(p, "address \"%s\" " LINK_LOCAL, value);
	if (config_copy(p->c->address, ADDR_TEXT_MAX - 8, value)) {
		(void)config_join_address(value, 1, text);
		p->address_line = p->line;
		if (config_is_ip(text))
			return 1;
	}
	p->c->address[0] = '\0';
	return config_wrong(p, "address \"%s\": use the IP address of this machine, without a port%s", value,
	                    value[0] == '['        ? " and without brackets"
	                    : config_is_name(text) ? "; a name belongs in advertise"
	                                           : "");
}

int config_take_machine_name(struct parser *p, const char *value)
{
	bool plain = value[0] != '\0';

	for (const char *c = value; *c; c++)
		plain = plain && *c > ' ' && *c <= '~';
	if (plain && config_copy(p->c->machine, MACHINE_NAME_MAX, value))
		return 1;
	return config_wrong(p, "a machine's name has 1 to %d letters, digits or signs, without spaces",
	                    MACHINE_NAME_MAX - 1);
}

/* Two lines that contradict each other. */
static int check_lines(struct parser *p, const struct config_here *a, const struct config_here *b)
{
	if (a->kind == b->kind && a->number == b->number)
		return config_wrong(p,
		                    "%s and %s are the same server: give one another number, such as %s%u",
		                    a->name, b->name, config_kind_name(b->kind), b->number + 1);
	if (a->id == b->id)
		return config_wrong(p, "%s and %s have the same id: no two servers of a cluster do", a->name,
		                    b->name);
	if (a->path[0] != '\0' && strcmp(a->path, b->path) == 0)
		return config_wrong(p, "%s and %s are both on %s: each needs a place of its own", a->name,
		                    b->name, a->path);
	return 1;
}

int config_take_server_line(struct parser *p, const char *key, const char *value)
{
	struct config *c = p->c;
	struct config_here *here = &c->here[c->servers];
	size_t digits = strspn(value, "0123456789"), blanks = strspn(value + digits, " \t");
	char id_text[LINE_BYTES], known[LINE_BYTES];
	uint64_t id = 0;

	config_list_keys(SECTION_MACHINE, known);
	*here = (struct config_here){.line = p->line};
	if (config_parse_name(key, &here->kind, &here->number) < 0)
		return config_wrong(p,
		                    "unknown key \"%s\" in [machine]; it has %s, and this machine's "
		                    "servers: hint, core, access, or with a number, such as core2",
		                    key, known);
	snprintf(id_text, sizeof(id_text), "%.*s", (int)digits, value);
	if (!config_number(id_text, 1, SERVER_ID_MAX, &id) || (blanks == 0) != (value[digits] == '\0') ||
	    (value[digits] != '\0' && value[digits + blanks] != '/'))
		return config_wrong(p, "%s \"%s\": write its id and then %s, such as %s", key, value,
		                    here->kind == SERVER_ACCESS ? "where it mounts" : "its directory",
		                    here->kind == SERVER_ACCESS ? "19 /datastore" : "11 /srv/disk1");
	snprintf(here->name, sizeof(here->name), "%s", key);
	snprintf(here->path, sizeof(here->path), "%s", value + digits + blanks);
	here->id = (server_id_t)id;
	for (unsigned i = 0; i < c->servers; i++)
		if (!check_lines(p, &c->here[i], here))
			return 0;
	if (c->servers == CONFIG_HERE_MAX - 1)
		return config_wrong(p, "more than %d servers on one machine", CONFIG_HERE_MAX - 1);
	c->servers++;
	return 1;
}

static const struct config_hint *find_hint(const struct config *c, server_id_t id)
{
	for (unsigned i = 0; i < c->hints; i++)
		if (c->hint[i].id == id)
			return &c->hint[i];
	return NULL;
}

void config_note_addresses(struct parser *p, const char *key)
{
	if (strcmp(key, "listen") == 0)
		(void)config_copy(p->here->listen, ADDR_TEXT_MAX, p->value);
	if (strcmp(key, "advertise") == 0)
		(void)config_copy(p->here->advertise, ADDR_TEXT_MAX, p->value);
}

/* True if the address in its [hint] section is not where it listens. */
static bool is_reached_elsewhere(const struct config *c, const struct config_here *here,
                                 const struct config_hint *hint)
{
	return c->machine_advertise[0] || here->advertise[0] || config_is_name(hint->addr);
}

/* Lines must agree with [hint] sections. The machine's address may be that of its hint server. */
static void check_machine(struct parser *p)
{
	struct config *c = p->c;
	uint16_t port;

	for (unsigned i = 0; i < c->servers; i++) {
		const struct config_here *here = &c->here[i];
		const struct config_hint *hint = find_hint(c, here->id);

		p->line = here->line;
		if (here->kind == SERVER_HINT && !hint)
			config_wrong(p, "%s has id %u, but there is no [hint %u]", here->name, here->id,
			             here->id);
		else if (here->kind != SERVER_HINT && hint)
			config_wrong(p, "%s has id %u, which belongs to [hint %u]: use another one",
			             here->name, here->id, here->id);
		else if (hint && c->address[0] == '\0' && !is_reached_elsewhere(c, here, hint))
			(void)!config_split_address(hint->addr, c->address, sizeof(c->address), &port);
	}
	p->line = p->machine_line;
	if (c->servers > 0 && c->address[0] == '\0')
		config_wrong(p, "[machine] needs address, the IP address at which its servers listen");
	p->line = 0;
}

/* What its [server NAME] leaves open. */
static void give_addresses(const struct config *c, struct config_here *here)
{
	const struct config_hint *hint = find_hint(c, here->id);
	const bool access = here->kind == SERVER_ACCESS;
	uint16_t port = (uint16_t)((access ? 7300 : 7100) + here->number - 1);
	char host[ADDR_TEXT_MAX];

	if (hint)
		(void)!config_split_address(hint->addr, host, sizeof(host), &port);
	if (here->listen[0] == '\0' && hint && !is_reached_elsewhere(c, here, hint))
		memcpy(here->listen, hint->addr, ADDR_TEXT_MAX);
	else if (here->listen[0] == '\0')
		(void)config_join_address(c->address, port, here->listen);
	if (here->advertise[0] != '\0')
		return;
	if (!hint)
		(void)!config_split_address(here->listen, host, sizeof(host), &port);
	if (c->machine_advertise[0] && !access)
		(void)config_join_address(c->machine_advertise, port, here->advertise);
	else
		memcpy(here->advertise, hint && config_is_name(hint->addr) ? hint->addr : here->listen,
		       ADDR_TEXT_MAX);
}

static void use_line(struct config *c, const struct config_here *here)
{
	char *path = here->kind == SERVER_ACCESS ? c->mount : c->directory;

	c->kind = here->kind;
	c->id = here->id;
	if (path[0] == '\0')
		snprintf(path, CONFIG_PATH_MAX, "%s", here->path);
	if (c->directory[0] == '\0')
		snprintf(c->directory, CONFIG_PATH_MAX, STATE_DIR "/%s", here->name);
	memcpy(c->listen, here->listen, ADDR_TEXT_MAX);
	memcpy(c->advertise, here->advertise, ADDR_TEXT_MAX);
}

void config_use_machine(struct parser *p)
{
	struct config *c = p->c;

	check_machine(p);
	for (unsigned i = 0; i < c->servers; i++) {
		give_addresses(c, &c->here[i]);
		if (strcmp(c->here[i].name, p->name) == 0)
			use_line(c, &c->here[i]);
	}
}
