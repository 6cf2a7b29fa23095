/* What `distcloud file show` prints of one file, as JSON. Complete only on the leader. */
#include "common/server/admin.h"
#include "common/wire/snapshot.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/path.h"

#include <sys/stat.h>

#define STALE_RUNS_SHOWN_MAX 1000u

static void add_state(json_t *root, const struct catalog_inode *i)
{
	json_t *list = json_array();
	const struct {
		bool is;
		const char *name;
	} states[] = {
		{i->fields.state & INODE_CLEAN, "clean"},
		{i->fields.state & INODE_HELD, "held"},
		{i->fields.state & INODE_STALE, "stale"},
		{i->fields.state & INODE_ORPHAN, "orphan"},
		{i->unclean, "unclean"},
		{i->recovering, "recovering"},
		{i->fields.sharing & SHARING_SNAPSHOT, "snapshot"},
		{i->fields.sharing & SHARING_CLONE, "clone"},
	};

	for (size_t k = 0; k < ARRAY_LEN(states); k++)
		if (states[k].is)
			(void)json_array_append_new(list, json_string(states[k].name));
	(void)json_object_set_new(root, "state", list);
}

static void add_stale_runs(struct hint *h, json_t *root, const struct catalog_inode *i)
{
	const uint16_t site[REPLICAS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	json_t *list = json_array(), *servers = json_array();
	struct stale_map stale;
	struct stale_run run;

	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	for (unsigned n = 0; n < stale.n && n < STALE_RUNS_SHOWN_MAX; n++) {
		run = stale.runs[n];
		for (unsigned k = 0; k < REPLICAS; k++) {
			json_t *o;

			if (!(run.mask >> k & 1))
				continue;
			o = json_object();
			admin_put(o, "first", run.first);
			admin_put(o, "last", run.last);
			admin_put_text(o, "site", hint_site_name(h, site[k]));
			(void)json_array_append_new(list, o);
		}
	}
	for (unsigned k = 0; k < stale.servers_n; k++)
		(void)json_array_append_new(servers, json_integer(stale.servers[k]));
	stale_fini(&stale);
	(void)json_object_set_new(root, "stale_runs", list);
	(void)json_object_set_new(root, "stale_servers", servers);
}

void file_add_quorums(struct hint *h, json_t *root, const struct catalog_inode *i)
{
	json_t *list = json_array(), *alone = json_array();
	struct catalog_layout file = {0};

	(void)catalog_layout(h->catalog, i, &file);
	FOR_EACH_SLOT_SET(slots, file.quorums) {
		json_t *quorum = json_array();

		for (unsigned k = 0; k < REPLICAS; k++)
			if (slots >> k & 1)
				(void)json_array_append_new(quorum, json_integer(k));
		(void)json_array_append_new(list, quorum);
	}
	for (unsigned k = 0; k < REPLICAS; k++)
		if (slots_first_in_site(file.site, k) &&
		    quorums_depend_on(file.quorums, file.site, file.site[k]))
			(void)json_array_append_new(alone, json_string(hint_site_name(h, file.site[k])));
	(void)json_object_set_new(root, "quorums", list);
	(void)json_object_set_new(root, "alone", alone);
}

/* True if the replica that moved here last is still incomplete. */
static bool is_moving(struct hint *h, const struct catalog_inode *i)
{
	const uint32_t moved[REPLICAS] = {i->fields.moved0, i->fields.moved1, i->fields.moved2};
	uint32_t last = MAX(moved[0], MAX(moved[1], moved[2]));
	struct stale_map stale;
	bool moving = false;

	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	for (unsigned n = 0; n < stale.n && last > 0; n++)
		for (unsigned k = 0; k < REPLICAS; k++)
			moving |= moved[k] == last && (stale.runs[n].mask >> k & 1);
	stale_fini(&stale);
	return moving;
}

static void add_data(struct hint *h, json_t *root, const struct catalog_inode *i)
{
	const uint16_t site[REPLICAS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	struct catalog_session s = {0};
	json_t *sites = json_array();
	uint64_t accepted;

	for (unsigned k = 0; k < REPLICAS && site[k]; k++)
		(void)json_array_append_new(sites, json_string(hint_site_name(h, site[k])));
	(void)json_object_set_new(root, "sites", sites);
	admin_put_text(root, "home", hint_site_name(h, site[0]));
	admin_put(root, "block_bytes", (uint64_t)1 << i->fields.block_shift);
	admin_put(root, "epoch", i->fields.epoch);
	if (catalog_accepted(h->catalog, i->fields.ino, &accepted))
		admin_put(root, "loss_accepted_in_epoch", accepted);
	admin_put(root, "map", i->fields.map);
	if (i->holder)
		(void)catalog_session(h->catalog, i->holder, &s);
	admin_put(root, "holder", s.server);
	add_stale_runs(h, root, i);
	file_add_quorums(h, root, i);
	admin_put_bool(root, "moving", is_moving(h, i));
}

static const char *type_name(uint32_t mode)
{
	return S_ISDIR(mode) ? "directory" : S_ISREG(mode) ? "file" : S_ISLNK(mode) ? "symlink"
	     : "special";
}

json_t *hint_file_json(struct hint *h, struct span path)
{
	struct catalog_inode i;
	json_t *root;
	uint64_t ino;

	if (catalog_path(h->catalog, path, &ino) || !catalog_inode(h->catalog, ino, &i))
		return NULL;
	root = json_object();
	admin_put(root, "ino", ino);
	admin_put_text(root, "type", type_name(i.fields.mode));
	admin_put(root, "size", i.fields.size);
	admin_put(root, "nlink", i.fields.nlink);
	add_state(root, &i);
	if (S_ISREG(i.fields.mode))
		add_data(h, root, &i);
	durability_add_file(h, root, ino);
	return root;
}
