/* Files that programs in several sites store into through mappings. */
#pragma once

#include <jansson.h>

#include "common/wire/msg.h"

#define MAPPED_MAX 64
#define MAPPED_PATH_BYTES 256

struct hint;
struct mapped {
	uint64_t ino;
	server_id_t by[2]; /* the last access server that reported it, and the one before */
	nsec_t at, before; /* when each last did */
	nsec_t said;       /* since when they take turns; 0: they do not */
	char path[MAPPED_PATH_BYTES]; /* as it was then, since such files come and go with the programs */
};

void mapped_arrived(struct hint *h, const struct msg *m);
void mapped_warn(struct hint *h, json_t *warnings);
