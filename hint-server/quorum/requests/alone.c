/* Whether a holder may confirm flushes without some of a file's replicas. The leader agrees if their servers
 * are away for it too, and either
 *  - the cluster has exactly two data sites, and its policy lets one go on alone; or
 *  - the file has four copies, and one in each site is left, whatever the policy (trap F6); or
 *  - the operator has drained these servers: the file can leave them only after its flush.
 * The servers of the site that has lost a verdict count as away. The catalog checks the verdict once more. */
#include "common/wire/quorum_change.h"
#include "hint-server/quorum/requests/private.h"

/* `site` is the one that would go on. While the link may be cut, a site that files depend on is about to
 * win. */
static bool policy_allows(struct hint *h, const struct catalog_layout *file, unsigned alone, uint16_t site)
{
	const struct catalog_policy policy = catalog_policy(h->catalog);
	uint16_t two[2], other;

	if (slots_are_four(file->site) && slots_span_sites(file->site, alone))
		return !policy.verdict;
	if (slots_are_four(file->site) && !catalog_two_sites(h->catalog, two))
		return policy.go_on; /* until the third site has its blocks, which can take days */
	if (!policy.go_on || !catalog_two_sites(h->catalog, two) || sites_count(file->site) != 2 ||
	    alone & ~slots_in_site(file->site, site))
		return false;
	other = two[two[0] == site];
	return policy.verdict || !links_in_doubt(h, other) || catalog_files_alone(h->catalog, other) == 0;
}

static unsigned servers_away(struct hint *h, const struct map *map, uint16_t site, bool by_policy)
{
	const uint16_t verdict = catalog_policy(h->catalog).verdict;
	const bool lost = by_policy && verdict && verdict != site;
	unsigned n = 0;

	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		if (s->site == site && (by_policy || !map_find_server(catalog_map(h->catalog), s->id)))
			n += lost || evidence_silent(h, s, SILENT_AFTER);
	return n;
}

static bool agrees(struct hint *h, const struct quorum_change *q)
{
	struct catalog_layout file;
	struct catalog_inode i;
	bool by_policy;

	if (q->alone > SLOTS_ALL || !catalog_inode(h->catalog, q->ino, &i) ||
	    !catalog_layout(h->catalog, &i, &file))
		return false;
	/* The right would be applied after that order, get the new policy's number, and never be revoked. */
	if (h->leader->proposals.revoking > 0)
		return false;
	by_policy = policy_allows(h, &file, q->alone, file.site[__builtin_ctz(q->alone)]);
	for (unsigned k = 0; k < SLOTS && file.site[k]; k++) {
		const unsigned missing = slots_in_site(file.site, file.site[k]) & ~(unsigned)q->alone;

		if (slots_count(missing) > servers_away(h, file.map, file.site[k], by_policy))
			return false;
	}
	return true;
}

void alone_judge(struct hint *h, const struct msg *m)
{
	const struct span files = m->op_quorums.files;
	uint8_t *bytes = (uint8_t *)(uintptr_t)files.p; /* the request's own copy */

	for (uint32_t n = 0; n < MIN(files.len / QUORUM_CHANGE_BYTES, (uint32_t)QUORUM_CHANGES_MAX); n++) {
		struct quorum_change q = quorum_change_get(bytes + n * QUORUM_CHANGE_BYTES);

		q.denied = q.alone && !agrees(h, &q);
		quorum_change_put(&q, bytes + n * QUORUM_CHANGE_BYTES);
	}
}
