/* The handlers that admin.c lists, and that have files of their own. */
#pragma once

#include "access-server/access.h"
#include "common/admin/verbs/why.h"

local_files_handler access_run_local_files;
waits_handler access_run_waits;
