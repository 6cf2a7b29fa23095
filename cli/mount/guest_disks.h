/* The disks that a guest has in other directories of the datastore, as it has with disks in two classes.
 * Snapshots, backups and groups of local durability take one directory for the whole guest. Only its saved
 * definition tells otherwise: libvirt's XML beside its disks, or the plug-in's copy of its configuration in
 * Proxmox VE. Names from there are only text, and no disk is looked up (trap S12).
 *
 * `fd` is the guest's open directory, and `dir` its real path. Results are in ctl_arena(). */
#pragma once

#include "cli/base/ctl.h"

#define CONFIG_BYTES_MAX (16u << 20)

/* --- guest_proxmox.c --- */

struct proxmox_disk {
	const char *key, *volume; /* "scsi0", and "STORAGE:VMID/NAME" */
	bool in_own_storage;
	const char *images; /* of its storage, relative to this one; "" if that has another type */
};
DEFINE_LIST(proxmox_disk_list, struct proxmox_disk);

/* span_free() it. -ENOTDIR: it is no guest of Proxmox VE. -EPERM: others than root could have written it. */
MUST_CHECK int proxmox_config_read(int fd, const char *dir, struct span *out);
bool proxmox_config_disks(struct span text, struct proxmox_disk_list *out); /* false: it is damaged */
struct text_list proxmox_disks_elsewhere(int fd, const char *dir);

/* --- guest_libvirt.c --- */

enum guest_part_kind { GUEST_PART_DISK, GUEST_PART_UEFI_VARIABLES, GUEST_PART_TPM_STATE };

/* Something in which a guest keeps state. */
struct guest_part {
	enum guest_part_kind kind;
	const char *source; /* a path, or what else the definition calls it; "": the host chooses the place */
	bool is_on_datastore;
	bool may_be_here; /* a volume with the name of a file in the directory, but in a pool of another name */
};
DEFINE_LIST(guest_part_list, struct guest_part);

struct guest_part_list libvirt_parts_elsewhere(int fd, const char *dir); /* all that are not in `dir` */
struct text_list libvirt_disks_elsewhere(int fd, const char *dir); /* only disks, and only on the datastore */

/* --- guest_disks.c --- */

struct text_list guest_disks_elsewhere(int fd, const char *dir); /* their paths on this machine */
/* Opens a directory on a mount, unless that could fence a partitioned host. Only root can. */
MUST_CHECK int guest_open_quietly(const char *dir);
/* Prints a notice for each. `consequence` is a sentence in which "it" is that disk. */
void guest_notice_elsewhere(int fd, const char *dir, const char *consequence);
/* The same for commands that need no mount: `paths` are on a mount or within the datastore. It says nothing if
 * this machine has no mount, and waits only some seconds for one that hangs. */
void guests_notice_elsewhere(const struct text_list *paths, const char *consequence);
