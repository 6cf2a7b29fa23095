/* What a schedule leaves out, and that may be a disk. Names that begin with a dot are nobody's disks. */
#include "cli/snapshots/schedule.h"

#define LEFT_OUT_NAMED_MAX 20 /* in one directory */

static bool has_schedule(const struct schedules *all, bool each, const char *file)
{
	for (unsigned i = 0; i < all->n; i++)
		if (all->at[i].each == each && (!all->at[i].file[0] || strcmp(all->at[i].file, file) == 0))
			return true;
	return false;
}

/* A link to a name beside it adds nothing. */
static bool leads_away(const struct place *p, const char *name)
{
	char target[PATH_MAX] = "";

	return readlinkat(p->fd, name, target, sizeof(target) - 1) > 0 && strchr(target, '/');
}

/* The catalog tells the size, since stat() would ask the file's writer. */
static bool is_large(const struct place *p, const char *name)
{
	struct last_known known;

	return call_last_known(p->fd, name, &known) == 0 && known.size >= DISK_BYTES_MIN;
}

/* It has entries, and no schedule of its own. */
static bool is_forgotten(const struct place *p, const char *name)
{
	struct schedules own = {0};
	struct names names = {0};
	struct place below;
	bool is = false;

	if (guest_open(p, name, &below) == 0 && names_read(below.fd, &names) == 0 && names.n > 0)
		is = schedules_load(&below, &own) && own.n == 0;
	mem_free(own.at);
	names_free(&names);
	place_close(&below);
	return is;
}

/* NULL: nothing is missed. */
static const char *why_missed(const struct place *p, const struct dirent *e, bool each,
                              const struct schedules *own)
{
	if (e->d_type == DT_LNK && leads_away(p, e->d_name))
		return "a symbolic link";
	if (e->d_type == DT_BLK)
		return "a block device";
	if (each && e->d_type == DT_REG && !has_schedule(own, false, e->d_name) && is_large(p, e->d_name))
		return "in no guest's directory";
	if (!each && e->d_type == DT_DIR && !has_schedule(own, true, "") && is_forgotten(p, e->d_name))
		return "a subdirectory";
	return NULL;
}

bool covers_all(const struct place *p, bool each, const struct schedules *own)
{
	struct names names;
	unsigned missed = 0;

	if (names_read(p->fd, &names) < 0)
		return true; /* the turn fails, and says why */
	for (unsigned i = 0; i < names.n && missed < LEFT_OUT_NAMED_MAX; i++) {
		const char *why =
			names.entry[i]->d_name[0] == '.' ? NULL : why_missed(p, names.entry[i], each, own);

		if (why)
			missed += !fail("%s gets no snapshots, since it is %s",
			                shown(p->dir, names.entry[i]->d_name), why);
	}
	names_free(&names);
	return missed == 0;
}

/* False also if that is not known, as while the directory's host is partitioned. */
static bool lacks_schedule(const char *disk)
{
	const char *slash = strrchr(disk, '/');
	struct place p = {.given = disk,
	                  .dir = mem_printf("%.*s", (int)(slash - disk), disk),
	                  .file = mem_printf("%s", slash + 1)};
	bool lacks;

	p.fd = guest_open_quietly(p.dir);
	lacks = p.fd >= 0 && fstat(p.fd, &p.st) == 0 && schedules_covering(&p).n == 0;
	place_close(&p);
	return lacks;
}

bool covers_disks_elsewhere(const struct place *guest)
{
	const struct text_list disks = guest_disks_elsewhere(guest->fd, guest->dir);
	bool covers = true;

	FOR_EACH_IN(disk, &disks)
		if (lacks_schedule(disk))
			covers = fail("%s gets no snapshots, since it is in another directory than %s",
			              shown(disk, NULL), shown(guest->dir, NULL));
	return covers;
}
