/* The files in nbd_directory: the common socket, those of single images, and the notes of writers.
 *
 * An image's socket is named by a hash of the export's name, and opens only that. So the directory is all that
 * a server needs to listen on them again. While there is no server the keeper holds them, and a client that
 * reconnects waits in their queues. */
#pragma once

#include "access-server/nbd/nbd.h"

#define NBD_SOCKETS_MAX 1024
#define SOCKET_NAME_BYTES 31

struct socket_file {
	char name[SOCKET_NAME_BYTES];
	int fd;
};

struct sockets {
	const char *path;
	bool has_group;
	uint32_t group;
	int dir, notes, lock; /* -1: not open */
	int store[2];         /* KEPT_NBD_IN and KEPT_NBD_OUT; -1: no keeper holds them */
};

/* Makes and locks the directory, and removes the notes of processes that have ended. 0, or a negative errno
 * with a sentence in `why`. sockets_close() follows in both cases. */
MUST_CHECK int sockets_open(struct sockets *s, char *why, size_t why_size);
void sockets_close(struct sockets *s);

void socket_name(const char *export, char name[SOCKET_NAME_BYTES]);
/* Returns a listening descriptor in the place of whatever has that name, or a negative errno. */
int socket_listen(const struct sockets *s, const char *name);
bool socket_is_there(const struct sockets *s, const char *name);
void socket_remove(const struct sockets *s, const char *name);
/* Listens on the common socket, and on all others that the keeper or the directory has. Returns how many there
 * are; those that have failed have a negative errno as their descriptor. */
unsigned sockets_resume(const struct sockets *s, struct socket_file out[NBD_SOCKETS_MAX]);
/* The keeper holds these from now on, and no others. */
void sockets_keep(const struct sockets *s, const int *fd, unsigned n);

MUST_CHECK int note_add(const struct sockets *s, struct nbd_process p, const char *export);
void note_remove(const struct sockets *s, struct nbd_process p, const char *export);
bool note_exists(const struct sockets *s, struct nbd_process p, const char *export);
