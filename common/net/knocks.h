/* How often one address may begin a handshake that proves nothing. Pure.
 *
 * A handshake costs milliseconds before anything is known of the peer. Each one is charged to its address, and
 * refunded if it ends with a valid certificate. Addresses share a fixed number of accounts. */
#pragma once

#include "common/base/types.h"

#define KNOCKS_ACCOUNTS 1024
#define KNOCKS_BURST 64 /* all servers of a machine may come at once */
#define KNOCK_EVERY (100 * NSEC_MSEC)

struct knocks {
	uint64_t seed; /* secret, so that nobody can choose the account of another address */
	nsec_t paid_at[KNOCKS_ACCOUNTS];
};

/* `address`: 4 bytes of IPv4, or the 8 bytes of an IPv6 network. */
unsigned knocks_account(const struct knocks *k, struct span address);
bool knocks_charge(struct knocks *k, unsigned account, nsec_t now); /* false: too many */
void knocks_refund(struct knocks *k, unsigned account);
