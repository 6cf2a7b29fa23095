/* The processes at the other end of the sockets. */
#pragma once

#include "access-server/nbd/nbd.h"

/* Who has connected. mem_free() out->who.groups. -ESRCH: the process has ended, or /proc does not show it. */
MUST_CHECK int peer_of_socket(int fd, struct nbd_peer *out);
bool peer_lives(struct nbd_process p);
bool peer_has_hung_up(int fd);
bool peer_find_group(const char *name_or_number, uint32_t *gid);
/* True for this machine's host name, with or without its domain. */
bool peer_is_host_name(const char *name);
