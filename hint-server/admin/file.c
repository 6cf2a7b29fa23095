/* What `distcloud file show` prints of one file. Complete only on the leader. */
#include "common/server/admin.h"
#include "common/wire/snapshot.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/path.h"

#include <sys/stat.h>

#define STALE_RUNS_SHOWN_MAX 1000u
#define PATH_SHOWN_BYTES 4096
#define ENTRIES_OF_ONE 1000000u /* takes half a second, and only for whoever asks for this name */

static void add_state(struct arena *a, struct text_list *list, const struct catalog_inode *i)
{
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
			LIST_APPEND(a, list, states[k].name);
}

static void add_stale_runs(struct hint *h, struct arena *a, struct regular_file *o,
                           const struct catalog_inode *i)
{
	const uint16_t *site = health_file_sites(h, i, (uint16_t[SLOTS]){0});
	struct stale_map stale;

	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	for (unsigned n = 0; n < stale.n && n < STALE_RUNS_SHOWN_MAX; n++)
		for (unsigned k = 0; k < SLOTS; k++)
			if (stale.runs[n].mask >> k & 1)
				LIST_NEW(a, &o->stale_runs, .site = arena_text(a, hint_site_name(h, site[k])),
				         .first = stale.runs[n].first, .last = stale.runs[n].last);
	for (unsigned k = 0; k < stale.servers_n; k++)
		numbers_append(a, &o->stale_servers, stale.servers[k]);
	stale_fini(&stale);
}

struct quorum_report file_quorum_report(struct hint *h, struct arena *a, const struct catalog_inode *i)
{
	struct catalog_layout file = {0};
	struct quorum_report o = {0};

	(void)catalog_layout(h->catalog, i, &file);
	FOR_EACH_SLOT_SET(slots, file.quorums) {
		struct replica_set *quorum = LIST_NEW(a, &o.sets, 0);

		for (unsigned k = 0; k < SLOTS; k++)
			if (slots >> k & 1)
				numbers_append(a, &quorum->replicas, k);
	}
	for (unsigned k = 0; k < SLOTS; k++)
		if (slots_first_in_site(file.site, k) &&
		    quorums_depend_on(file.quorums, file.site, file.site[k]))
			LIST_APPEND(a, &o.alone, arena_text(a, hint_site_name(h, file.site[k])));
	return o;
}

/* True if the replica that moved here last is still incomplete. */
static bool is_moving(struct hint *h, const struct catalog_inode *i)
{
	const uint32_t moved[SLOTS] = {i->fields.moved0, i->fields.moved1, i->fields.moved2};
	const uint16_t *site = health_file_sites(h, i, (uint16_t[SLOTS]){0});
	uint32_t last = slots_last_move(moved);
	struct stale_map stale;
	bool moving = false;

	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	for (unsigned n = 0; n < stale.n && last > 0; n++)
		for (unsigned k = 0; k < SITES_WANTED; k++) {
			const unsigned fourth = site[k] ? slots_in_site(site, site[k]) & ~SLOTS_STORED : 0;

			moving |= moved[k] == last && stale.runs[n].mask & (1u << k | fourth);
		}
	stale_fini(&stale);
	return moving;
}

static struct regular_file describe_data(struct hint *h, struct arena *a, const struct catalog_inode *i)
{
	const uint16_t *site = health_file_sites(h, i, (uint16_t[SLOTS]){0});
	struct regular_file o = {.home = arena_text(a, hint_site_name(h, site[0])), .epoch = i->fields.epoch,
	                         .block_bytes = (uint64_t)1 << i->fields.block_shift, .map = i->fields.map,
	                         .quorums = file_quorum_report(h, a, i), .moving = is_moving(h, i)};
	struct catalog_session s = {0};
	uint64_t accepted;

	for (unsigned k = 0; k < SLOTS && site[k]; k++)
		LIST_APPEND(a, &o.sites, arena_text(a, hint_site_name(h, site[k])));
	if (catalog_accepted(h->catalog, i->fields.ino, &accepted))
		FIELD_SET(&o, loss_accepted_in_epoch, accepted);
	if (i->holder)
		(void)catalog_session(h->catalog, i->holder, &s);
	o.holder = s.server;
	add_stale_runs(h, a, &o, i);
	return o;
}

static enum file_type type_of(uint32_t mode)
{
	return S_ISDIR(mode) ? FILE_TYPE_DIRECTORY : S_ISREG(mode) ? FILE_TYPE_REGULAR
	     : S_ISLNK(mode) ? FILE_TYPE_SYMLINK : FILE_TYPE_SPECIAL;
}

bool file_run_show(struct admin_call *call, const struct file_request *in, struct file_reply *out)
{
	struct hint *h = call->ctx;
	const char *path = in->has.path ? in->path : NULL;
	unsigned entries = ENTRIES_OF_ONE;
	char found[PATH_SHOWN_BYTES];
	struct catalog_inode i;

	if (in->ino && catalog_path_of(h->catalog, in->ino, found, sizeof(found), &entries) == 0)
		path = arena_text(call->arena, found);
	if (!path)
		return in->ino ? admin_reject(call, STATUS_NOT_FOUND, "no such inode, or no name of it is left")
		               : admin_reject(call, STATUS_INVALID, "no path given");
	if (!admin_lookup(call, path, &i))
		return false;
	*out = (struct file_reply){.ino = i.fields.ino, .type = type_of(i.fields.mode), .size = i.fields.size,
	                           .nlink = i.fields.nlink, .path = path,
	                           .group = durability_of_file(h, call->arena, i.fields.ino)};
	add_state(call->arena, &out->state, &i);
	if (S_ISREG(i.fields.mode))
		out->data = describe_data(h, call->arena, &i);
	return true;
}
