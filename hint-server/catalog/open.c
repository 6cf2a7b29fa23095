/* Making a catalog, opening it, and reading what it keeps in memory. */
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/projects/usage.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

#include "common/base/mem.h"

static int format_fill(struct catalog *c, const struct catalog_seed *seed)
{
	const int rc = meta_format(c, seed);

	if (rc < 0)
		return rc;
	if (catalog_level(c) >= LEVEL_QUORUMS)
		policy_begin(c);
	meta_changed(c);
	return meta_flush(c);
}

int catalog_format(struct kv *kv, const struct catalog_seed *seed)
{
	struct catalog c = {.kv = kv};
	int rc;

	if (meta_exists(&c))
		return -EEXIST;
	rc = kv_begin(kv);
	if (rc < 0)
		return rc;
	rc = format_fill(&c, seed);
	map_free(c.map);
	mem_free(c.scratch);
	if (rc < 0) {
		kv_abort(kv);
		return rc;
	}
	return kv_commit(kv);
}

int catalog_open(struct catalog **out, struct kv *kv)
{
	struct catalog *c = mem_new(sizeof(*c));
	int rc;

	c->kv = kv;
	rc = catalog_reload(c);
	if (rc < 0) {
		catalog_close(c);
		return rc;
	}
	*out = c;
	return 0;
}

void catalog_close(struct catalog *c)
{
	if (c->batch)
		kv_abort(c->kv);
	map_free(c->map);
	map_cache_drop(c);
	mem_free(c->ending);
	mem_free(c->given);
	mem_free(c->scratch);
	mem_free(c);
}

int catalog_reload(struct catalog *c)
{
	int rc;

	CHECK(!c->batch);
	rc = records_read(c);
	if (rc == 0)
		rc = refill_read(c);
	if (rc == 0)
		rc = policy_read(c);
	if (rc == 0)
		rc = groups_read(c);
	if (rc == 0)
		rc = projects_read(c);
	if (rc == 0)
		rc = restored_read(c);
	return rc < 0 ? rc : accept_read(c);
}

void catalog_set_watch(struct catalog *c, const struct catalog_watch *watch, void *ctx)
{
	c->watch = watch;
	c->watch_ctx = ctx;
}
