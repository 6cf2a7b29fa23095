/* Which files each message names, and so whether a member of a project may send it (trap J1).
 *
 * The first receiver checks that against the sender's certificate (senders.h), and the leader again against its
 * session. Replies need no check: they tell only of what was named. */
#pragma once

#include "common/wire/msg.h"

/* True if a member of that project may send *m. Project 0 may send everything. */
bool msg_in_project(const struct msg *m, project_t project);
