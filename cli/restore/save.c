/* catalog save and catalog verify. */
#include "cli/commands/commands.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/base/files.h"
#include "cli/rescue/report.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

#define LOOK_EVERY (50 * NSEC_MSEC)
#define ANSWER_WITHIN NSEC_SEC
#define PART_BYTES_MAX (1u << 20)

static enum ctl_exit show(const struct ctl *c, const char *path, const char *what,
                          const struct catalog_image *im)
{
	enum ctl_exit code;
	json_t *o;

	if (!c->json) {
		printf("%s %s (%s): %s\n", ctl_shown(path), what, ctl_size_text(im->bytes), ctl_image_text(im));
		return CTL_OK;
	}
	o = json_object();
	admin_put(o, "cluster", im->cluster);
	admin_put(o, "incarnation", im->incarnation);
	admin_put(o, "index", im->index);
	admin_put(o, "level", im->level);
	admin_put(o, "time_ms", im->wall / NSEC_MSEC);
	admin_put(o, "server", im->server);
	admin_put(o, "files", im->files);
	admin_put(o, "bytes", im->bytes);
	code = ctl_print_json(o);
	json_decref(o);
	return code;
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
		json_t *reply = NULL;
		const int rc = ask(c->ask, h->id, h->addr, h->id, "stats", NULL, ANSWER_WITHIN, &reply);
		const json_t *vote = json_object_get(reply, "vote");

		leads = rc == 0 && json_is_true(json_object_get(vote, "leads"));
		if (rc == 0 && (leads || ctl_number(vote, "applied") > most)) {
			best = h;
			most = ctl_number(vote, "applied");
		}
		json_decref(reply);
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

/* Takes over `args`. NULL, with a message, if there is no answer. */
static json_t *ask_hint(const struct saving *s, const char *verb, json_t *args)
{
	json_t *reply = NULL;
	const struct config_hint *h = s->hint;
	const int rc = ask(s->c->ask, h->id, h->addr, h->id, verb, args, s->c->timeout, &reply);
	const char *why = rc == -EREMOTEIO ? ctl_text(reply, "error") : err_text(rc);

	json_decref(args);
	if (rc == 0)
		return reply;
	if (ctl_lacks_verb(reply))
		why = "it runs an older release; distcloud upgrade says what to do next";
	fail("hint server %" PRIu32 " gives no image: %s", h->id, ctl_shown(why));
	json_decref(reply);
	return NULL;
}

static json_t *order_image(const struct saving *s)
{
	json_t *reply = ask_hint(s, "backup", NULL);
	const json_int_t ticket = (json_int_t)ctl_number(reply, "ticket");

	while (reply && !ctl_number(reply, "time_ms")) {
		json_decref(reply);
		ask_pause(s->c->ask, LOOK_EVERY);
		reply = ask_hint(s, "backup", json_pack("{sI}", "ticket", ticket));
	}
	return reply;
}

static bool cannot_write(const struct saving *s)
{
	return fail("cannot write %s: %s", ctl_shown(s->path), err_text(-errno));
}

/* If the parts end early, the image is found truncated afterwards. */
static bool fetch(const struct saving *s, json_t *image)
{
	uint8_t *buffer = mem_new(PART_BYTES_MAX);
	bool good = true, more = true;

	for (uint64_t off = 0; good && more && off < ctl_number(image, "bytes");) {
		json_t *reply;
		struct span part;

		admin_put(image, "off", off);
		reply = ask_hint(s, "backup-read", json_incref(image));
		part = admin_get_hex(reply, "hex", buffer, PART_BYTES_MAX);
		good = reply && (write_all(s->fd, part.p, part.len, off) == 0 || cannot_write(s));
		more = part.len > 0;
		off += part.len;
		json_decref(reply);
	}
	mem_free(buffer);
	return good;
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
	json_t *image;
	bool good;

	s->hint = choose_hint(s->c);
	image = s->hint ? order_image(s) : NULL;
	good = image && fetch(s, image);
	json_decref(image);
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
	.operands = "FILE",
	.summary = "write an image of the catalog, for a tape",
	.help = catalog_save_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_catalog_save,
};

static const char catalog_verify_help[] =
	"usage: distcloud catalog verify FILE\n\n"
	"Verifies every checksum of an image, and says of which cluster and how old it is. It asks no\n"
	"server. Exit code 2 if it is damaged, truncated, or of another cluster than the configuration.\n"
	"For a core server's directory, or a folder of images, it names the newest one that is sound.\n";

const struct command command_catalog_verify = {
	.words = "catalog verify",
	.operands = "FILE",
	.summary = "check such an image",
	.help = catalog_verify_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.run = ctl_catalog_verify,
};
