#include "common/net/knocks.h"

#include "common/base/hash.h"

unsigned knocks_account(const struct knocks *k, struct span address)
{
	return (unsigned)(hash64_seeded(address.p, address.len, k->seed) % KNOCKS_ACCOUNTS);
}

bool knocks_charge(struct knocks *k, unsigned account, nsec_t now)
{
	const nsec_t paid_at = MAX(k->paid_at[account], now) + KNOCK_EVERY;

	if (paid_at > now + KNOCKS_BURST * KNOCK_EVERY)
		return false;
	k->paid_at[account] = paid_at;
	return true;
}

void knocks_refund(struct knocks *k, unsigned account)
{
	k->paid_at[account] -= KNOCK_EVERY;
}
