/* Between the files of notify/. */
#pragma once

#include "cli/commands/commands.h"
#include "cli/notify/message.h"
#include "cli/rpc/call.h"

#define NOTIFY_PROGRAMS "notify.d" /* beside the configuration file */

/* Why a delivery has failed. */
struct failure {
	char brief[160]; /* for the cluster, which must not learn of programs; "": it has not */
	char said[400];  /* the beginning of what a program has printed, escaped */
};

/* --- settings.c --- */
/* As TRY_LEADER(), and repeats the step if the leader asks for that. */
MUST_CHECK int notify_ask(struct ctl *c, const struct notify_order *in, struct notify_settings *out,
                          struct admin_refusal *refusal);

/* --- deliver_sys.c --- */
struct program_list deliver_find_programs(const char *dir);
const char *deliver_mail_lacks(void); /* "", or why no mail can be sent */
/* Both wait, for a minute at most. That is less if the mail is one of many `mails`. */
bool deliver_mail(const char *address, const char *mail, size_t mails, struct failure *out);
bool deliver_to_program(const char *dir, const char *name, const struct notify_message *message,
                        struct failure *out);

/* --- memory_sys.c: the state between looks --- */
struct memory {
	struct notify_state state;
	int64_t now; /* its clock, which stands still while the machine is off */
	char *volatile_path, *lasting_path;
	const char *lasting; /* what has to outlast a reboot, as it was written last */
	int lock;
};

/* Waits while another look is under way. False, with a message, if it cannot be kept. */
bool memory_open(struct memory *m, const char *dir, uint64_t cluster, server_id_t id);
void memory_tick(struct memory *m); /* sets `now` */
bool memory_save(struct memory *m); /* false, with a message: some of it is not */
void memory_close(struct memory *m);
