/* Applies common/schedule/pace.h to a TCP socket. */
#pragma once

#include "common/schedule/pace.h"

void pace_socket(struct pace *p, int fd, bool busy, nsec_t now); /* `busy`: it has file data on its way */
