/* The commands by which machines and disks come and go, as main.c sees them. */
#pragma once

#include "cli/commands/commands.h"

#define SETUP_STATE_DIR "/var/lib/distcloud" /* as in common/config/machine.c */
#define SETUP_DISKS_MAX 7 /* their ids end in 1 to 7, the hint server's in 8, the access server's in 9 */

/* Rows for getopt_long(). */
enum { SETUP_SITE = 256, SETUP_ADDRESS, SETUP_NAME, SETUP_DATA, SETUP_MOUNT, SETUP_NO_DATA, SETUP_NO_MOUNT,
       SETUP_WITNESS, SETUP_VALID, SETUP_ADVERTISE, SETUP_PROJECT, SETUP_PAGE, SETUP_YES, SETUP_OPTIONS_END };
#define SETUP_OPTIONS \
	{"site", 1, NULL, SETUP_SITE}, {"address", 1, NULL, SETUP_ADDRESS}, {"name", 1, NULL, SETUP_NAME}, \
	{"data", 1, NULL, SETUP_DATA}, {"mount", 1, NULL, SETUP_MOUNT}, {"no-data", 0, NULL, SETUP_NO_DATA}, \
	{"no-mount", 0, NULL, SETUP_NO_MOUNT}, {"witness", 0, NULL, SETUP_WITNESS}, \
	{"valid", 1, NULL, SETUP_VALID}, {"advertise", 1, NULL, SETUP_ADVERTISE}, \
	{"project", 1, NULL, SETUP_PROJECT}, {"page", 1, NULL, SETUP_PAGE}, {"yes", 0, NULL, SETUP_YES}

struct setup_options {
	unsigned given; /* a bit for each option */
	const char *site, *address, *advertise, *name, *valid_text, *project;
	const char *mount; /* NULL: none, and without `nfs` no access server */
	const char *page, *nfs; /* the networks of their clients; NULL: it is not served */
	const char *data[SETUP_DISKS_MAX];
	unsigned disks;
	bool witness;
	bool data_given;
	bool yes;
	nsec_t valid;
};

bool setup_take_option(struct setup_options *o, int option, const char *value); /* false: none of these */
/* Fills in the defaults. NULL, or what is wrong with the options for that command. */
const char *setup_finish_options(struct setup_options *o, const char *command);
bool setup_is_plain_path(const char *path); /* it needs no quotes in the configuration, nor in a unit */

/* Only invite and machine remove need c->config and c->ask. */
enum ctl_exit ctl_bootstrap(struct ctl *c, const char *unused);
enum ctl_exit ctl_invite(struct ctl *c, const char *unused);
enum ctl_exit ctl_join(struct ctl *c, const char *token);
enum ctl_exit ctl_leave(struct ctl *c, const char *unused);
enum ctl_exit ctl_disk_add(struct ctl *c, const char *dir);
enum ctl_exit ctl_disk_replace(struct ctl *c, const char *which); /* a directory may follow in c->arguments */
enum ctl_exit ctl_machine_remove(struct ctl *c, const char *name);
