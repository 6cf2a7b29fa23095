/* catalog save and catalog verify. */
#include "cli/commands/commands.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/base/files.h"
#include "cli/rescue/report.h"
#include "common/admin/verbs/catalog.h"
#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#define LOOK_EVERY (50 * NSEC_MSEC)
#define ANSWER_WITHIN NSEC_SEC

#define SAVED_CATALOG_FIELDS(X) \
	X(NUMBER, cluster) X(NUMBER, incarnation) X(NUMBER, index) X(NUMBER, level) X(NUMBER, time_ms) \
	X(ID, server) X(NUMBER, files) X(NUMBER, bytes)
SCHEMA(saved_catalog, SAVED_CATALOG_FIELDS);

static enum ctl_exit show(const struct ctl *c, const char *path, const char *what,
                          const struct catalog_image *im)
{
	const struct saved_catalog saved = {
		.cluster = im->cluster, .incarnation = im->incarnation, .index = im->index, .level = im->level,
		.time_ms = im->wall / NSEC_MSEC, .server = im->server, .files = im->files, .bytes = im->bytes};

	if (c->json)
		return PRINT_JSON(saved_catalog, &saved);
	printf("%s %s (%s): %s\n", ctl_shown(path), what, ctl_size_text(im->bytes), ctl_image_text(im));
	return CTL_OK;
}

/* The image that a restore would take from that directory. */
static enum ctl_exit verify_directory(const struct ctl *c, const char *dir, struct catalog_image_reading *r)
{
	char *catalog = mem_printf("%s/catalog/data.mdb", dir), *path = NULL;
	char *folder = mem_printf("%s/" CATALOG_IMAGE_FOLDER, dir);
	enum ctl_exit code = CTL_FAILED;

	if (access(catalog, F_OK) == 0)
		fail("%s is a hint server's directory: catalog restore without --confirm "
		     "checks its catalog. For its images, name %s", ctl_shown(dir), ctl_shown(folder));
	else if ((path = catalog_image_find(r, folder)) || (path = catalog_image_find(r, dir)))
		code = show(c, path, "is sound", &r->image);
	else
		fail("%s has no sound image%s: name a file to see what is wrong with "
		     "it", ctl_shown(dir), r->cluster ? " of this cluster" : "");
	mem_free(path);
	mem_free(folder);
	mem_free(catalog);
	return code;
}

/* It also works on a machine without a configuration. */
static enum ctl_exit ctl_catalog_verify(struct ctl *c, const char *path)
{
	static struct config config;
	struct catalog_image_reading r = {0};
	char why[512];
	struct stat st;

	if (access(c->config_path, F_OK) == 0 || c->config_given) {
		if (config_load(&config, c->config_path, why, sizeof(why)) < 0)
			return fail_with(CTL_FAILED, "%s; --config names the cluster's file", why);
		r.cluster = config.cluster;
	}
	if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		return verify_directory(c, path, &r);
	if (catalog_image_load(&r, path) == 0)
		return show(c, path, "is sound", &r.image);
	return fail_with(CTL_FAILED, "%s %s", ctl_shown(path), r.why);
}

/* --- save --- */

struct saving {
	struct ctl *c;
	const struct config_hint *hint;
	const char *path;
	int fd;
};

/* The leader, or else the one that has applied the most. */
static const struct config_hint *choose_hint(struct ctl *c)
{
	const struct config_hint *const end = c->config->hint + c->config->hints, *best = NULL;
	uint64_t most = 0;
	bool leads = false;

	for (const struct config_hint *h = c->config->hint; h < end; h++)
		ask_connect(c->ask, h->id, h->addr);
	for (const struct config_hint *h = c->config->hint; h < end && !leads; h++) {
		struct server_stats stats;

		if (CALL_AT(c->ask, h->id, h->addr, h->id, ANSWER_WITHIN, stats, NULL, &stats, NULL) < 0)
			continue;
		leads = stats.vote.leads;
		if (leads || stats.vote.applied > most) {
			best = h;
			most = stats.vote.applied;
		}
	}
	if (!best)
		fail("no hint server of %s answers with a catalog; distcloud status says "
		     "more. Earlier images lie in the folder " CATALOG_IMAGE_FOLDER " of each core server",
		     c->config_path);
	else if (!leads)
		ctl_warn("no leader answers, so this is the catalog of hint server %" PRIu32
		         ", which may lack the last changes", best->id);
	return best;
}

/* False, with a message, if there is no answer. */
static bool ask_hint(const struct saving *s, const struct admin_verb *verb, const void *in, void *out)
{
	struct admin_refusal refusal;
	const struct config_hint *h = s->hint;
	const int rc = rpc_call_at(s->c->ask, h->id, h->addr, h->id, s->c->timeout, verb, in, out, &refusal);
	const char *why = rc == -EREMOTEIO ? refusal.error : err_text(rc);

	if (refusal_lacks_verb(&refusal))
		why = "it runs an older release; distcloud upgrade says what to do next";
	return rc == 0 || fail("hint server %" PRIu32 " gives no image: %s", h->id, ctl_shown(why));
}

static bool order_image(const struct saving *s, struct catalog_backup *image)
{
	bool good = ask_hint(s, VERB_CALL(backup, NULL, image));
	const struct catalog_ticket in = {.ticket = image->ticket};

	while (good && !image->time_ms) {
		ask_pause(s->c->ask, LOOK_EVERY);
		good = ask_hint(s, VERB_CALL(backup, &in, image));
	}
	return good;
}

static bool cannot_write(const struct saving *s)
{
	return fail("cannot write %s: %s", ctl_shown(s->path), err_text(-errno));
}

/* If the parts end early, the image is found truncated afterwards. */
static bool fetch(const struct saving *s, const struct catalog_backup *image)
{
	struct backup_read_request in = {.time_ms = image->time_ms, .index = image->index};

	while (in.off < image->bytes) {
		CTL_ARENA_SCOPE;
		struct backup_read_reply part;

		if (!ask_hint(s, VERB_CALL(backup_read, &in, &part)))
			return false;
		if (part.bytes.len == 0)
			break;
		if (write_all(s->fd, part.bytes.p, part.bytes.len, in.off) != 0)
			return cannot_write(s);
		in.off += part.bytes.len;
	}
	return true;
}

static bool put_in_place(const struct saving *s, const char *aside)
{
	const int dir = parent_open(s->path);
	const bool good = (file_commit(s->fd, AT_FDCWD, aside, s->path) == 0 && (dir < 0 || fsync(dir) == 0)) ||
	                  cannot_write(s);

	shut(dir);
	return good;
}

static bool save(struct saving *s, const char *aside, struct catalog_image_reading *r)
{
	struct catalog_backup image;
	bool good;

	s->hint = choose_hint(s->c);
	good = s->hint && order_image(s, &image) && fetch(s, &image);
	if (good && catalog_image_load(r, aside) < 0)
		return fail("the image from hint server %" PRIu32 " %s; check its disk", s->hint->id, r->why);
	return good && put_in_place(s, aside);
}

/* An earlier file of that name stays until the new one is verified and durable. */
static enum ctl_exit ctl_catalog_save(struct ctl *c, const char *path)
{
	struct catalog_image_reading r = {.cluster = c->config->cluster};
	struct saving s = {.c = c, .path = path};
	struct stat st;
	char *aside;
	bool good;

	if (lstat(path, &st) == 0 && !S_ISREG(st.st_mode))
		return fail_with(CTL_FAILED, "%s is not a regular file: save to one, and copy that",
		                 ctl_shown(path));
	aside = mem_printf("%s.XXXXXX", path);
	s.fd = mkostemp(aside, O_CLOEXEC);
	good = s.fd >= 0 ? save(&s, aside, &r) : cannot_write(&s);
	shut(s.fd);
	if (s.fd >= 0 && !good)
		(void)unlink(aside);
	mem_free(aside);
	return good ? show(c, path, "is saved", &r.image) : CTL_FAILED;
}

static const char catalog_save_help[] =
	"usage: distcloud catalog save FILE\n\n"
	"Writes an image of the catalog as it is now: names, owners and where the blocks lie, but no data.\n"
	"It works on any machine, and without a leader. FILE is replaced only by an image that has been\n"
	"verified. Core servers keep recent images anyway; see reference/catalog.md in the manual.\n";

const struct command command_catalog_save = {
	.words = "catalog save",
	.effect = COMMAND_CHANGES,
	.operands = "FILE",
	.summary = "write an image of the catalog, for a tape",
	.help = catalog_save_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(saved_catalog),
	.run = ctl_catalog_save,
};

static const char catalog_verify_help[] =
	"usage: distcloud catalog verify FILE\n\n"
	"Verifies every checksum of an image, and says of which cluster and how old it is. It asks no\n"
	"server. Exit code 2 if it is damaged, truncated, or of another cluster than the configuration.\n"
	"For a core server's directory, or a folder of images, it names the newest one that is sound.\n";

const struct command command_catalog_verify = {
	.words = "catalog verify",
	.effect = COMMAND_READS,
	.operands = "FILE",
	.summary = "check such an image",
	.help = catalog_verify_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.results = RESULT(saved_catalog),
	.run = ctl_catalog_verify,
};
