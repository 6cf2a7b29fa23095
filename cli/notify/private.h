/* Between the files of notify/. */
#pragma once

#include "cli/commands/commands.h"
#include "cli/notify/decide.h"

#define NOTIFY_PROGRAMS "notify.d" /* beside the configuration file */

/* Why a delivery has failed. */
struct failure {
	char brief[160]; /* for the cluster, which must not learn of programs; "": it has not */
	char said[400];  /* the beginning of what a program has printed, escaped */
};

/* --- settings.c --- */
/* The verb "notify", with this step unless that is NULL. Takes over `args`. As ctl_ask_leader(). */
MUST_CHECK int notify_step(struct ctl *c, const char *step, json_t *args, json_t **reply);

/* --- deliver_sys.c --- */
/* A new object: the names of the programs in `dir`, each with "" or with why it must not be run. */
json_t *deliver_find_programs(const char *dir);
const char *deliver_mail_lacks(void); /* "", or why no mail can be sent */
/* Both wait, for a minute at most. */
bool deliver_mail(const json_t *addresses, const char *mail, struct failure *out);
bool deliver_to_program(const char *dir, const char *name, const json_t *message, struct failure *out);

/* --- memory_sys.c: the state of decide.h, between looks --- */
struct memory {
	json_t *state;
	int64_t now; /* its clock, which stands still while the machine is off */
	char *volatile_path, *lasting_path;
	json_t *lasting; /* what has to outlast a reboot, as it was written last */
	int lock;
};

/* Waits while another look is under way. False, with a message, if it cannot be kept. */
bool memory_open(struct memory *m, const char *dir, uint64_t cluster, server_id_t id);
void memory_tick(struct memory *m); /* sets `now` */
bool memory_save(struct memory *m); /* false, with a message: some of it is not */
void memory_close(struct memory *m);
