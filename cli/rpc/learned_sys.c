/* The [hint] sections may be out of date. The servers of this machine keep the cluster's list in their
 * directories, which the administrator may be allowed to read. */
#include "cli/rpc/rpc.h"

#include "common/base/blocking.h"
#include "common/base/clock.h"
#include "common/server/state_dir.h"
#include "common/topology/hint_list.h"

#include <stdio.h>
#include <unistd.h>

#define READ_WITHIN (500 * NSEC_MSEC)
#define LOOK_EVERY_US 200

static struct hint_list learned;

/* --- reading: a disk that hangs must not hold up the command that is to name it --- */

struct reading {
	char dir[CONFIG_PATH_MAX];
	struct hint_list list;
};

static void read_in_thread(void *data)
{
	struct reading *r = data;

	(void)!state_dir_read_hints(r->dir, &r->list); /* the list is empty then */
}

static struct blocking *begin_reading(const struct config *server)
{
	struct reading r = {0};

	snprintf(r.dir, sizeof(r.dir), "%s", server->directory);
	return blocking_start(read_in_thread, &r, sizeof(r));
}

static void keep_newer(struct blocking *b, nsec_t until)
{
	const struct reading *r = NULL;

	while (b && !(r = blocking_result(b)) && clock_boottime() < until)
		usleep(LOOK_EVERY_US);
	if (r && r->list.version > learned.version)
		learned = r->list;
	blocking_free(b);
}

static void find_newest(const struct config *config, const char *path)
{
	static struct config server;
	const nsec_t until = clock_boottime() + READ_WITHIN;
	struct blocking *reads[ARRAY_LEN(config->here) + 1];
	char file[CONFIG_PATH_MAX], why[512];
	unsigned n = 0;

	if (config->kind)
		reads[n++] = begin_reading(config);
	for (unsigned i = 0; i < config->servers; i++) {
		config_find_file(path, config->here[i].name, file);
		if (config_load_server(&server, file, config->here[i].name, 0, why, sizeof(why)) == 0)
			reads[n++] = begin_reading(&server);
	}
	learned = (struct hint_list){0};
	for (unsigned i = 0; i < n; i++)
		keep_newer(reads[i], until);
}

/* --- using it --- */

void ctl_add_learned_hints(struct config *config, const char *path)
{
	find_newest(config, path);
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

static bool take_learned_addresses(struct config *config)
{
	bool differ = false;

	for (struct config_hint *h = config->hint; h < config->hint + config->hints; h++) {
		const struct hint_entry *e = hint_list_find(&learned, h->id);

		if (!e || strcmp(e->addr, h->addr) == 0)
			continue;
		memcpy(h->addr, e->addr, ADDR_TEXT_MAX);
		differ = true;
	}
	return differ;
}

bool ctl_try_other_addresses(struct ctl *c)
{
	static const struct config *configured;
	static struct config other;

	if (c->config == &other) {
		c->config = configured;
	} else {
		other = *c->config;
		if (!take_learned_addresses(&other))
			return false;
		configured = c->config;
		c->config = &other;
	}
	for (unsigned i = 0; i < c->config->hints; i++)
		ask_redial(c->ask, c->config->hint[i].id, c->config->hint[i].addr);
	return true;
}
