/* What a command needs before its first question: the configuration, hint servers and keys. */
#include "cli/rpc/rpc.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

#include <libgen.h>
#include <stdio.h>

/* A cluster in the clear needs none, so a failure is told only to whom nobody answers (leader.c). */
void ctl_load_keys(struct ctl *c)
{
	struct ctl_keys *k = mem_new(sizeof(*k));
	char *path = mem_printf("%s", c->config_path);

	snprintf(k->dir, sizeof(k->dir), "%s/admin-%" PRIu64, dirname(path), c->config->cluster);
	mem_free(path);
	c->keys = k;
	if (keyring_load(&k->ring, k->dir, k->unread, sizeof(k->unread)) == 0)
		ask_use_keys(c->ask, &k->ring, k->dir);
}

enum ctl_exit ctl_with_cluster(struct ctl *c, unsigned flags,
                               enum ctl_exit (*run)(struct ctl *c, const char *argument))
{
	static struct config config;
	enum ctl_exit code;
	char why[512];
	int rc;

	rc = config_load(&config, c->config_path, why, sizeof(why));
	if (rc < 0) {
		const bool unset = rc == -ENOENT && !c->config_given;

		return fail_with(
			CTL_FAILED, "%s; %s--config names the cluster's file", why,
			unset ? "if this machine is in no cluster yet, distcloud bootstrap begins one and "
				"distcloud join enters one; otherwise "
			      : "");
	}
	for (unsigned i = 0; i < config.doubts; i++)
		ctl_warn("%s", config.doubt[i]);
	log_init("distcloud", LOG_ERROR);
	if (!(flags & COMMAND_NO_HINTS))
		ctl_add_learned_hints(&config, c->config_path);
	c->config = &config;
	rc = ask_new(&c->ask, config.cluster, c->config_path, NULL);
	if (rc < 0)
		return fail_with(CTL_FAILED, "cannot start: %s", err_text(rc));
	ask_use_shortcuts(c->ask, &config);
	ctl_load_keys(c);
	if (ctl_member_of(c) && flags & COMMAND_WHOLE_CLUSTER) {
		fail(NOT_FOR_MEMBERS);
		code = CTL_FAILED;
	} else {
		code = run(c, c->arguments[0]);
	}
	ask_free(c->ask);
	mem_free(c->keys);
	return code;
}
