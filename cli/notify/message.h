/* The words of a message, for a program and as a mail. Pure. */
#pragma once

#include "cli/notify/decide.h"

/* A new object, as programs get it: {"cluster", "host", "subject", "text", "events": [event]}.
 * `events`: as way_events(). `problems`: the state's, of which it names those that go on. */
json_t *message_make(const char *cluster, const char *host, const json_t *events, const json_t *problems);
char *message_mail(const json_t *message, const json_t *addresses); /* with its headers; mem_free() it */
