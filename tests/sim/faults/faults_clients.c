/* Links of NFS clients that are cut. A client's server misses it after a while; it comes back to another. */
#include "tests/sim/faults/faults_internal.h"

#include "tests/sim/clients/client.h"

#define MISSED_AFTER (VOL_TIMES_AHEAD + 100 * NSEC_MSEC) /* in truth later */
#define TRIES_MAX 40

static nsec_t between(struct faults *f, nsec_t lo, nsec_t hi)
{
	return world_between(&f->c->w, STREAM_CLIENT, lo, hi);
}

static void back(struct faults *f, unsigned client, unsigned b)
{
	(void)b;
	client_nfs_goes_on(f->c->client[client]);
}

/* One that its server never misses stays away. */
static void miss(struct faults *f, unsigned client, unsigned tries)
{
	if (client_nfs_missed(f->c->client[client]))
		faults_later(f, between(f, 0, NSEC_SEC), back, client, 0);
	else if (tries < TRIES_MAX)
		faults_later(f, 100 * NSEC_MSEC, miss, client, tries + 1);
}

void faults_cut_clients(struct faults *f, unsigned a, unsigned b)
{
	const unsigned i = (unsigned)random_below(&f->c->w.stream[STREAM_CLIENT], f->c->clients);
	struct client *cl = f->c->client[i];

	(void)a;
	(void)b;
	faults_later(f, between(f, 10 * NSEC_MSEC, NSEC_SEC), faults_cut_clients, 0, 0);
	if (!cl->nfs || cl->dead || cl->kind != CLIENT_DATA)
		return;
	world_trace(&f->c->w, "client %u is cut off", cl->id);
	client_nfs_cut(cl);
	faults_later(f, MISSED_AFTER, miss, i, 0);
}
