/* Messages with file descriptors, on a local socket. */
#pragma once

#include <stddef.h>

#include "common/base/base.h"

#define DESCRIPTORS_MAX 64

/* The caller keeps its descriptors. 0 or a negative errno. */
MUST_CHECK int descriptors_send(int socket, const void *bytes, size_t len, const int *fd, unsigned n);
/* Waits for a message. Returns its length, 0 if the other end is closed, or a negative errno. *n descriptors
 * are the caller's then; they do not pass an exec. */
MUST_CHECK int descriptors_receive(int socket, void *bytes, size_t size, int fd[DESCRIPTORS_MAX], unsigned *n);
