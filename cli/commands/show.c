/* The commands that put one question to the leader, and print its answer. */
#include "cli/commands/commands.h"

#include <stdio.h>

enum ctl_exit ctl_show(struct ctl *c, const struct shown *s, json_t *args)
{
	json_t *reply = NULL;
	const int rc = ctl_ask_leader(c, s->verb, args, &reply);
	const json_t *part = s->key ? json_object_get(reply, s->key) : reply;
	enum ctl_exit code = rc == 0 ? CTL_OK : CTL_FAILED;

	if (rc == -EREMOTEIO)
		fail("%s: %s", s->what, ctl_text(reply, "error"));
	else if (rc == 0 && c->json)
		code = ctl_print_json(part);
	else if (rc == 0)
		s->print(part);
	json_decref(reply);
	return code;
}
