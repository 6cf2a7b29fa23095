/* The core servers of a site take turns in fetching images, so that each site has the newest one, and each disk
 * is written only now and then. They all keep asking, and only one is told of a new image. If that one fails or
 * falls silent, the next is told. Nothing is stored: after a start everybody gets one. Pure. */
#pragma once

#include "common/base/types.h"

struct backup_taker {
	server_id_t id;
	uint16_t site;
	nsec_t heard;
	uint64_t turn;       /* the number of its last one; 0: it has had none */
	uint64_t offered_ms; /* the image of that turn */
	bool fetching;       /* it has not asked for the newest since then */
	bool whole;          /* the last part that it has asked for ends that image */
};

struct backup_turns {
	struct backup_taker taker[SERVERS_MAX];
	unsigned takers;
	uint64_t turns;
};

/* A core server asks for the newest image, which is that of `image_ms`. True: it is told. */
bool backup_turns_offer(struct backup_turns *t, server_id_t id, uint16_t site, uint64_t image_ms, nsec_t now);
void backup_turns_part(struct backup_turns *t, server_id_t id, uint64_t image_ms, bool last, nsec_t now);
