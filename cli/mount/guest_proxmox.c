/* The disks of a guest of Proxmox VE. Its directory is STORAGE/images/VMID, and the plug-in keeps a copy of its
 * configuration in STORAGE/guests/VMID.json (Copies.pm). */
#include "cli/base/files.h"
#include "cli/mount/calls.h"
#include "cli/mount/guest_disks.h"
#include "cli/mount/path.h"
#include "common/base/mem.h"

#include <fcntl.h>
#include <regex.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROXMOX_DISK "^(ide|sata|scsi|virtio|efidisk|tpmstate|rootfs|mp|unused)[0-9]*: *"

#define PROXMOX_STORAGE_FIELDS(X) X(TEXT, name, MAP_KEY) X(TEXT, path, OPTIONAL) X(TEXT, images, OPTIONAL)
SCHEMA(proxmox_storage, PROXMOX_STORAGE_FIELDS);

#define PROXMOX_GUEST_FIELDS(X) X(TEXT, config) X(MAP(proxmox_storage), storages, OPTIONAL)
SCHEMA(proxmox_guest, PROXMOX_GUEST_FIELDS);

static const char *vmid_of(const char *dir)
{
	return strrchr(dir, '/') + 1;
}

static int storage_open(int fd, const char *dir)
{
	const char *vmid = vmid_of(dir);

	return vmid[strspn(vmid, "0123456789")] ? -ENOTDIR : dir_open(fd, "../..");
}

/* A configuration can name programs that root runs, so it counts only if nobody else can have written it. */
int proxmox_config_read(int fd, const char *dir, struct span *out)
{
	const int storage = storage_open(fd, dir), guests = storage < 0 ? storage : dir_open(storage, "guests");
	const char *name = arena_printf(ctl_arena(), "%s.json", vmid_of(dir));
	int rc = -ENOTDIR;
	struct stat own, st;

	*out = (struct span){0};
	if (guests >= 0 && fstat(fd, &own) == 0 && fstat(guests, &st) == 0 && st.st_dev == own.st_dev &&
	    faccessat(guests, "cluster", F_OK, AT_SYMLINK_NOFOLLOW) == 0)
		rc = st.st_uid == 0 && !(st.st_mode & 077) ? plain_read(guests, name, CONFIG_BYTES_MAX, out)
		                                           : -EPERM;
	else if (guests < 0 && guests != -ENOENT && guests != -ELOOP)
		rc = guests;
	shut(guests);
	shut(storage);
	return rc;
}

static const char *up_to(const char *text, const char *ends)
{
	return arena_printf(ctl_arena(), "%.*s", (int)strcspn(text, ends), text);
}

static void add_disk(const struct proxmox_guest *copy, const char *line, const char *value,
                     struct proxmox_disk_list *disks)
{
	const char *named = strstr(value, "file=") ? strstr(value, "file=") : strstr(value, "volume=");
	const char *volume = up_to(named ? strchr(named, '=') + 1 : value, ","), *name = up_to(volume, ":");
	const struct proxmox_storage *storage = MAP_FIND(&copy->storages, name);

	LIST_NEW(ctl_arena(), disks, .key = up_to(line, ":"), .volume = volume,
	         .in_own_storage = storage && strcmp(storage->path, ".") == 0,
	         .images = storage ? storage->images : "");
}

/* Snapshots and pending changes follow in sections of their own. */
bool proxmox_config_disks(struct span text, struct proxmox_disk_list *out)
{
	struct proxmox_guest copy;
	char *rest = NULL;
	regmatch_t match;
	regex_t disk;

	*out = (struct proxmox_disk_list){0};
	if (!FROM_JSON_TEXT(proxmox_guest, ctl_arena(), text.p, text.len, &copy) || !copy.config[0])
		return false;
	CHECK(regcomp(&disk, PROXMOX_DISK, REG_EXTENDED) == 0);
	for (char *line = strtok_r(arena_text(ctl_arena(), copy.config), "\n", &rest); line && *line != '[';
	     line = strtok_r(NULL, "\n", &rest))
		if (regexec(&disk, line, 1, &match, 0) == 0 && !strstr(line, "media=cdrom"))
			add_disk(&copy, line, line + match.rm_eo, out);
	regfree(&disk);
	return true;
}

/* The node that has written the copy may be partitioned. */
static bool may_be_read(int fd, const char *dir)
{
	const int storage = storage_open(fd, dir);
	const bool may =
		storage >= 0 && !call_has_silent_writer(storage, "guests") &&
		!call_has_silent_writer(storage, arena_printf(ctl_arena(), "guests/%s.json", vmid_of(dir)));

	shut(storage);
	return may;
}

struct text_list proxmox_disks_elsewhere(int fd, const char *dir)
{
	struct arena *a = ctl_arena();
	struct proxmox_disk_list disks = {0};
	struct text_list paths = {0};
	struct span text = {0};

	if (may_be_read(fd, dir) && proxmox_config_read(fd, dir, &text) == 0)
		(void)proxmox_config_disks(text, &disks);
	span_free(&text);
	FOR_EACH_IN(disk, &disks) {
		const char *name = strrchr(disk->volume, '/'), *path;

		if (!name || disk->in_own_storage || !disk->images[0] || strncmp(disk->key, "unused", 6) == 0)
			continue;
		path = arena_printf(a, "%s/../../%s/%s%s", dir, disk->images, vmid_of(dir), name);
		LIST_APPEND(a, &paths, arena_take_text(a, ctl_absolute_path(path)));
	}
	return paths;
}
