/* Fills the catalog of a hint server that does not run, by the catalog's own functions: millions of files in a
 * minute. They are in directories filled-0, filled-1 and so on. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#define FILES_IN_DIR 10000u /* by default */
#define MAP_BYTES ((uint64_t)16 << 30)

static struct span text(const char *s)
{
	return (struct span){(const uint8_t *)s, (uint32_t)strlen(s)};
}

static struct inode make(struct catalog *c, struct inode *dir, const char *name, uint32_t mode)
{
	struct inode i = {.mode = mode, .nlink = S_ISDIR(mode) ? 2 : 1, .parent = dir->ino, .mtime = 1};
	const struct map *map = c->map;

	i.ino = meta_new_file(c, 0);
	if (S_ISDIR(mode)) {
		i.cookie = COOKIE_FIRST - 1;
		dir->nlink++;
	} else {
		CHECK(new_file_place(c, &i, map, map->site[i.ino % map->sites].id, 0, 0));
		i.epoch = 1;
	}
	entry_add(c, dir, text(name), &i);
	inode_store(c, &i);
	c->meta.inodes++;
	return i;
}

static int fill_dir(struct catalog *c, unsigned number, unsigned files)
{
	struct inode root, dir;
	char name[64];
	int rc = catalog_begin(c);

	if (rc)
		return rc;
	CHECK(inode_load(c, FILE_ROOT, &root));
	snprintf(name, sizeof(name), "filled-%u", number);
	dir = make(c, &root, name, S_IFDIR | 0755);
	inode_store(c, &root);
	for (unsigned i = 0; i < files; i++) {
		snprintf(name, sizeof(name), "file-%u", i);
		(void)make(c, &dir, name, S_IFREG | 0644);
	}
	inode_store(c, &dir);
	return catalog_commit(c);
}

int main(int argc, char **argv)
{
	uint64_t used = 0, total, wanted = argc >= 3 ? strtoull(argv[2], NULL, 10) << 20 : 0;
	unsigned files = argc == 4 ? (unsigned)strtoul(argv[3], NULL, 10) : FILES_IN_DIR;
	struct catalog *c;
	struct kv *kv;
	int rc;

	if (!wanted || !files || argc > 4) {
		fprintf(stderr, "usage: names_fill DIRECTORY/catalog MIB [FILES-IN-A-DIRECTORY]\n");
		return 64;
	}
	rc = kv_open_lmdb(&kv, argv[1], MAP_BYTES);
	if (rc == 0)
		rc = catalog_open(&c, kv);
	for (unsigned i = 0; rc == 0 && used < wanted; i++) {
		rc = fill_dir(c, i, files);
		kv_space(kv, &used, &total);
	}
	if (rc) {
		fprintf(stderr, "names_fill: %s: %s\n", argv[1], err_text(rc));
		return 1;
	}
	printf("%u files\n", (unsigned)c->meta.files);
	catalog_close(c);
	kv_close(kv);
	return 0;
}
