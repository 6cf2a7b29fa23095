/* What other commands ask about a file that they are to use. */
#pragma once

#include <stdbool.h>

bool file_is_whole(const char *path);    /* false, after saying so: a rollback has given it that name */
bool file_is_snapshot(const char *path); /* on a mount; false also if it cannot be read. Silent */
