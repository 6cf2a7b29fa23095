/* Whether dm-crypt lies below all that a machine's servers store (trap E8). A mix may be intended, so it
 * changes no exit code. */
#pragma once

#include "common/admin/arena.h"
#include "common/config/config.h"

enum encryption { ENCRYPTION_YES, ENCRYPTION_UNKNOWN, ENCRYPTION_NO, ENCRYPTION_STATES }; /* the worst last */

struct encryption_survey { /* begins zeroed; its texts are in ctl_arena() */
	struct text_list paths[ENCRYPTION_STATES];
};

/* Its directories need not exist. One whose disk is in fstab but not mounted is left out. */
void encryption_add_server(struct encryption_survey *s, const struct config *server);
/* Adds the administrator's keys and swap. Returns no sentence unless some directory is encrypted. */
struct text_list encryption_notices(struct encryption_survey *s);
