/* Two slots are written in turn, and the later one that is whole counts. Their layout is part of
 * LEDGER_FORMAT. */
#include "access-server/keeper/self.h"

#include <string.h>
#include <unistd.h>

#include "access-server/keeper/memory.h"
#include "common/base/hash.h"
#include "common/base/mem.h"

#define SLOT_BYTES (KEPT_SELF_BYTES / 2)

struct slot {
	uint64_t hash; /* of all that follows */
	uint64_t turn; /* from 1 on */
	uint64_t identity;
	uint32_t trust_len, cert_len;
	uint8_t secret[TLS_KEY_BYTES];
	uint8_t cert[TLS_CERT_BYTES_MAX];
	uint8_t trust[TRUST_BYTES_MAX];
};

static_assert(sizeof(struct slot) == 34912 && sizeof(struct slot) <= SLOT_BYTES, "LEDGER_FORMAT");

static off_t place_of(uint64_t turn)
{
	return (off_t)(KEPT_SELF_AT + turn % 2 * SLOT_BYTES);
}

static uint64_t hash_of(const struct slot *s)
{
	return hash64((const uint8_t *)s + sizeof(s->hash), sizeof(*s) - sizeof(s->hash));
}

/* Its turn is 0 if there is none. */
static struct slot *read_latest(int memory)
{
	struct slot *s = mem_new_array(2, sizeof(*s));

	for (unsigned i = 0; i < 2; i++)
		if (pread(memory, &s[i], sizeof(*s), place_of(i)) != sizeof(*s) || s[i].hash != hash_of(&s[i]))
			s[i].turn = 0;
	if (s[1].turn > s[0].turn)
		s[0] = s[1];
	return s;
}

static bool decode_keys(const struct slot *s, struct keyring *out)
{
	struct tls_cert cert;
	struct tls_key key;

	if (s->trust_len && trust_decode((struct span){s->trust, s->trust_len}, &out->trust) < 0)
		return false;
	return !s->cert_len || (tls_cert_set(&cert, (struct span){s->cert, s->cert_len}) &&
	                        tls_key_of_secret((struct span){s->secret, TLS_KEY_BYTES}, &key) == 0 &&
	                        keyring_set_cert(out, &cert, &key) == 0);
}

bool kept_self_read(int memory, struct kept_self *out)
{
	struct slot *s = read_latest(memory);
	bool good;

	memset(out, 0, sizeof(*out));
	out->identity = s->identity;
	good = s->turn && decode_keys(s, &out->ring);
	mem_free(s);
	return good;
}

int kept_self_write(int memory, uint64_t identity, const struct keyring *ring)
{
	struct slot *s = read_latest(memory);
	const uint64_t turn = s->turn + 1;
	ssize_t n;

	*s = (struct slot){.turn = turn, .identity = identity, .cert_len = ring->cert.len};
	s->trust_len = ring->trust.version ? (uint32_t)trust_encode(&ring->trust, s->trust) : 0;
	memcpy(s->cert, ring->cert.der, ring->cert.len);
	memcpy(s->secret, ring->key.secret, ring->cert.len ? TLS_KEY_BYTES : 0);
	s->hash = hash_of(s);
	n = pwrite(memory, s, sizeof(*s), place_of(turn));
	n = n < 0 ? -errno : n == sizeof(*s) ? 0 : -ENOMEM;
	mem_free(s);
	return (int)n;
}
