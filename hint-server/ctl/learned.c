/* The [hint] sections may be out of date. The servers of this machine keep the cluster's list in their
 * directories, which the administrator may be allowed to read. */
#include "hint-server/ctl/commands.h"

#include "common/server/state_dir.h"
#include "common/topology/hint_list.h"

static void keep_newer(const char *dir, struct hint_list *newest)
{
	struct hint_list list;

	if (state_dir_read_hints(dir, &list) == 0 && list.version > newest->version)
		*newest = list;
}

static void find_newest(const struct config *config, const char *path, struct hint_list *newest)
{
	static struct config server;
	char file[CONFIG_PATH_MAX], why[512];

	if (config->kind)
		keep_newer(config->directory, newest);
	for (unsigned i = 0; i < config->servers; i++) {
		config_find_file(path, config->here[i].name, file);
		if (config_load_server(&server, file, config->here[i].name, 0, why, sizeof(why)) == 0)
			keep_newer(server.directory, newest);
	}
}

void ctl_add_learned_hints(struct config *config, const char *path)
{
	struct hint_list learned = {0};

	find_newest(config, path, &learned);
	for (unsigned i = 0; learned.n && i < config->hints; i++)
		config->hint[i].vote = hint_list_has_vote(&learned, config->hint[i].id);
	FOR_EACH_HINT(&learned, e) {
		unsigned i = 0;

		while (i < config->hints && config->hint[i].id != e->id)
			i++;
		if (i < config->hints || i == CONFIG_HINTS_MAX)
			continue;
		config->hint[config->hints++] =
			(struct config_hint){.id = e->id, .vote = e->vote, .site = e->site};
		memcpy(config->hint[i].addr, e->addr, ADDR_TEXT_MAX);
	}
}
