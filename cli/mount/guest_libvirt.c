/* The disks in a definition that `virsh dumpxml` has saved beside a guest's disks. This reads what libvirt
 * writes, and is no parser of XML: what it does not understand names no disk. */
#include "cli/base/files.h"
#include "cli/mount/calls.h"
#include "cli/mount/guest_disks.h"
#include "cli/mount/path.h"
#include "common/base/mem.h"

#include <ctype.h>
#include <dirent.h>
#include <stdlib.h>

#define DEFINITION_BYTES_MAX (1u << 20)
#define DEFINITIONS_MAX 8
#define DISKS_MAX 256u /* in one definition */

static const char *unescaped(const char *text, size_t len)
{
	static const char *const entities[] = {"&amp;", "&lt;", "&gt;", "&apos;", "&quot;"};
	char *out = arena_alloc(ctl_arena(), len + 1), *to = out;

	for (const char *at = text; at < text + len; to++) {
		size_t step = 1;

		*to = *at;
		for (unsigned i = 0; i < ARRAY_LEN(entities); i++)
			if (strncmp(at, entities[i], strlen(entities[i])) == 0) {
				*to = "&<>'\""[i];
				step = strlen(entities[i]);
			}
		at += step;
	}
	return out;
}

/* Of the tag that begins at `tag`; "" if it has none. `name` ends with its equals sign. */
static const char *attribute(const char *tag, const char *name)
{
	for (const char *at = tag; *at && *at != '>'; at++)
		if (isspace((unsigned char)*at) && strncmp(at + 1, name, strlen(name)) == 0) {
			const char *quote = at + 1 + strlen(name);
			const char *end = *quote == '\'' || *quote == '"' ? strchr(quote + 1, *quote) : NULL;

			return end ? unescaped(quote + 1, (size_t)(end - quote - 1)) : "";
		}
	return "";
}

/* The path of a <disk> that the guest can write, by file or by NBD; NULL if it is not on a datastore. Its
 * first <source> is its own, and later ones are of backing files. */
static const char *disk_path(const char *disk, const char *mount)
{
	const char *source = strstr(disk, "<source "), *path, *export;

	if (!source || strstr(disk, "<readonly") || strcmp(attribute(disk, "device="), "cdrom") == 0)
		return NULL;
	path = attribute(source, "file=");
	export = attribute(source, "name=");
	if (strncmp(export, "raw:/", 5) == 0 || strncmp(export, "qcow2:/", 7) == 0)
		path = arena_printf(ctl_arena(), "%s%s", mount, strchr(export, '/'));
	if (path[0] != '/')
		return NULL;
	path = arena_take_text(ctl_arena(), ctl_absolute_path(path));
	return ctl_is_on_mount(path) ? path : NULL;
}

/* A host may have several mounts of one datastore. */
static bool is_in(const char *dir, const char *path)
{
	struct arena *a = ctl_arena();

	return strcmp(arena_take_text(a, ctl_datastore_path(dir)),
	              arena_take_text(a, ctl_datastore_path(arena_printf(a, "%s/..", path)))) == 0;
}

/* A definition without a disk in `dir` is another guest's, as in a copy that was restored elsewhere. */
static struct text_list named_elsewhere(char *xml, const char *dir)
{
	char *mount = ctl_mount_of(dir), *at = mount ? strstr(xml, "<devices>") : NULL, *end;
	struct text_list elsewhere = {0};
	bool is_own = false;

	for (unsigned n = 0;
	     n < DISKS_MAX && at && (at = strstr(at, "<disk ")) && (end = strstr(at, "</disk>"));
	     n++, at = end + 1) {
		const char *path;

		*end = '\0';
		path = disk_path(at, mount);
		if (path && is_in(dir, path))
			is_own = true;
		else if (path)
			LIST_APPEND(ctl_arena(), &elsewhere, path);
	}
	mem_free(mount);
	return is_own ? elsewhere : (struct text_list){0};
}

static int is_definition(const struct dirent *e)
{
	const char *ending = strrchr(e->d_name, '.');

	return e->d_type == DT_REG && ending && strcmp(ending, ".xml") == 0;
}

struct text_list libvirt_disks_elsewhere(int fd, const char *dir)
{
	struct dirent **entries = NULL;
	const int n = scandirat(fd, ".", &entries, is_definition, alphasort);
	struct text_list disks = {0};

	for (int i = 0; i < n; i++) {
		struct span xml = {0};

		if (i < DEFINITIONS_MAX && disks.n == 0 && !call_has_silent_writer(fd, entries[i]->d_name) &&
		    plain_read(fd, entries[i]->d_name, DEFINITION_BYTES_MAX, &xml) == 0)
			disks = named_elsewhere(
				arena_printf(ctl_arena(), "%.*s", (int)xml.len, (const char *)xml.p), dir);
		span_free(&xml);
		free(entries[i]);
	}
	free(entries);
	return disks;
}
