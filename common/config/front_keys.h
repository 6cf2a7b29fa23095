/* The front ends that a configuration enables besides the mount: the keys with `.protocol` in keys.h. */
#pragma once

#include "common/config/config.h"

struct front_key {
	const char *key;      /* "nfs"; also the front end's section in the server's statistics */
	const char *protocol; /* "NFS" */
};

/* The enabled one with this index, from 0. False: there are no more. */
bool config_front_key(const struct config *c, unsigned index, struct front_key *out);

struct protocols {
	char text[64];
};
/* All enabled ones for a message, joined by "and". "": there is none. */
struct protocols config_protocols(const struct config *c);
