/* Loads the bitmap of the data file, 44 MiB of the index for each TiB. Its pages lie anywhere in the index, so
 * threads read many of them at once. */
#include "core-server/store/format/fetch_jobs.h"
#include "core-server/store/open/replay.h"

#define JOB_CHUNKS 48u /* 16 pages */
#define JOBS_AT_ONCE 128u

static void fetch_more(struct replay *r, uint64_t chunks)
{
	for (unsigned jobs = 0; jobs < JOBS_AT_ONCE && r->chunks_fetched < chunks; jobs++) {
		const unsigned n = (unsigned)MIN(chunks - r->chunks_fetched, (uint64_t)JOB_CHUNKS);

		fetch_chunks(r->store->kv, &r->fetch, r->chunks_fetched, n);
		r->chunks_fetched += n;
	}
}

int open_load_space(struct replay *r)
{
	struct store *s = r->store;
	const uint64_t chunks = DIV_UP(s->space.pages, SPACE_CHUNK_PAGES);

	while (r->chunk < chunks) {
		int rc;

		if (r->chunk == r->chunks_fetched)
			fetch_more(r, chunks);
		if (kv_fetching(&r->fetch))
			return -EINPROGRESS;
		rc = space_load_bits(s, r->chunk, r->chunks_fetched);
		if (rc < 0)
			return rc;
		r->chunk = r->chunks_fetched;
		r->progress++;
	}
	return holes_load(s);
}
