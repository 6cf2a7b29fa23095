#include "cli/host/hardware.h"

#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "common/topology/map.h"

#define SEE_MANUAL "; see reference/hardware.md"
#define MEMORY_GOOD_SHARE 256   /* of the data: 4 GiB for each TiB hold the index */
#define MEMORY_LEAST_SHARE 1024

static uint64_t wanted(const struct hardware_disk *d)
{
	return d->capacity ? MIN(d->capacity, d->bytes) : d->bytes;
}

char *hardware_cut_short(const struct hardware_disk *d)
{
	if (wanted(d) <= CAPACITY_MAX)
		return NULL;
	return mem_printf("%s is on a file system of %s, but a core server stores at most %s" SEE_MANUAL,
	                  d->dir, ctl_size_text(d->bytes), ctl_size_text(CAPACITY_MAX));
}

/* Placement uses as many machines as the sites of a file's project have. */
static bool replicas_lie_apart(const struct map *m, uint16_t site)
{
	if (!m || map_safety(m).machines < REPLICAS)
		return false;
	for (const struct map_rule *rule = m->rule; rule < m->rule + m->rules; rule++)
		if ((!site || rule->sites >> (site - 1) & 1) &&
		    map_safety_in(m, rule->sites).machines < REPLICAS)
			return false;
	return true;
}

/* Returns what the servers on the file system of `d` can store; 0 unless `d` is the first of them. */
static uint64_t judge_disk(const struct hardware *h, const struct hardware_disk *d, struct report *r)
{
	const struct hardware_disk *second = NULL, *largest = d;
	const bool apart = replicas_lie_apart(h->map, d->site);
	uint64_t stored = 0;
	char *cut;

	for (const struct hardware_disk *o = h->disk; o < h->disk + h->disks; o++) {
		if (o->device != d->device)
			continue;
		if (o < d)
			return 0;
		second = !second && o > d ? o : second;
		largest = wanted(o) > wanted(largest) ? o : largest;
		stored += MIN(wanted(o), CAPACITY_MAX);
	}
	cut = stored < d->bytes ? hardware_cut_short(largest) : NULL;
	if (cut)
		report_say(r, REPORT_NOTICE, "%s", cut);
	if (cut && apart)
		report_say(r, REPORT_NOTICE, "another core server beside %s can use the rest of that disk: no "
		           "block gets two replicas on this machine", largest->dir);
	if (second && !h->map)
		report_say(r, REPORT_NOTICE, "%s and %s are on one file system, and no cluster map was found "
		           "there to tell whether one disk can hold two replicas of a block: run this as root, "
		           "once the servers have started" SEE_MANUAL, d->dir, second->dir);
	else if (second && !apart)
		report_say(r, REPORT_NOTICE, "%s and %s are on one file system, so one disk can hold two "
		           "replicas of a block: that is safe only once the cluster, and each project in this "
		           "site, has core servers on three machines" SEE_MANUAL, d->dir, second->dir);
	mem_free(cut);
	return MIN(stored, d->bytes);
}

void hardware_judge(const struct hardware *h, struct report *r)
{
	uint64_t stored = 0;

	for (unsigned i = 0; i < h->disks; i++)
		stored += judge_disk(h, &h->disk[i], r);
	if (h->memory && h->memory < stored / MEMORY_LEAST_SHARE)
		report_say(r, REPORT_NOTICE, "%s of memory is far too little for core servers that can store "
		           "%s: as they fill, requests wait for the index to be read; give this machine %s"
		           SEE_MANUAL, ctl_size_text(h->memory), ctl_size_text(stored),
		           ctl_size_text(stored / MEMORY_GOOD_SHARE));
}
