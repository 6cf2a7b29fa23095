/* Formats, opens and frees a hint server; callbacks of the catalog and the voter. */
#include "hint-server/quorum/hint_private.h"

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/mem.h"
#include "common/config/keys.h"
#include "hint-server/quorum/node/catalog_copy.h"
#include "hint-server/quorum/admin/sites.h"

#define HEARTBEAT_MS 50u

/* Set before this voter takes part: from then on it must have its log. The value names the voters, since two
 * different lists could have a majority each. The log's first entry has them as well, but is trimmed some
 * day. A snapshot from another voter contains the same key and value. */
static const char used_key[] = "\xff" "quorum.used";
static const char seed_key[] = "\xff" "quorum.seed"; /* a hash of what the first catalog was made of */

#define VOTER_BYTES 5 /* id, vote */

static void on_locks_freed(void *ctx, uint64_t ino)
{
	lock_waits_freed(ctx, ino);
}

static void on_holder_changed(void *ctx, uint64_t ino, session_id_t holder)
{
	(void)holder;
	lease_holder_changed(ctx, ino);
}

static void on_session_ended(void *ctx, session_id_t ended, server_id_t server)
{
	(void)server;
	sess_gone(ctx, ended);
}

static void on_orphaned(void *ctx, uint64_t ino)
{
	struct hint *h = ctx;

	(void)ino;
	h->orphans.due = true;
	hint_wake(h, hint_now(h));
}

static void on_removed(void *ctx, uint64_t ino)
{
	removed_files_add(ctx, ino);
}

static const struct catalog_watch watch = {
	.locks_freed = on_locks_freed,
	.holder_changed = on_holder_changed,
	.session_ended = on_session_ended,
	.orphaned = on_orphaned,
	.removed = on_removed,
};

/* Does not depend on their order in the configuration. */
static struct kv_span encode_voters(const struct hint_config *c, uint8_t out[HINT_VOTERS_MAX * VOTER_BYTES])
{
	uint8_t *p = out;
	server_id_t last = 0;

	for (unsigned n = 0; n < c->voters; n++, p += VOTER_BYTES) {
		unsigned next = c->voters;

		for (unsigned i = 0; i < c->voters; i++)
			if (c->voter[i].id > last && (next == c->voters || c->voter[i].id < c->voter[next].id))
				next = i;
		if (next == c->voters)
			break;
		last = c->voter[next].id;
		put_u32le(p, last);
		p[4] = c->voter[next].vote;
	}
	return (struct kv_span){out, (size_t)(p - out)};
}

/* False if it voted with other voters before. */
static bool used_with(struct hint *h)
{
	struct kv_span key = {used_key, sizeof(used_key) - 1}, value, voters;
	uint8_t bytes[HINT_VOTERS_MAX * VOTER_BYTES];

	h->fresh = kv_get(h->kv, key, &value) != 0;
	voters = encode_voters(&h->config, bytes);
	return h->fresh || (value.len == voters.len && memcmp(value.p, voters.p, voters.len) == 0);
}

static int put_alone(struct kv *kv, struct kv_span key, struct kv_span value)
{
	int rc = kv_begin(kv);

	if (rc)
		return rc;
	rc = kv_put(kv, key, value);
	if (rc) {
		kv_abort(kv);
		return rc;
	}
	return kv_commit(kv);
}

static int mark_used(struct hint *h)
{
	uint8_t bytes[HINT_VOTERS_MAX * VOTER_BYTES];

	return put_alone(h->kv, (struct kv_span){used_key, sizeof(used_key) - 1},
	                 encode_voters(&h->config, bytes));
}

/* A hash of what the catalog is made of, which has to be the same on every voter. The order of sites does not
 * matter. */
uint64_t hint_seed_hash(const struct catalog_seed *s)
{
	uint64_t times[] = {s->session_ms, s->margin_ms, s->shared_ms}, sum = hash64(times, sizeof(times));

	for (unsigned i = 0; i < s->sites; i++) {
		const struct map_site *site = &s->site[i];
		uint64_t id = hash64_seeded(site->name, strlen(site->name), site->id);

		sum += id;
		for (unsigned k = 0; k < site->prefixes; k++) {
			char text[PREFIX_TEXT_MAX];

			prefix_format(&site->prefix[k], text);
			sum += hash64_seeded(text, strlen(text), id);
		}
	}
	return sum | 1;
}

static uint64_t seed_of(struct kv *kv)
{
	struct kv_span key = {seed_key, sizeof(seed_key) - 1}, value;

	return kv_get(kv, key, &value) == 0 && value.len == 8 ? get_u64le(value.p) : 0;
}

static void on_loaded(void *ctx, int rc)
{
	struct hint *h = ctx;

	if (rc == 0 && h->fresh)
		rc = mark_used(h);
	if (rc == 0)
		rc = voter_start(h->voter, h->applied_durable);
	if (rc)
		hint_fail(h, rc, voter_why(h->voter)[0] ? voter_why(h->voter)
		                                        : "the catalog's store failed");
	h->started = rc == 0;
	h->checkpoint_at = rc ? 0 : rlog_base(voter_log(h->voter));
	hint_progress(h);
}

static void on_failed(void *ctx, int rc)
{
	struct hint *h = ctx;

	hint_fail(h, rc, voter_why(h->voter));
}

static void on_wants_snapshot(void *ctx, server_id_t peer, uint64_t index)
{
	struct hint *h = ctx;

	snapshots_start(h->snapshots, peer, voter_term(h->voter), index);
}

/* The times are those of when the cluster was formatted, whatever the configuration says now: a new leader
 * has to wait for what the one before it promised, and servers subtract the margin that they got when they
 * registered. */
void hint_take_times(struct hint *h)
{
	struct catalog_seed seed;

	catalog_get_times(h->catalog, &seed);
	h->config.session_timeout = seed.session_ms * NSEC_MSEC;
	h->config.margin = seed.margin_ms * NSEC_MSEC;
	h->config.shared_timeout = seed.shared_ms * NSEC_MSEC;
	h->shared_margin = (nsec_t)((double)h->config.shared_timeout * (double)h->config.margin /
	                            (double)h->config.session_timeout);
}

static void set_defaults(struct hint_config *c)
{
	if (!c->session_timeout)
		c->session_timeout = config_defaults.session;
	if (!c->margin)
		c->margin = c->session_timeout / 10;
	if (!c->shared_timeout)
		c->shared_timeout = config_defaults.shared;
	if (!c->follow)
		c->follow = config_defaults.follow;
	if (!c->recover_after)
		c->recover_after = config_defaults.recover_after;
	if (!c->rebalance_after)
		c->rebalance_after = config_defaults.rebalance_after;
	if (!c->election_timeout)
		c->election_timeout = config_defaults.election;
	if (!c->snapshot_entries)
		c->snapshot_entries = 16384;
	if (!c->reserve_bytes)
		c->reserve_bytes = 8u << 20;
	if (!c->requests_max)
		c->requests_max = REQUESTS_MAX;
	if (!c->holds_max)
		c->holds_max = HOLDS_MAX;
	if (!c->log_bytes)
		c->log_bytes = RLOG_BYTES;
}

static void voter_settings(struct hint *h)
{
	struct voter_config *v = &h->voter_config;

	v->self = h->config.server;
	v->peers = h->config.voters;
	for (unsigned i = 0; i < h->config.voters; i++)
		v->peer[i] = (struct voter_peer){h->config.voter[i].id, h->config.voter[i].vote};
	v->election_ms = (unsigned)(h->config.election_timeout / NSEC_MSEC);
	v->heartbeat_ms = MIN(HEARTBEAT_MS, MAX(v->election_ms / 5, 1));
	v->log = (struct rlog_config){
		.cluster = h->config.cluster, .server = h->config.server,
		.id = h->env->random(h->env), .bytes = h->config.log_bytes, .fresh = h->fresh,
	};
}

int hint_format(struct disk *disk, struct kv *kv, const struct hint_config *config)
{
	struct hint_config c = *config;
	struct catalog_seed seed;
	uint8_t hash[8];
	int rc;

	(void)disk; /* the log is created at the first start; the kv remembers that */
	set_defaults(&c);
	seed = (struct catalog_seed){
		.cluster = c.cluster, .sites = c.sites, .site = c.site,
		.session_ms = (uint32_t)(c.session_timeout / NSEC_MSEC),
		.margin_ms = (uint32_t)(c.margin / NSEC_MSEC),
		.shared_ms = (uint32_t)(c.shared_timeout / NSEC_MSEC),
		.level = c.first_level,
	};
	rc = catalog_format(kv, &seed);
	if (rc)
		return rc;
	put_u64le(hash, hint_seed_hash(&seed));
	return put_alone(kv, (struct kv_span){seed_key, sizeof(seed_key) - 1},
	                 (struct kv_span){hash, sizeof(hash)});
}

static bool config_ok(const struct hint_config *c, const char **why)
{
	bool self = false;
	unsigned votes = 0;

	for (unsigned i = 0; i < c->voters && i < HINT_VOTERS_MAX; i++) {
		self |= c->voter[i].id == c->server;
		votes += c->voter[i].vote;
	}
	*why = "the list of hint servers must name this server and at least one with a vote";
	return self && votes > 0 && c->voters <= HINT_VOTERS_MAX;
}

int hint_new(struct hint **out, struct env *env, struct disk *disk, struct kv *kv,
             const struct hint_config *c, const char **why)
{
	static const struct voter_ops voter_ops = {
		on_loaded, hint_progress, hint_send, on_wants_snapshot, copies_install, on_failed,
	};
	struct hint *h;
	int rc;

	if (!config_ok(c, why))
		return -EINVAL;
	h = mem_new(sizeof(*h));
	h->env = env;
	h->disk = disk;
	h->kv = kv;
	h->config = *c;
	h->wake_at = h->tick_due = NSEC_NEVER;
	grace_start(h);
	set_defaults(&h->config);
	catalog_reply_init(&h->reply);
	catalog_reply_init(&h->scratch);
	rc = catalog_open(&h->catalog, kv);
	if (rc == 0 && catalog_level(h->catalog) > env->levels.known)
		rc = ERR_VERSION;
	if (rc) {
		*why = rc == -ENOENT       ? "no catalog here: format it first"
		       : rc == ERR_VERSION ? "another release has written this catalog: if the cluster has "
		                             "been upgraded, install the new release here"
		                           : "the catalog's store cannot be read";
		hint_free(h);
		return rc;
	}
	hint_take_times(h);
	level_follow(h);
	catalog_set_watch(h->catalog, &watch, h);
	h->applied_durable = catalog_applied(h->catalog);
	h->seed = seed_of(kv);
	if (!used_with(h)) {
		*why = "the [hint] sections name other voters than those this cluster was formatted with";
		hint_free(h);
		return -EINVAL;
	}
	h->proof.round = env->random(env) >> 1; /* random, so that no answer to an earlier process fits */
	voter_settings(h);
	h->snapshots = snapshots_new(env, &copies_out_ops, h);
	h->incoming = incoming_new(env, h->config.snapshot_dir, &copies_in_ops, h);
	rc = voter_open(&h->voter, env, disk, &h->voter_config, &voter_ops, h);
	if (rc) {
		*why = "the voter's log cannot be opened";
		hint_free(h);
		return rc;
	}
	*out = h;
	return 0;
}

void hint_free(struct hint *h)
{
	if (!h)
		return;
	if (h->voter && h->leader)
		hint_lose(h, false);
	leftovers_free(h);
	if (h->snapshots) {
		snapshots_stop(h->snapshots);
		kv_copy_wait(h->kv); /* it writes to memory that is freed below */
	}
	relay_free(h);
	repairs_reset(h);
	kv_commit_forget(h->kv);
	snapshots_free(h->snapshots);
	incoming_free(h->incoming);
	voter_free(h->voter);
	if (h->catalog) {
		if (h->in_batch)
			catalog_abort(h->catalog);
		catalog_close(h->catalog);
	}
	catalog_reply_fini(&h->reply);
	catalog_reply_fini(&h->scratch);
	mem_free(h);
}
