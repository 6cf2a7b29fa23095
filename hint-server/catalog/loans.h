/* What single sessions have been lent of a project's quota (op_usage.c). */
#pragma once

#include "hint-server/catalog/projects.h"

/* The next session with a loan, which may have ended. */
bool catalog_borrower_next(struct catalog *c, project_t number, session_id_t after, session_id_t *out);
