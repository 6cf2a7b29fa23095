/* Adds sites after the cluster was formatted, and says what is against it. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

#include <stdio.h>

static bool take_site(const json_t *args, struct map_site *out)
{
	const char *name = json_string_value(json_object_get(args, "name"));
	const json_t *list = json_object_get(args, "prefixes"), *one;
	json_int_t id = json_integer_value(json_object_get(args, "id"));
	size_t i;

	*out = (struct map_site){0};
	if (!name || strlen(name) >= sizeof(out->name) || id < 1 || id > SITES_MAX ||
	    json_array_size(list) > SITE_PREFIXES_MAX)
		return false;
	out->id = (uint16_t)id;
	snprintf(out->name, sizeof(out->name), "%s", name);
	json_array_foreach(list, i, one) {
		if (!json_is_string(one) || prefix_parse(json_string_value(one), &out->prefix[i]) < 0)
			return false;
		out->prefixes++;
	}
	return true;
}

static void propose(struct hint *h, const struct map_site *site)
{
	struct msg op = {.type = MSG_TYPE_op_site};
	struct map *with = map_new(0);
	size_t len;
	uint8_t *bytes;

	with->version = 1;
	with->sites = 1;
	with->site[0] = *site;
	len = map_encoded_bytes(with);
	bytes = mem_new(len);
	map_encode(with, bytes);
	op.op_site.slot = 0xffff;
	op.op_site.map = (struct span){bytes, (uint32_t)len};
	order_propose(h, &op);
	mem_free(bytes);
	map_free(with);
}

json_t *hint_add_site_json(struct hint *h, const json_t *args, enum status *status)
{
	struct map_site site;
	enum status s;
	json_t *o;

	if (!take_site(args, &site))
		return admin_refuse(status, STATUS_INVALID,
		                    "say {\"id\", \"name\", \"prefixes\": [text]} of a site");
	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	s = catalog_can_add_site(h->catalog, &site);
	if (s == STATUS_BUSY && catalog_level(h->catalog) >= LEVEL_NAMED_SITES)
		return admin_refuse(status, s, "another site has its id or its name; an id is never used "
		                    "again: see distcloud site list");
	if (s == STATUS_BUSY)
		return admin_refuse(status, s, "another site has its id, its name or one of its prefixes; an "
		                    "id is never used again: see distcloud site list");
	if (s == STATUS_INVALID)
		return admin_refuse(status, s, "it needs a name, and prefixes until the upgrade is finished");
	if (s != STATUS_OK && s != STATUS_EXISTS)
		return admin_refuse(status, s, "there are as many sites as there can be");
	if (s == STATUS_OK)
		propose(h, &site);
	o = json_object();
	admin_put_bool(o, "changed", s == STATUS_OK);
	return o;
}
