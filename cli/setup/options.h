/* The options by which bootstrap and join describe this machine. */
#pragma once

#include "cli/base/command.h"

#define SETUP_STATE_DIR "/var/lib/distcloud" /* as in common/config/machine.c */
#define SETUP_DISKS_MAX 7 /* their ids end in 1 to 7, the hint server's in 8, the access server's in 9 */
#define SETUP_PLAIN_PATH \
	"a full path of up to 150 bytes, without spaces, quotes, hidden directories or any of #;:%"

extern const struct command_option setup_site, setup_address, setup_advertise, setup_data, setup_data_on,
	setup_mount, setup_no_mount, setup_page, setup_nfs, setup_nbd, setup_libvirt;
extern const struct command_option setup_name;                   /* of bootstrap */
extern const struct command_option setup_no_data, setup_witness; /* of join */

#define MACHINE_OPTIONS \
	&setup_site, &setup_address, &setup_advertise, &setup_data, &setup_data_on, &setup_mount, \
		&setup_no_mount, &setup_page, &setup_nfs, &setup_nbd, &setup_libvirt, &option_less_safety

#define MACHINE_HELP \
	"  --site NAME     its site; default: the one that has its network, or a new one named after it\n" \
	"  --address IP    where its servers listen; default: by its routes\n" \
	"  --advertise HOST  the name or address at which others reach it, if that differs\n" \
	"  --data DIR      an empty directory for data, once for each disk; default /srv/distcloud\n" \
	"  --data-on DIR   a slow disk for the data; the --data before it keeps journal and index\n" \
	"  --accept-less-safety  go on although two replicas of a block could share an SSD\n" \
	"  --mount DIR     where it mounts the datastore; default /datastore\n" \
	"  --no-mount      it does not mount the datastore\n" \
	"  --page NET,NET  serve the status page and metrics to these networks, on port 7280\n" \
	"  --nfs NET,NET   serve the datastore to NFS clients in these networks\n" \
	"  --nbd GROUP     serve disks by NBD to root and to the group of QEMU, such as libvirt-qemu\n" \
	"  --libvirt       give the mount a type that libvirt treats as shared storage, for migration\n"

struct setup_options {
	const char *site, *address, *advertise, *name;
	const char *mount; /* NULL: none, and without `nfs` no access server */
	const char *page, *nfs; /* the networks of their clients; NULL: it is not served */
	const char *nbd;        /* the group that may connect; NULL: it is not served */
	const char *data[SETUP_DISKS_MAX];
	const char *data_on[SETUP_DISKS_MAX]; /* of each of these; NULL: it has its data too */
	unsigned disks;
	bool witness, no_data, no_mount, libvirt;
	bool data_given;
};

/* Both fill in the defaults, and return NULL or what is wrong. The second takes the options from *o. */
const char *setup_read_options(const struct ctl *c, bool joins, struct setup_options *o);
const char *setup_finish_options(struct setup_options *o, bool joins);
bool setup_is_plain_path(const char *path); /* it needs no quotes in the configuration, nor in a unit */
