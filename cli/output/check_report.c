#include "cli/output/check_report.h"

#include "common/base/text.h"
#include "common/config/front_keys.h"
#include "common/server/admin.h"

#include <stdio.h>

#define TEXT_BYTES (3 * CONFIG_PATH_MAX + 1024) /* a line has up to three paths */

static const char *const level_key[] = {
	[REPORT_NOTICE] = "notices", [REPORT_WARNING] = "warnings", [REPORT_ERROR] = "errors",
};

/* In a buffer that lives until the next call. */
PRINTF(1, 0) static const char *escaped(const char *fmt, va_list ap)
{
	static char text[TEXT_BYTES], out[TEXT_ESCAPED_BYTES(TEXT_BYTES)];

	vsnprintf(text, sizeof(text), fmt, ap);
	return text_escape(out, sizeof(out), text);
}

void report_line(const struct report *r, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (!r->json)
		puts(escaped(fmt, ap));
	va_end(ap);
}

static json_t *new_list(json_t *o, const char *key)
{
	(void)json_object_set_new(o, key, json_array());
	return json_object_get(o, key);
}

static json_t *new_entry(json_t *list)
{
	(void)json_array_append_new(list, json_object());
	return json_array_get(list, json_array_size(list) - 1);
}

void report_begin(struct report *r, const char *path, bool json)
{
	*r = (struct report){.path = path, .json = json, .root = json_object()};
	admin_put_text(r->root, "file", path);
	for (unsigned i = 0; i < ARRAY_LEN(level_key); i++)
		(void)new_list(r->root, level_key[i]);
}

enum ctl_exit report_end(struct report *r)
{
	static const enum ctl_exit code[] = {
		[REPORT_NOTICE] = CTL_OK, [REPORT_WARNING] = CTL_DEGRADED, [REPORT_ERROR] = CTL_FAILED,
	};
	enum ctl_exit printed = r->json ? ctl_print_json(r->root) : CTL_OK;

	json_decref(r->root);
	return MAX(printed, code[r->worst]);
}

static bool has_said(const struct report *r, enum report_level level, const char *text)
{
	const json_t *one;
	size_t i;

	json_array_foreach(json_object_get(r->root, level_key[level]), i, one)
		if (strcmp(json_string_value(one), text) == 0)
			return true;
	return false;
}

/* What is a warning for the cluster can be an error for a server of this machine, in the same words. */
void report_say(struct report *r, enum report_level level, const char *fmt, ...)
{
	const char *text;
	va_list ap;

	va_start(ap, fmt);
	text = escaped(fmt, ap);
	va_end(ap);
	if (has_said(r, level, text))
		return;
	if (!has_said(r, REPORT_WARNING, text) && !has_said(r, REPORT_ERROR, text))
		fail("%s", text);
	(void)json_array_append_new(json_object_get(r->root, level_key[level]), admin_text(text));
	r->worst = MAX(r->worst, level);
}

static void add_site(const struct report *r, json_t *o, const struct map_site *site)
{
	char all[SITE_PREFIXES_MAX * (PREFIX_TEXT_MAX + 1)] = "", prefix[PREFIX_TEXT_MAX];
	json_t *prefixes;
	size_t len = 0;

	admin_put(o, "id", site->id);
	admin_put_text(o, "name", site->name);
	prefixes = new_list(o, "prefixes");
	for (unsigned i = 0; i < site->prefixes; i++) {
		prefix_format(&site->prefix[i], prefix);
		(void)json_array_append_new(prefixes, json_string(prefix));
		len += (size_t)snprintf(all + len, sizeof(all) - len, " %s", prefix);
	}
	report_line(r, "site      %s, id %u:%s", site->name, site->id, all);
}

void report_cluster(struct report *r, const struct config *c)
{
	json_t *o = json_object(), *list;

	(void)json_object_set_new(o, "id", json_sprintf("%" PRIu64, c->cluster)); /* may have all 64 bits */
	admin_put_text(o, "name", c->name);
	(void)json_object_set_new(r->root, "cluster", o);
	report_line(r, "cluster   %s, id %" PRIu64, c->name, c->cluster);
	list = new_list(r->root, "sites");
	for (unsigned i = 0; i < c->sites; i++)
		add_site(r, new_entry(list), &c->site[i]);
	list = new_list(r->root, "hints");
	for (unsigned i = 0; i < c->hints; i++) {
		const struct config_hint *h = &c->hint[i];

		o = new_entry(list);
		admin_put(o, "id", h->id);
		admin_put_text(o, "addr", h->addr);
		admin_put_text(o, "site", h->site ? config_site_name(c, h->site) : "");
		admin_put_bool(o, "vote", h->vote);
		report_line(r, "hint      %" PRIu32 " at %s, in %s%s", h->id, h->addr,
		            config_site_name(c, h->site),
		            h->vote ? "" : ", vote = no in this file (status shows who votes today)");
	}
	(void)new_list(r->root, "servers");
}

static void add_server(struct report *r, const struct config *c, const char *name, const char *file)
{
	json_t *o = new_entry(json_object_get(r->root, "servers"));

	admin_put(o, "id", c->id);
	admin_put_text(o, "name", name);
	admin_put_text(o, "kind", config_kind_name(c->kind));
	admin_put_text(o, "site", config_site_name(c, c->own_site));
	admin_put_text(o, "addr", c->listen);
	admin_put_text(o, "advertise", c->advertise);
	admin_put_text(o, "directory", c->directory);
	if (c->data_directory[0])
		admin_put_text(o, "data_directory", c->data_directory);
	admin_put_text(o, "mount", c->mount);
	admin_put_bool(o, "nfs", c->nfs);
	admin_put_text(o, "file", file);
}

static void say_advertised(const struct report *r, const struct config *c)
{
	if (strcmp(c->advertise, c->listen) != 0)
		report_line(r, "          others reach it at %s, in %s", c->advertise,
		            config_site_name(c, c->own_site));
}

void report_server(struct report *r, const struct config *c)
{
	add_server(r, c, "", r->path);
	report_line(r, "server    %s %" PRIu32 " at %s, in %s", config_kind_name(c->kind), c->id, c->listen,
	            config_site_name(c, c->own_site));
	say_advertised(r, c);
	report_line(r, "directory %s", c->directory);
	if (c->data_directory[0])
		report_line(r, "data      %s", c->data_directory);
	if (c->mount[0])
		report_line(r, "mount     %s", c->mount);
	if (c->nfs)
		report_line(r, "NFS       for %u networks", c->nfs_clients);
	if (c->nbd)
		report_line(r, "NBD       in %s, for root%s%s", c->nbd_directory[0] ? c->nbd_directory :
		            CONFIG_NBD_DIRECTORY, c->nbd_group[0] ? " and the group " : "", c->nbd_group);
}

void report_server_here(struct report *r, const struct config *c, const char *name, const char *file)
{
	const bool own_file = strcmp(file, r->path) != 0;
	char alone[sizeof(struct protocols) + sizeof(" alone")];

	snprintf(alone, sizeof(alone), "%s alone", config_protocols(c).text);
	add_server(r, c, name, file);
	report_line(r, "%-9s id %" PRIu32 ", listens on %s, %s %s%s%s%s", name, c->id, c->listen,
	            c->data_directory[0] ? "journal and index in" :
	            c->kind != SERVER_ACCESS ? "data in" : c->mount[0] ? "mounts" : "serves",
	            c->kind != SERVER_ACCESS ? c->directory : c->mount[0] ? c->mount : alone,
	            own_file ? "; from " : "", own_file ? file : "", own_file ? " alone" : "");
	if (c->data_directory[0])
		report_line(r, "          data in %s", c->data_directory);
	say_advertised(r, c);
}
