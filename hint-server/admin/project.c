/* The operator's orders that make, change and remove projects (catalog/projects/op_project.c). */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

#define SETTING_MAX ((uint64_t)1 << 62)

static const char *explain(enum status status)
{
	switch ((int)status) {
	case STATUS_EXISTS:
		return "a project, a directory or a file of that name exists at the top of the datastore";
	case STATUS_NOT_FOUND:
		return "no project has that name, or it is being removed; see distcloud project list";
	case STATUS_NOT_EMPTY:
		return "it has files: delete them, or repeat the command with --delete-files";
	case STATUS_NO_SPACE:
		return "none of these sites has a core server; see distcloud site list";
	case STATUS_BUSY:
		return "another project is exported to one of these networks";
	case STATUS_RANGE:
		return "a cluster has 4096 projects at most, and 16383 in its life";
	default:
		return "a project's name has 1 to 31 letters, digits, dots, hyphens or underscores, and "
		       "begins with a letter or a digit";
	}
}

static uint64_t take(const json_t *args, const char *key, enum project_setting setting, uint8_t *given)
{
	const json_t *value = json_object_get(args, key);

	*given |= value ? (uint8_t)setting : 0;
	return MIN((uint64_t)json_integer_value(value), SETTING_MAX);
}

/* These return what is wrong, to be given to mem_free(), or NULL. */
static char *take_sites(struct hint *h, const json_t *list, struct msg_op_project *op)
{
	const json_t *name;
	size_t i;

	op->given |= list ? SETTING_SITES : 0;
	op->sites = json_array_size(list) > 0 ? 0 : SITES_ALL;
	json_array_foreach(list, i, name) {
		const uint16_t site = hint_site_called(h, json_string_value(name));

		if (!site)
			return mem_printf("no site is called \"%.40s\"; see distcloud site list",
			                  json_is_string(name) ? json_string_value(name) : "");
		op->sites |= (uint64_t)1 << (site - 1);
	}
	return NULL;
}

static char *take_networks(const json_t *list, struct msg_op_project *op, uint8_t *bytes)
{
	const json_t *text;
	struct prefix p;
	size_t i;

	op->given |= list ? SETTING_NFS : 0;
	if (json_array_size(list) > PROJECT_NETWORKS_MAX)
		return mem_printf("a project is exported to %d networks at most", PROJECT_NETWORKS_MAX);
	json_array_foreach(list, i, text) {
		if (!json_is_string(text) || prefix_parse(json_string_value(text), &p) < 0)
			return mem_printf("--nfs takes networks such as 10.7.0.0/24");
		prefix_encode(&p, bytes + i * EXPORT_PREFIX_BYTES);
	}
	op->nfs = (struct span){bytes, (uint32_t)json_array_size(list) * EXPORT_PREFIX_BYTES};
	return NULL;
}

/* "lost-2.1" is what a restore takes if "lost-2" exists. */
static bool is_reserved(const char *name)
{
	return strcmp(name, "default") == 0 ||
	       (strncmp(name, "lost-", 5) == 0 && name[5] && !name[5 + strspn(name + 5, "0123456789.")]);
}

static char *objection(struct hint *h, const struct msg_op_project *op, const char *name, enum status *why)
{
	struct catalog_project p;
	project_t other = 0;

	if (op->what == PROJECT_CREATE && name && is_reserved(name))
		return mem_printf("that name is reserved: \"default\" is everything outside projects, and a "
		                  "restore makes lost-NUMBER");
	*why = catalog_can_project(h->catalog, op, &other);
	if (*why == STATUS_BUSY && catalog_project(h->catalog, other, &p))
		return mem_printf("project %s is exported to one of these networks: a client gets one project",
		                  p.name);
	return *why == STATUS_OK ? NULL : mem_printf("%s", explain(*why));
}

json_t *project_run(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const char *name = json_string_value(json_object_get(args, "name"));
	uint8_t networks[PROJECT_NETWORKS_MAX * EXPORT_PREFIX_BYTES];
	struct msg m = {.type = MSG_TYPE_op_project};
	struct msg_op_project *op = &m.op_project;
	enum status why = STATUS_INVALID;
	char *wrong;
	json_t *o;

	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	op->slot = 0xffff;
	op->what = (uint8_t)json_integer_value(json_object_get(args, "what"));
	op->name = (struct span){(const uint8_t *)name, name ? (uint32_t)strlen(name) : 0};
	op->nonce = (uint64_t)json_integer_value(json_object_get(args, "nonce"));
	op->now = h->env->wall(h->env);
	op->quota_pages = take(args, "quota_bytes", SETTING_QUOTA, &op->given);
	op->quota_pages = DIV_UP(op->quota_pages, PAGE_BYTES);
	op->files_max = take(args, "files_max", SETTING_FILES, &op->given);
	op->iops = take(args, "iops", SETTING_IOPS, &op->given);
	op->rate = take(args, "rate", SETTING_RATE, &op->given);
	if (!(wrong = take_sites(h, json_object_get(args, "sites"), op)) &&
	    !(wrong = take_networks(json_object_get(args, "nfs"), op, networks)) &&
	    !(wrong = objection(h, op, name, &why))) {
		order_request(h, &m, explain);
		return json_object();
	}
	o = admin_refuse(status, why, wrong);
	mem_free(wrong);
	return o;
}

char *project_needs_server(struct hint *h, server_id_t server, uint16_t site)
{
	struct catalog_project p;

	if (!catalog_project(h->catalog, catalog_project_needs(h->catalog, server, site), &p))
		return NULL;
	return mem_printf("project %s would have no core server in its sites: add one there, or allow "
	                  "another site with distcloud project set %s --sites", p.name, p.name);
}
