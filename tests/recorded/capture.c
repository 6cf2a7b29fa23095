/* Linked into a release's simulator and unit tests with --wrap. Writes the log that they apply to a catalog,
 * and samples of what they encode, as input lines for `replay` to the file $CAPTURE.PID. */
#include "common/base/mem.h"
#include "hint-server/catalog/catalog.h"
#include "tests/recorded/hex.h"

#include <stdlib.h>
#include <unistd.h>

#define ENTRIES_MAX 1500
#define SAMPLE_BYTES_MAX 4500
#define SAMPLES_ALIKE 8 /* of one type and length */

#define WRAP(result, name, ...) \
	result __real_##name(__VA_ARGS__); \
	result __wrap_##name(__VA_ARGS__); \
	result __wrap_##name(__VA_ARGS__)

/* All voters of a run apply the same log: an entry is written when the first of them applies it. */
static struct {
	bool open, ended;
	unsigned entries;
	uint64_t index;
	const struct msg *decoded; /* the body that was decoded last, and its bytes */
	struct span body;
} run;

static FILE *out(void)
{
	static FILE *f;
	char path[4096];

	if (!f) {
		CHECK(getenv("CAPTURE"));
		snprintf(path, sizeof(path), "%s.%09d", getenv("CAPTURE"), getpid());
		f = fopen(path, "w");
		CHECK(f);
		setlinebuf(f); /* a unit test ends with _exit() */
	}
	return f;
}

static void sample(const char *kind, const uint8_t *bytes, size_t len, struct slice payload)
{
	if (len + payload.len > SAMPLE_BYTES_MAX)
		return;
	fputs(kind, out());
	hex_put(out(), bytes, len);
	if (payload.len)
		hex_put(out(), slice_data(payload), payload.len);
	fputc('\n', out());
}

WRAP(void, msg_encode, const struct msg *m, uint8_t *bytes)
{
	static uint8_t seen[256][512];
	size_t len = msg_head_bytes(m);
	uint8_t *alike = &seen[m->type % 256][(len + m->payload.len / PAGE_BYTES) % 512];

	__real_msg_encode(m, bytes);
	if (*alike < SAMPLES_ALIKE) {
		++*alike;
		sample("frame", bytes, len, m->payload);
	}
}

WRAP(void, map_encode, const struct map *m, uint8_t *bytes)
{
	__real_map_encode(m, bytes);
	sample("map", bytes, map_encoded_bytes(m), (struct slice){0});
}

WRAP(void, stale_encode, const struct stale_map *s, uint8_t *bytes)
{
	__real_stale_encode(s, bytes);
	if (s->n > 0)
		sample("stale", bytes, stale_encoded_bytes(s), (struct slice){0});
}

WRAP(int, msg_decode_body, const uint8_t *p, size_t len, struct msg *m)
{
	run.decoded = m;
	run.body = (struct span){p, (uint32_t)len};
	return __real_msg_decode_body(p, len, m);
}

WRAP(int, catalog_format, struct kv *kv, const struct catalog_seed *seed)
{
	if (!run.open) {
		struct map *sites = map_new(0);
		uint8_t *bytes;

		sites->sites = seed->sites;
		memcpy(sites->site, seed->site, seed->sites * sizeof(*seed->site));
		bytes = mem_new(map_encoded_bytes(sites));
		__real_map_encode(sites, bytes);
		fprintf(out(), "catalog %" PRIu64 " %u %u %u %u", seed->cluster, seed->session_ms,
		        seed->margin_ms, seed->shared_ms, seed->sweep);
		hex_put(out(), bytes, map_encoded_bytes(sites));
#ifdef WIRE_LEVEL /* 8171c3a has no levels */
		fprintf(out(), " %u", seed->level);
#endif
		fputc('\n', out());
		mem_free(bytes);
		map_free(sites);
		run.open = true;
	}
	return __real_catalog_format(kv, seed);
}

WRAP(int, catalog_apply, struct catalog *c, uint64_t index, const struct msg *op,
     struct catalog_reply *reply)
{
	if (run.open && !run.ended && index > run.index) {
		/* A test may apply a change that was never encoded. */
		run.ended = (op && op != run.decoded) || ++run.entries > ENTRIES_MAX;
		run.index = index;
		if (!run.ended) {
			fprintf(out(), "entry %" PRIu64, index);
			hex_put(out(), run.body.p, op ? run.body.len : 0);
			fputc('\n', out());
		}
	}
	run.decoded = NULL;
	return __real_catalog_apply(c, index, op, reply);
}
