/* What a rescue reads: the disks, and a catalog if there is one. */
#include "hint-server/ctl/rescue/private.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/mem.h"
#include "common/kv/kv_view.h"

#define UNPACKED_TIMES 8 /* LMDB's limit, as a multiple of the image; the file is sparse */
#define UNPACKED_MIN ((uint64_t)64 << 20)

/* --- the disks --- */

static bool open_disk(struct rescue *r, const char *dir)
{
	struct bare *b = &r->disk[r->disks++];
	char why[512];

	if (isatty(STDERR_FILENO))
		fprintf(stderr, "reading the index and the journal of %s\n", ctl_shown(dir));
	if (!bare_open(b, dir, why, sizeof(why)))
		return report_fail(r, "%s %s", ctl_shown(dir), why);
	if (b->cluster != r->disk[0].cluster)
		return report_fail(r, "%s is of cluster %" PRIu64 ", and %s of cluster %" PRIu64
		                   ": rescue one at a time", ctl_shown(dir), b->cluster,
		                   ctl_shown(r->disk[0].dir), r->disk[0].cluster);
	return true;
}

static int ascending(const void *a, const void *b)
{
	const file_id_t x = *(const file_id_t *)a, y = *(const file_id_t *)b;

	return x < y ? -1 : x > y;
}

static void add_files(struct rescue *r, struct bare *b)
{
	size_t room = r->files, n = r->files;

	bare_uses_index(b->dir);
	for (file_id_t file = 0; (file = bare_next_file(b, file));) {
		if (n == room) {
			room = 2 * room + 1024;
			r->file = mem_resize(r->file, room, sizeof(*r->file));
		}
		r->file[n++] = file;
	}
	bare_uses_index(NULL);
	if (n)
		qsort(r->file, n, sizeof(*r->file), ascending);
	r->files = 0;
	for (size_t i = 0; i < n; i++)
		if (i == 0 || r->file[i] != r->file[r->files - 1])
			r->file[r->files++] = r->file[i];
}

/* --- the catalog --- */

static void find_image(struct rescue *r, const struct bare *b)
{
	struct catalog_image_reading reading = {.cluster = b->cluster};
	char *folder = mem_printf("%s/" CATALOG_IMAGE_FOLDER, b->dir);
	char *path = catalog_image_find(&reading, folder);

	if (path && (!r->catalog_path || catalog_image_newer(&reading.image, &r->image))) {
		mem_free(r->catalog_path);
		r->catalog_path = path;
		r->image = reading.image;
	} else {
		mem_free(path);
	}
	mem_free(folder);
}

/* What is only in its Raft log is not seen: at most the last second. */
static bool open_hint_directory(struct rescue *r, const char *dir)
{
	char *path = mem_printf("%s/catalog", dir);
	struct catalog_stats stats;
	int rc;

	r->catalog_lock = bare_lock(dir);
	bare_uses_index(dir);
	rc = r->catalog_lock == -EBUSY ? -EBUSY : kv_open_read_only(&r->kv, path);
	if (rc == 0)
		rc = catalog_open(&r->catalog, r->kv);
	bare_uses_index(NULL);
	mem_free(path);
	if (rc == -EBUSY)
		return report_fail(r, "%s is in use by a server: stop that, or use distcloud catalog save",
		                   ctl_shown(dir));
	if (rc < 0)
		return report_fail(r, "%s has no catalog that can be read: %s; --image takes an image, or a "
		                   "hint server's directory", ctl_shown(dir), err_text(rc));
	catalog_get_stats(r->catalog, &stats);
	r->image = (struct catalog_image){.cluster = stats.cluster, .incarnation = stats.incarnation,
	                                  .index = catalog_applied(r->catalog), .files = stats.files};
	return stats.cluster == r->disk[0].cluster ||
	       report_fail(r, "%s is of cluster %" PRIu64 ", not of cluster %" PRIu64, ctl_shown(dir),
	                   stats.cluster, r->disk[0].cluster);
}

static bool take_given_image(struct rescue *r, const char *path)
{
	struct catalog_image_reading reading = {.cluster = r->disk[0].cluster};
	struct stat st;

	r->catalog_path = mem_printf("%s", path);
	if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		return open_hint_directory(r, path);
	if (catalog_image_load(&reading, path) < 0)
		return report_fail(r, "%s %s", ctl_shown(path), reading.why);
	r->image = reading.image;
	return true;
}

bool sources_open(struct rescue *r)
{
	unsigned n = 0;

	r->catalog_lock = -1;
	catalog_reply_init(&r->reply);
	while (r->c->arguments[n])
		n++;
	r->disk = mem_new_array(n, sizeof(*r->disk));
	r->choice.candidate = mem_new_array(n, sizeof(*r->choice.candidate));
	for (unsigned i = 0; i < n; i++)
		if (!open_disk(r, r->c->arguments[i]))
			return false;
	for (unsigned i = 0; i < n; i++) {
		add_files(r, &r->disk[i]);
		if (!r->c->image)
			find_image(r, &r->disk[i]);
	}
	return !r->c->image || take_given_image(r, r->c->image);
}

static void remove_in(const char *dir, const char *name)
{
	char *path = mem_printf("%s/%s", dir, name);

	(void)unlink(path);
	mem_free(path);
}

/* A large catalog does not fit into memory. Its files lose their names at once, so nothing is left of them. */
bool sources_load_catalog(struct rescue *r)
{
	struct catalog_image_reading reading = {.cluster = r->disk[0].cluster};
	const char *scratch = r->target.temporary;
	int rc;

	if (r->catalog || !r->catalog_path)
		return true;
	rc = kv_open_lmdb(&r->kv, scratch, ALIGN_UP(UNPACKED_MIN + UNPACKED_TIMES * r->image.bytes, 1u << 20));
	bare_watch_indexes();
	remove_in(scratch, "data.mdb");
	remove_in(scratch, "lock.mdb");
	(void)rmdir(scratch);
	if (rc < 0)
		return report_fail(r, "cannot unpack the image in %s: %s", ctl_shown(r->c->to), err_text(rc));
	reading.into = r->kv;
	if (catalog_image_load(&reading, r->catalog_path) < 0)
		return report_fail(r, "%s %s", ctl_shown(r->catalog_path), reading.why);
	rc = catalog_open(&r->catalog, r->kv);
	return rc == 0 || report_fail(r, "%s cannot be used: %s", ctl_shown(r->catalog_path), err_text(rc));
}

void sources_close(struct rescue *r)
{
	for (unsigned i = 0; i < r->disks; i++)
		bare_close(&r->disk[i]);
	for (unsigned i = 0; i < r->maps; i++)
		map_free(r->map[i]);
	if (r->catalog)
		catalog_close(r->catalog);
	kv_close(r->kv);
	if (r->catalog_lock >= 0)
		close(r->catalog_lock);
	catalog_reply_fini(&r->reply);
	mem_free(r->catalog_path);
	mem_free(r->choice.candidate);
	mem_free(r->map);
	mem_free(r->file);
	mem_free(r->disk);
}

/* --- questions --- */

const struct map *sources_map(struct rescue *r, uint64_t version)
{
	struct map *map;

	for (unsigned i = 0; i < r->disks; i++)
		if (notes_map(&r->disk[i].notes, version))
			return notes_map(&r->disk[i].notes, version);
	for (unsigned i = 0; i < r->maps; i++)
		if (r->map[i]->version == version)
			return r->map[i];
	if (!r->catalog || catalog_map_get(r->catalog, version, &map) < 0)
		return NULL;
	r->map = mem_resize(r->map, r->maps + 1, sizeof(struct map *));
	r->map[r->maps++] = map;
	return map;
}

bool sources_inode(struct rescue *r, file_id_t ino, struct catalog_inode *out)
{
	return r->catalog && catalog_inode(r->catalog, ino, out);
}

bool sources_deleted(struct rescue *r, file_id_t ino)
{
	struct catalog_stats stats;

	if (!r->catalog)
		return false;
	catalog_get_stats(r->catalog, &stats);
	return file_order(ino) <= stats.last_file && !catalog_id_owner(r->catalog, ino);
}

bool sources_ask(struct rescue *r, const struct msg *q, struct span *bytes, uint64_t *next)
{
	const int rc = catalog_query(r->catalog, q, &r->reply);
	const struct msg_r_bytes *answer = &r->reply.m.r_bytes; /* r_dirents has the same fields */

	if (rc < 0 || answer->status != STATUS_OK)
		return report_fail(r, "the catalog in %s is damaged (%s): use another one, with --image",
		                   ctl_shown(r->catalog_path),
		                   rc < 0 ? err_text(rc) : status_text((enum status)answer->status));
	*bytes = answer->bytes;
	if (next)
		*next = answer->next;
	return true;
}
