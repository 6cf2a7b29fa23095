/* The busiest images of each hypervisor, in a fixed space however many files are used (meter.h).
 *
 * Candidates are kept in a set-associative table. A file that finds its set full wears down the lightest
 * candidate there, and replaces it once that has no weight left (after Misra and Gries). So a walk over many
 * files does not displace a busy image. Weights halve with each report.
 *
 * A report lists the heaviest candidates. Their I/O since the last report is added to their totals, and all
 * other I/O to the rest. So each byte is counted once, and no total falls while its image is listed. */
#include "access-server/volume/top.h"

#include <stdlib.h>

#define SET_BITS 6
#define WAYS 8
#define COUNTERS (WAYS << SET_BITS)
#define CLIENT_KEPT (600 * NSEC_SEC) /* without I/O; then another client may take its place */

struct host_images {
	uint8_t client[16];
	nsec_t used, reported;
	struct io_sums all;           /* since the last report */
	struct io_sums rest;
	uint64_t ino[COUNTERS], weight[COUNTERS];
	struct io_sums recent[COUNTERS]; /* since the last report */
	unsigned listed;
	struct report_image image[REPORT_IMAGES_MAX];
};

static const uint8_t no_client[16];

static struct host_images *host_reset(const struct volume *v, struct host_images *h, const uint8_t *client)
{
	memset(h, 0, sizeof(*h));
	memcpy(h->client, client, sizeof(h->client));
	h->reported = v->now;
	return h;
}

static struct host_images *host_add(struct volume *v, const uint8_t *client)
{
	struct vol_images *all = &v->meter.images;

	return all->host[all->hosts++] = host_reset(v, mem_new(sizeof(struct host_images)), client);
}

static struct host_images *host_of(struct volume *v, const uint8_t *client)
{
	struct vol_images *all = &v->meter.images;
	const unsigned named = MIN(all->hosts, (unsigned)REPORT_HOSTS_MAX - 1);

	if (all->hosts == 0)
		(void)host_add(v, no_client);
	if (!client)
		return all->host[0];
	for (unsigned i = 1; i < named; i++)
		if (memcmp(all->host[i]->client, client, sizeof(no_client)) == 0)
			return all->host[i];
	if (named < REPORT_HOSTS_MAX - 1)
		return host_add(v, client);
	for (unsigned i = 1; i < named; i++)
		if (v->now - all->host[i]->used > CLIENT_KEPT)
			return host_reset(v, all->host[i], client);
	return all->hosts == named ? host_add(v, no_client) : all->host[named];
}

/* COUNTERS: the file is no candidate. */
static unsigned slot_of(struct host_images *h, uint64_t ino, uint64_t weight)
{
	const unsigned first = (unsigned)(ino * 0x9e3779b97f4a7c15u >> (64 - SET_BITS)) * WAYS;
	unsigned lightest = first;

	for (unsigned i = first; i < first + WAYS; i++) {
		if (h->ino[i] == ino)
			return i;
		if (h->weight[i] < h->weight[lightest])
			lightest = i;
	}
	if (h->weight[lightest] > weight) {
		h->weight[lightest] -= weight;
		return COUNTERS;
	}
	h->ino[lightest] = ino;
	h->weight[lightest] = 0;
	h->recent[lightest] = (struct io_sums){0};
	return lightest;
}

static void count(struct io_sums *s, enum io_kind kind, uint64_t bytes, nsec_t took)
{
	s->ops[kind]++;
	s->bytes[kind] += bytes;
	s->ns[kind] += (uint64_t)MAX(took, 0);
}

void images_add(struct volume *v, const struct vol_req *req, enum io_kind kind, uint64_t bytes, nsec_t took)
{
	struct host_images *h = host_of(v, req->client);
	const uint64_t weight = bytes + IO_OP_WEIGHT;
	const unsigned slot = slot_of(h, req->ino, weight);

	h->used = v->now;
	count(&h->all, kind, bytes, took);
	if (slot == COUNTERS)
		return;
	h->weight[slot] += weight;
	count(&h->recent[slot], kind, bytes, took);
}

void images_free(struct volume *v)
{
	for (unsigned i = 0; i < v->meter.images.hosts; i++)
		mem_free(v->meter.images.host[i]);
}

/* --- reports --- */

struct ranked {
	uint64_t weight;
	unsigned slot;
};

static int heaviest_first(const void *a, const void *b)
{
	const struct ranked *x = a, *y = b;

	if (x->weight != y->weight)
		return x->weight > y->weight ? -1 : 1;
	return x->slot < y->slot ? -1 : 1;
}

static void list_image(struct volume *v, struct host_images *h, unsigned slot, uint64_t ms,
                       struct report_image *out)
{
	*out = (struct report_image){.ino = h->ino[slot]};
	for (unsigned i = 0; i < h->listed; i++)
		if (h->image[i].ino == out->ino)
			*out = h->image[i];
	meter_path(v, out->ino, out->path);
	io_sums_add(&out->total, &h->recent[slot]);
	out->rate = io_sums_per_second(&h->recent[slot], ms);
	io_sums_subtract(&h->all, &h->recent[slot]);
}

bool vol_report_host(struct volume *v, unsigned index, struct host_report *r)
{
	const nsec_t now = v->env->now(v->env);
	struct ranked ranked[COUNTERS];
	struct host_images *h;
	unsigned n = 0;
	uint64_t ms;

	(void)host_of(v, NULL);
	if (index >= v->meter.images.hosts)
		return false;
	h = v->meter.images.host[index];
	ms = (uint64_t)((now - h->reported) / NSEC_MSEC);
	for (unsigned i = 0; i < COUNTERS; i++) {
		if (h->weight[i])
			ranked[n++] = (struct ranked){h->weight[i], i};
		h->weight[i] /= 2;
	}
	qsort(ranked, n, sizeof(ranked[0]), heaviest_first);
	r->nfs = index > 0;
	memcpy(r->client, h->client, sizeof(r->client));
	r->rate = io_sums_per_second(&h->all, ms);
	r->images = MIN(n, (unsigned)REPORT_IMAGES_MAX);
	for (unsigned i = 0; i < r->images; i++)
		list_image(v, h, ranked[i].slot, ms, &r->image[i]);
	io_sums_add(&h->rest, &h->all);
	r->rest = h->rest;
	h->listed = r->images;
	memcpy(h->image, r->image, r->images * sizeof(r->image[0]));
	memset(h->recent, 0, sizeof(h->recent));
	h->all = (struct io_sums){0};
	h->reported = now;
	return true;
}
