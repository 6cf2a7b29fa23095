#include "cli/output/check_report.h"

#include "common/base/text.h"
#include "common/config/front_keys.h"

#include <stdio.h>

#define TEXT_BYTES (3 * CONFIG_PATH_MAX + 1024) /* a line has up to three paths */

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

const char *report_text(const char *text)
{
	return arena_text(ctl_arena(), text);
}

void report_begin(struct report *r, const char *path, bool json)
{
	*r = (struct report){.path = path, .json = json, .result.file = report_text(path)};
}

enum ctl_exit report_end(struct report *r)
{
	static const enum ctl_exit code[] = {
		[REPORT_NOTICE] = CTL_OK, [REPORT_WARNING] = CTL_DEGRADED, [REPORT_ERROR] = CTL_FAILED,
	};

	if (r->json)
		PRINT_JSON(check_result, &r->result);
	return code[r->worst];
}

/* What is a warning for the cluster can be an error for a server of this machine, in the same words. */
void report_say(struct report *r, enum report_level level, const char *fmt, ...)
{
	struct text_list *const said[] = {&r->result.notices, &r->result.warnings, &r->result.errors};
	const char *text;
	va_list ap;

	va_start(ap, fmt);
	text = escaped(fmt, ap);
	va_end(ap);
	if (texts_have(said[level], text))
		return;
	if (!texts_have(said[REPORT_WARNING], text) && !texts_have(said[REPORT_ERROR], text))
		fail("%s", text);
	LIST_APPEND(ctl_arena(), said[level], report_text(text));
	r->worst = MAX(r->worst, level);
}

static void add_site(struct report *r, const struct map_site *site)
{
	char all[SITE_PREFIXES_MAX * (PREFIX_TEXT_MAX + 1)] = "", prefix[PREFIX_TEXT_MAX];
	struct checked_site *row =
		LIST_NEW(ctl_arena(), &r->result.sites, .id = site->id, .name = report_text(site->name));
	size_t len = 0;

	for (unsigned i = 0; i < site->prefixes; i++) {
		prefix_format(&site->prefix[i], prefix);
		LIST_APPEND(ctl_arena(), &row->prefixes, report_text(prefix));
		len += (size_t)snprintf(all + len, sizeof(all) - len, " %s", prefix);
	}
	report_line(r, "site      %s, id %u:%s", site->name, site->id, all);
}

void report_cluster(struct report *r, const struct config *c)
{
	r->result.cluster.id = arena_printf(ctl_arena(), "%" PRIu64, c->cluster);
	r->result.cluster.name = report_text(c->name);
	r->result.has.sites = r->result.has.hints = r->result.has.servers = true;
	report_line(r, "cluster   %s, id %" PRIu64, c->name, c->cluster);
	for (unsigned i = 0; i < c->sites; i++)
		add_site(r, &c->site[i]);
	for (unsigned i = 0; i < c->hints; i++) {
		const struct config_hint *h = &c->hint[i];

		LIST_NEW(ctl_arena(), &r->result.hints, .id = h->id, .addr = report_text(h->addr),
		         .site = h->site ? report_text(config_site_name(c, h->site)) : "", .vote = h->vote);
		report_line(r, "hint      %" PRIu32 " at %s, in %s%s", h->id, h->addr,
		            config_site_name(c, h->site),
		            h->vote ? "" : ", vote = no in this file (status shows who votes today)");
	}
}

static void add_server(struct report *r, const struct config *c, const char *name, const char *file)
{
	LIST_NEW(ctl_arena(), &r->result.servers, .id = c->id, .name = report_text(name), .kind = c->kind,
	         .site = report_text(config_site_name(c, c->own_site)), .addr = report_text(c->listen),
	         .advertise = report_text(c->advertise), .directory = report_text(c->directory),
	         .data_directory = report_text(c->data_directory), .mount = report_text(c->mount),
	         .nfs = c->nfs, .file = report_text(file));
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
