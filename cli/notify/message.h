/* The words of a message, for a program and as a mail. Pure. */
#pragma once

#include "cli/notify/decide.h"

#define NOTIFY_MESSAGE_FIELDS(X) \
	X(TEXT, cluster) X(TEXT, host) X(TEXT, subject) X(TEXT, text) X(LIST(notify_event), events)
SCHEMA(notify_message, NOTIFY_MESSAGE_FIELDS);

/* There is at least one event. Of the state's `problems` it names those that go on, and of the `status`,
 * which may be NULL, the rebuilds that have not begun. */
struct notify_message message_make(const char *cluster, const char *host,
                                   const struct notify_event_list *events,
                                   const struct tracked_problem_list *problems,
                                   const struct cluster_status *status);
const char *message_mail(const struct notify_message *message, const char *address); /* with its headers */

/* --- subject.c --- */
struct notify_event_list subject_sort(const struct notify_event_list *events);
const char *subject_label(const struct notify_event *event); /* such as "error" or "ended" */
const char *subject_of(const char *cluster, const struct notify_event_list *sorted,
                       const struct tracked_problem_list *problems);
