#include "common/kv/kv_ahead.h"

#include <stdio.h>
#include <sys/mman.h>

#define ASCENTS_MIN 8 /* hardly any random lookup has as many before it; a device may read MiB ahead */

static bool ascends(struct kv_ahead *a, struct kv_span key)
{
	uint8_t now[sizeof(a->stream[0].key)] = {0};
	struct kv_stream *s;
	int order;

	if (key.len > 0)
		memcpy(now, key.p, MIN(key.len, sizeof(now)));
	s = &a->stream[now[0] % ARRAY_LEN(a->stream)];
	order = memcmp(now, s->key, sizeof(now));
	memcpy(s->key, now, sizeof(now));
	if (order != 0)
		s->ascents = order < 0 ? 0 : MIN(s->ascents + 1, (unsigned)ASCENTS_MIN);
	return s->ascents == ASCENTS_MIN;
}

/* The advice is a flag of the mapping, so its cost does not grow with the store. */
void kv_ahead_before(struct kv_ahead *a, struct kv_span key)
{
	const bool off = !ascends(a, key);

	if (off == a->off || !a->to)
		return;
	(void)madvise((void *)a->from, a->to - a->from, off ? MADV_RANDOM : MADV_NORMAL);
	a->off = off;
}

/* LMDB does not tell where it has mapped the file. */
void kv_ahead_locate(struct kv_ahead *a, const void *mapped)
{
	FILE *maps = a->located ? NULL : fopen("/proc/self/maps", "re");
	uintptr_t from, to;

	a->located = true;
	if (!maps)
		return;
	while (!a->to && fscanf(maps, "%" SCNxPTR "-%" SCNxPTR "%*[^\n]", &from, &to) == 2) {
		if (from <= (uintptr_t)mapped && (uintptr_t)mapped < to) {
			a->from = from;
			a->to = to;
		}
	}
	fclose(maps);
}
