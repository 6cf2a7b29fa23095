#include "common/wire/level.h"

#include "common/wire/msg.h"

void levels_learn(struct levels *l, unsigned level)
{
	if (level > l->cluster && level <= l->known)
		__atomic_store_n(&l->cluster, (uint8_t)level, __ATOMIC_RELAXED);
}

unsigned levels_cluster_on_thread(const struct levels *l)
{
	return __atomic_load_n(&l->cluster, __ATOMIC_RELAXED);
}

void levels_stamp(const struct levels *l, uint32_t self, struct msg *m)
{
	if (m->src != self && m->level != 0)
		return;
	m->level = l->cluster;
	m->knows = l->known;
}

const char *level_version(unsigned level)
{
	static const char *const versions[] = {"0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"};

	static_assert(ARRAY_LEN(versions) == WIRE_LEVEL - WIRE_LEVEL_OLDEST + 1, "one for each level");
	if (level > WIRE_LEVEL)
		return "a later release";
	return versions[MAX(level, (unsigned)WIRE_LEVEL_OLDEST) - WIRE_LEVEL_OLDEST];
}
