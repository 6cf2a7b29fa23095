/* Holds TCP back while it overflows a router's queue. Pure; a zeroed one sets no limit.
 *
 * The window (window.h) only stops new data. What the socket has already, BBR sends and resends for ten round
 * trips at the rate that it measured earlier. If the link has become slower, half of all packets are lost
 * meanwhile, also those of other connections. So the socket is briefly limited to the rate that arrives.
 * What an outage has lost does not count: TCP begins slowly after it, and would be held at that rate. */
#pragma once

#include "common/base/base.h"

struct pace_sample {                /* TCP's counters */
	nsec_t at;                  /* 0: there is no sample */
	uint32_t delivered, resent; /* packets; they wrap */
	uint32_t packet_bytes;
	uint32_t on_way;            /* packets */
};

struct pace {                       /* read-only outside pace.c */
	struct pace_sample last;
	uint32_t limit;             /* bytes a second; 0: none */
	nsec_t until;
	nsec_t moved_at;            /* the last sample with a delivery, or with nothing on its way */
	uint32_t excused;           /* packets that an outage has lost, and that are still to be repeated */
};

/* To be called every tenth of a second or sooner; an idle connection needs no sample. True: `limit` changed. */
bool pace_tick(struct pace *p, const struct pace_sample *s, nsec_t now);
