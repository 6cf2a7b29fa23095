#include "cli/host/hardware.h"

#include "common/base/mem.h"
#include "core-server/notes.h"

#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

bool hardware_measure(const struct config *core, struct hardware_disk *out)
{
	char *path = mem_printf("%s", core->directory), *at = path;
	struct statvfs fs;
	struct stat st;
	bool good;

	while (!(good = stat(at, &st) == 0) && errno == ENOENT && strlen(at) > 1)
		at = dirname(at);
	good = good && statvfs(at, &fs) == 0;
	if (good)
		*out = (struct hardware_disk){core->directory, core->own_site, core->capacity, st.st_dev,
		                              (uint64_t)fs.f_blocks * fs.f_frsize};
	mem_free(path);
	return good;
}

/* A container may show its own share there, unlike in sysinfo(). */
static uint64_t memory_bytes(void)
{
	FILE *f = fopen("/proc/meminfo", "re");
	uint64_t kib = 0;

	if (f && fscanf(f, "MemTotal: %" SCNu64, &kib) != 1)
		kib = 0;
	if (f)
		fclose(f);
	return kib << 10;
}

static const struct map *last_map(const struct notes *n)
{
	return n->maps ? n->map[n->maps - 1] : NULL;
}

static void take_newer(struct notes *newest, const char *dir)
{
	struct notes its;

	if (notes_load(&its, NOTES_ANY_DISK, dir) == 0 && its.maps &&
	    (!newest->maps || last_map(&its)->version > last_map(newest)->version)) {
		notes_free(newest);
		*newest = its;
	} else {
		notes_free(&its);
	}
}

void hardware_check(const struct config *servers, unsigned n, struct report *r)
{
	struct hardware h = {.memory = memory_bytes()};
	struct notes notes = {0};

	for (const struct config *c = servers; c < servers + n && h.disks < ARRAY_LEN(h.disk); c++) {
		if (c->kind != SERVER_CORE || !hardware_measure(c, &h.disk[h.disks]))
			continue;
		h.disks++;
		take_newer(&notes, c->directory);
	}
	h.map = last_map(&notes);
	hardware_judge(&h, r);
	notes_free(&notes);
}
