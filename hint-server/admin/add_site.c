/* Adds sites after the cluster was formatted, and says what is against it. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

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

bool sites_run_add(struct admin_call *call, const struct site_spec *in, struct change_reply *out)
{
	struct hint *h = call->ctx;
	const struct map_site *alike;
	struct map_site site;
	enum status s;

	if (!site_spec_parse(in, &site))
		return admin_reject(call, STATUS_INVALID,
		                    "say {\"id\", \"name\", \"prefixes\": [text]} of a site");
	if (!h->leader->elected || !h->leader->ready)
		return reject_not_leader(call);
	s = catalog_can_add_site(h->catalog, &site);
	if (s == STATUS_BUSY && catalog_level(h->catalog) >= LEVEL_NAMED_SITES)
		return admin_reject(call, s, "another site has its id or its name; an id is never used "
		                    "again: see distcloud site list");
	if (s == STATUS_BUSY)
		return admin_reject(call, s, "another site has its id, its name or one of its prefixes; an "
		                    "id is never used again: see distcloud site list");
	if (s == STATUS_INVALID)
		return admin_reject(call, s, "it needs a name, and prefixes until the upgrade is finished");
	if (s != STATUS_OK && s != STATUS_EXISTS)
		return admin_reject(call, s, "there are as many sites as there can be");
	/* The catalog does not refuse this, since it has to replay the logs of earlier releases. */
	alike = site_in_other_case(catalog_map(h->catalog)->site, catalog_map(h->catalog)->sites, site.name);
	if (s == STATUS_OK && alike)
		return admin_reject(call, STATUS_BUSY, "its name differs only in case from that of site %s: "
		                    "use that site, or choose another name", alike->name);
	if (s == STATUS_OK)
		propose(h, &site);
	out->changed = s == STATUS_OK;
	return true;
}
