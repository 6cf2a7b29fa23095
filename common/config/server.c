/* The keys of [server] that have a syntax of their own. */
#include "common/config/mount_type.h"
#include "common/config/parser.h"

#include <stdio.h>

int config_take_kind(struct parser *p, const char *value)
{
	static const enum server_kind kinds[] = {SERVER_CORE, SERVER_ACCESS, SERVER_HINT};

	for (unsigned i = 0; i < ARRAY_LEN(kinds); i++) {
		if (strcasecmp(value, config_kind_name(kinds[i])) == 0) {
			p->c->kind = kinds[i];
			return 1;
		}
	}
	return config_wrong(p, "kind \"%s\": use core, hint or access", value);
}

int config_take_on_fence(struct parser *p, const char *value)
{
	p->c->fence_error = strcasecmp(value, "wait") != 0;
	if (!p->c->fence_error || strcasecmp(value, "error") == 0)
		return 1;
	if (strncasecmp(value, "wait:", 5) == 0 && config_parse_duration(value + 5, &p->c->fence_wait) == 0)
		return 1;
	return config_wrong(p, "on_fence \"%s\": use wait, error or wait:30s", value);
}

int config_take_mount_options(struct parser *p, const char *value)
{
	static const char *const known[] = {"ro", "nosuid", "nodev", "noexec"};
	char text[256], *rest = text, *one, *out = p->c->mount_options;
	size_t len = 0;
	unsigned given = 0;

	if (!config_copy(text, sizeof(text), value))
		return config_wrong(p, "mount_options: empty or too long");
	while ((one = strtok_r(rest, " ,", &rest))) {
		unsigned i = 0;

		while (i < ARRAY_LEN(known) && strcasecmp(one, known[i]) != 0)
			i++;
		if (i == ARRAY_LEN(known))
			return config_wrong(p, "mount option \"%s\": use ro, nosuid, nodev or noexec", one);
		given |= 1u << i;
	}
	out[0] = '\0';
	for (unsigned i = 0; i < ARRAY_LEN(known); i++)
		if (given >> i & 1)
			len += (size_t)snprintf(out + len, sizeof(p->c->mount_options) - len, "%s%s",
			                        len ? "," : "", known[i]);
	return 1;
}

int config_take_mount_type(struct parser *p, const char *value)
{
	p->c->mount_as_glusterfs = strcasecmp(value, MOUNT_TYPE_GLUSTERFS) == 0;
	return p->c->mount_as_glusterfs || strcasecmp(value, MOUNT_TYPE) == 0 ? 1
	       : config_wrong(p, "mount_type \"%s\": use " MOUNT_TYPE ", or " MOUNT_TYPE_GLUSTERFS
	                      " for libvirt before 11", value);
}

static int take_clients(struct parser *p, const char *key, const char *value, struct prefix *client,
                        unsigned *n)
{
	char text[CONFIG_NFS_CLIENTS_MAX * PREFIX_TEXT_MAX], *rest = text, *one;

	if (!config_copy(text, sizeof(text), value))
		return config_wrong(p, "%s: empty or too long", key);
	for (*n = 0; (one = strtok_r(rest, " ,", &rest)); ++*n) {
		if (*n == CONFIG_NFS_CLIENTS_MAX)
			return config_wrong(p, "%s has more than %d networks: put some of them together", key,
			                    CONFIG_NFS_CLIENTS_MAX);
		if (prefix_parse(one, &client[*n]) < 0)
			return config_wrong(p, "%s \"%s\": use a network such as 10.1.0.0/16 or fd00:1::/32, "
			                    "or 10.1.0.7/32 for one address", key, one);
	}
	return 1;
}

int config_take_project(struct parser *p, const char *value)
{
	const size_t digits = strspn(value, "0123456789"), blanks = strspn(value + digits, " \t");
	const char *name = value + digits + blanks;
	char number[8];
	uint64_t n;

	snprintf(number, sizeof(number), "%.*s", (int)digits, value);
	if (blanks == 0 || !config_number(number, 1, PROJECT_NUMBER_MAX, &n) ||
	    !project_name_ok((struct span){(const uint8_t *)name, (uint32_t)strlen(name)}))
		return config_wrong(p, "project \"%s\": write its number and its name, such as 3 geo; "
		                    "distcloud project list has both", value);
	p->c->project = (project_t)n;
	snprintf(p->c->project_name, sizeof(p->c->project_name), "%s", name);
	return 1;
}

int config_take_nfs_clients(struct parser *p, const char *value)
{
	return take_clients(p, "nfs_clients", value, p->c->nfs_client, &p->c->nfs_clients);
}

int config_take_http_clients(struct parser *p, const char *value)
{
	return take_clients(p, "http_clients", value, p->c->http_client, &p->c->http_clients);
}

int config_take_http(struct parser *p, const char *value)
{
	return config_take_address(p, "http", value, p->c->http);
}

int config_take_nfs_address(struct parser *p, const char *value)
{
	struct prefix *a = &p->c->nfs_address;

	if (prefix_parse(value, a) == 0 && a->family == 4 && a->bits > 0 && a->bits < 32)
		return 1;
	if (strchr(value, ':') != strrchr(value, ':'))
		return config_wrong(p, "nfs_address \"%s\": a floating IP cannot be IPv6; take the line "
		                    "out, and let clients mount a server's own address", value);
	return config_wrong(p, "nfs_address \"%s\": use an IPv4 address with the length of its network, such "
	                    "as 10.1.0.50/24", value);
}

int config_take_nfs_version(struct parser *p, const char *value)
{
	if (strcasecmp(value, "3") != 0 && strcasecmp(value, "4") != 0 && strcasecmp(value, "all") != 0)
		return config_wrong(p, "nfs_version \"%s\": use 3, 4 (for 4.1 and 4.2) or all", value);
	p->c->nfs_version = value[1] ? 0 : (unsigned)(value[0] - '0');
	return 1;
}

int config_take_nfs_squash(struct parser *p, const char *value)
{
	static const char *const name[] = {"none", "root", "all"};

	for (unsigned i = 0; i < ARRAY_LEN(name); i++) {
		if (strcasecmp(value, name[i]) != 0)
			continue;
		p->c->nfs_squash = (enum nfs_squash)i;
		return 1;
	}
	return config_wrong(p, "nfs_squash \"%s\": use none, root or all", value);
}

int config_take_nbd_group(struct parser *p, const char *value)
{
	if (!strpbrk(value, " \t,:") && config_copy(p->c->nbd_group, sizeof(p->c->nbd_group), value))
		return 1;
	return config_wrong(p, "nbd_group \"%s\": use the name or number of one group, such as libvirt-qemu",
	                    value);
}

int config_take_nbd_directory(struct parser *p, const char *value)
{
	if (value[0] == '/' && config_copy(p->c->nbd_directory, sizeof(p->c->nbd_directory), value))
		return 1;
	return config_wrong(p, "nbd_directory \"%s\": use an absolute path of at most %d bytes, below /run",
	                    value, CONFIG_NBD_DIRECTORY_MAX - 1);
}

int config_take_block(struct parser *p, const char *value)
{
	uint64_t bytes;

	if (config_parse_size(value, &bytes) < 0 || bytes < (1u << BLOCK_SHIFT_MIN) ||
	    bytes > (1u << BLOCK_SHIFT_MAX) || (bytes & (bytes - 1)) != 0)
		return config_wrong(p, "block \"%s\": use a power of two from 64KiB to 16MiB",
		                    value);
	p->c->block_shift = (uint8_t)__builtin_ctzll(bytes);
	return 1;
}

static int server_path(struct parser *p, const char *key, const char *value, char *out)
{
	if (value[0] == '/' && config_copy(out, CONFIG_PATH_MAX, value))
		return 1;
	return config_wrong(p, "%s \"%s\": use an absolute path", key, value);
}

int config_take_directory(struct parser *p, const char *value)
{
	config_note_before(p, p->c->directory_before);
	return server_path(p, "directory", value, p->c->directory);
}

int config_take_data_directory(struct parser *p, const char *value)
{
	return server_path(p, "data_directory", value, p->c->data_directory);
}

int config_take_mount(struct parser *p, const char *value)
{
	config_note_before(p, p->c->mount_before);
	return server_path(p, "mount", value, p->c->mount);
}

int config_take_server_id(struct parser *p, const char *value)
{
	uint64_t id;

	if (!config_number(value, 1, SERVER_ID_MAX, &id))
		return config_wrong(p, "server id \"%s\": use a whole number from 1 up", value);
	p->c->id = (server_id_t)id;
	return 1;
}

int config_take_listen(struct parser *p, const char *value)
{
	return config_take_address(p, "listen", value, p->c->listen);
}

int config_take_log(struct parser *p, const char *value)
{
	if (log_level_parse(value, &p->c->log) < 0)
		return config_wrong(p, "log \"%s\": use error, warn, info or debug", value);
	return 1;
}
