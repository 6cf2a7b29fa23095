#include "tests/sim/checks/probes.h"

#include "common/base/trace.h"
#include "common/wire/msg.h"
#include "tests/sim/checks/check_committed.h"

#define KEYS_MAX 256u /* a power of two, and more than the servers have */

struct probe {
	const char *name; /* the first word of the event's key */
	enum rare_path path;
	void (*follow)(struct cluster *c, const uint64_t v[4]);
};

static struct cluster *watched;

static void on_flushed(struct cluster *c, const uint64_t v[4])
{
	check_committed_flushed(c, v[0], v[1], (struct version){v[2], v[3]});
}

static void on_durable(struct cluster *c, const uint64_t v[4])
{
	check_committed_stored(c, v[0]);
}

static void on_closing(struct cluster *c, const uint64_t v[4])
{
	check_committed_closing(c, v[0], v[2], v[3] > 0);
}

static void on_cut(struct cluster *c, const uint64_t v[4])
{
	check_committed_cuts(c, v[0], v[1], v[2]);
}

static void on_recovered(struct cluster *c, const uint64_t v[4])
{
	if (v[2])
		c->reached |= 1u << RARE_PARTIAL_RECOVERY;
	else
		check_committed_recovered(c, v[0], v[1]);
	if (v[3] == LOG_WAITS_BAD_PAGE || v[3] == LOG_WAITS_UNREADABLE)
		c->reached |= 1u << RARE_BAD_LOG;
}

static void on_doubt(struct cluster *c, const uint64_t v[4] UNUSED)
{
	check_committed_doubted(c);
}

static void on_torn(struct cluster *c, const uint64_t v[4] UNUSED)
{
	check_committed_torn(c);
}

/* An accepted loss takes back what only an absent server has. After a restore check_committed.c knows no
 * version from before, and so cannot tell whether there is any. */
static void on_accepts(struct cluster *c, const uint64_t v[4])
{
	bool absent = false;

	c->reached |= 1u << RARE_RECOVERY_ACCEPTS;
	FOR_EACH_NODE(c, n, SERVER_CORE)
		absent |= c->restored && !n->later && (!n->serving || !session_valid(n->session));
	for (unsigned i = 0; i < c->hist.files && absent; i++)
		c->hist.file[i].given_up |= c->hist.file[i].ino == v[0];
}

static void on_left(struct cluster *c, const uint64_t v[4])
{
	check_wire_left(c, v[0], (server_id_t)v[1], v[2] >= LEVEL_DELETIONS);
}

static void on_forward(struct cluster *c, const uint64_t v[4])
{
	if (v[0] != MSG_TYPE_route && v[3] == STATUS_OK)
		c->reached |= 1u << (v[0] == MSG_TYPE_write ? RARE_RELAYED_WRITE : RARE_RELAYED_COPY);
}

static const struct probe probes[] = {
	{"forward", RARE_PATHS, on_forward},
	{"relay.direct", RARE_RELAY_GIVEN_UP, NULL},
	{"collect.left", RARE_PATHS, on_left},
	{"write.flushed", RARE_PATHS, on_flushed},
	{"durable", RARE_PATHS, on_durable},
	{"doubt", RARE_PATHS, on_doubt},
	{"store.torn", RARE_PATHS, on_torn},
	{"recovery.close", RARE_PATHS, on_closing},
	{"recovery.cuts", RARE_PATHS, on_cut},
	{"recovery.done", RARE_PATHS, on_recovered},
	{"write.stand_in", RARE_STAND_IN, NULL},
	{"recovery.waits_whole", RARE_WAITS_WHOLE, NULL},
	{"recovery.refuse", RARE_REFUSED_BLOCK, NULL},
	{"catalog.move_refused", RARE_REFUSED_MOVE, NULL},
	{"volume.lost_page", RARE_LOST_PAGE, NULL},
	{"recovery.attr_lost", RARE_LOST_ATTRIBUTES, NULL},
	{"mend.begin", RARE_MEND_BEGUN, NULL},
	{"mend.accept", RARE_MEND_ACCEPTED, NULL},
	{"compare.part", RARE_COMPARED, NULL},
	{"write.ahead", RARE_AHEAD, NULL},
	{"doubt.file", RARE_DOUBTED_FILE, NULL},
	{"catalog.accept_loss", RARE_LOSS_ACCEPTED, NULL},
	{"recovery.accepts", RARE_RECOVERY_ACCEPTS, on_accepts},
	{"catalog.drop_quorums", RARE_QUORUMS_DROPPED, NULL},
};

static const struct probe *probe_named(const char *key)
{
	const size_t len = strcspn(key, " ");

	for (const struct probe *p = probes; p < probes + ARRAY_LEN(probes); p++)
		if (strlen(p->name) == len && memcmp(p->name, key, len) == 0)
			return p;
	return NULL;
}

/* Keys are string literals, so each address is looked up by its text only once. */
static const struct probe *probe_of(const char *key)
{
	static struct known_key {
		const char *key;
		const struct probe *probe;
	} known[KEYS_MAX];
	struct known_key *k = &known[(uintptr_t)key / 8 % KEYS_MAX];

	while (k->key && k->key != key)
		k = k + 1 == known + KEYS_MAX ? known : k + 1;
	if (!k->key)
		*k = (struct known_key){key, probe_named(key)};
	return k->probe;
}

static void on_event(const struct trace_event *e)
{
	const struct probe *p = probe_of(e->key);

	if (watched->w.tracing == TRACING_ALL)
		trace_print(stdout, e);
	if (p && p->follow)
		p->follow(watched, e->v);
	else if (p)
		watched->reached |= 1u << p->path;
}

void probes_start(struct cluster *c)
{
	watched = c;
	trace_watch(on_event);
}

void probes_stop(void)
{
	trace_watch(NULL);
	watched = NULL;
}

unsigned probes_print(const uint64_t runs[RARE_PATHS])
{
	static const char *const texts[] = {
#define X(name, text) text,
		RARE_PATH_LIST(X)
#undef X
	};
	unsigned missed = 0;

	puts("runs that have reached each rare path:");
	for (unsigned i = 0; i < RARE_PATHS; i++) {
		printf("  %8" PRIu64 "  %s\n", runs[i], texts[i]);
		missed += runs[i] == 0;
	}
	return missed;
}
