/* Applies a recorded log, and prints each entry's reply and the records that it changed. */
#include "tests/recorded/replay.h"

#include "common/base/mem.h"
#include "hint-server/catalog/catalog.h"
#include "tests/recorded/hex.h"

#include <stdlib.h>

struct record {
	struct kv_span key, value; /* copies */
};

struct records {
	struct record *at;
	size_t n, capacity;
};

static struct {
	struct kv *kv;
	struct catalog *catalog;
	struct catalog_reply reply;
	struct records before, now; /* before: all of the catalog as it was printed */
	size_t compared;            /* of `before` */
} run;

static struct kv_span copy_of(struct kv_span s)
{
	void *p = mem_new(s.len + 1);

	if (s.len)
		memcpy(p, s.p, s.len);
	return (struct kv_span){p, s.len};
}

static int order(struct kv_span a, struct kv_span b)
{
	int by_bytes = MIN(a.len, b.len) ? memcmp(a.p, b.p, MIN(a.len, b.len)) : 0;

	return by_bytes ? by_bytes : (a.len > b.len) - (a.len < b.len);
}

static void drop(struct record *r)
{
	mem_free((void *)r->key.p);
	mem_free((void *)r->value.p);
}

static void print_key(const char *verb, struct kv_span key)
{
	const char *p = key.p;

	printf("\t%s %c", verb, p[0]);
	hex_put(stdout, p + 1, key.len - 1);
}

/* Records before `key` (NULL: all) that the walk has not met are gone. */
static void print_deleted(const struct kv_span *key)
{
	for (; run.compared < run.before.n; run.compared++) {
		struct record *r = &run.before.at[run.compared];

		if (key && order(r->key, *key) >= 0)
			return;
		print_key("delete", r->key);
		putchar('\n');
		drop(r);
	}
}

static bool compare(void *ctx, struct kv_span key, struct kv_span value)
{
	struct record r = {0};

	(void)ctx;
	print_deleted(&key);
	if (run.compared < run.before.n && order(run.before.at[run.compared].key, key) == 0)
		r = run.before.at[run.compared++];
	if (!r.key.p || order(r.value, value) != 0) {
		print_key("put", key);
		hex_put(stdout, value.p, value.len);
		putchar('\n');
		drop(&r);
		r = (struct record){copy_of(key), copy_of(value)};
	}
	if (run.now.n == run.now.capacity) {
		run.now.capacity = 2 * run.now.capacity + 64;
		run.now.at = mem_resize(run.now.at, run.now.capacity, sizeof(r));
	}
	run.now.at[run.now.n++] = r;
	return true;
}

/* From the store's whole content: the order and number of the catalog's writes do not matter. */
static void print_changes(void)
{
	struct records spare = run.before;
	int rc;

	run.compared = run.now.n = 0;
	rc = kv_walk(run.kv, (struct kv_span){"", 1}, 0, compare, NULL);
	CHECK(rc == 0);
	print_deleted(NULL);
	run.before = run.now;
	run.now = spare;
}

/* As a server would send it: in a frame like the request's. */
static void print_reply(const struct msg *op, const struct msg *reply)
{
	struct msg m = *op;
	struct span frame;

	m.type = reply->type;
	memcpy(&m.hello, &reply->hello, sizeof(m) - offsetof(struct msg, hello));
	frame = replay_encoded(&m);
	printf("\treply %s %u", msg_type_name(m.type), m.r_status.status);
	hex_put(stdout, frame.p + WIRE_HEADER_BYTES, frame.len - WIRE_HEADER_BYTES);
	putchar('\n');
	mem_free((void *)frame.p);
}

static uint64_t next_number(char **words)
{
	CHECK(*words);
	return strtoull(strsep(words, " "), NULL, 10);
}

void replay_catalog(char *words)
{
	struct catalog_seed seed = {.cluster = next_number(&words)};
	struct span bytes;
	struct map *sites;
	int rc;

	replay_catalog_end();
	seed.session_ms = (uint32_t)next_number(&words);
	seed.margin_ms = (uint32_t)next_number(&words);
	seed.shared_ms = (uint32_t)next_number(&words);
	seed.sweep = (uint32_t)next_number(&words);
	bytes = hex_take(strsep(&words, " "));
#ifdef WIRE_LEVEL /* 8171c3a has no levels */
	seed.level = words ? (uint8_t)next_number(&words) : WIRE_LEVEL_OLDEST;
#endif
	rc = map_decode(bytes.p, bytes.len, &sites);
	CHECK(rc == 0);
	seed.sites = sites->sites;
	seed.site = sites->site;
	run.kv = kv_new_mem();
	rc = catalog_format(run.kv, &seed);
	CHECK(rc == 0);
	rc = catalog_open(&run.catalog, run.kv);
	CHECK(rc == 0);
	map_free(sites);
	catalog_reply_init(&run.reply);
	print_changes();
}

void replay_entry(char *words)
{
	uint64_t index = next_number(&words);
	struct span body = hex_take(words);
	struct msg op;
	int rc;

	if (body.len && msg_decode_body(body.p, body.len, &op) < 0) {
		puts("\trefused");
		return;
	}
	rc = catalog_apply(run.catalog, index, body.len ? &op : NULL, &run.reply);
	if (rc < 0)
		printf("\tfailed %d\n", rc);
	else if (body.len && run.reply.m.type)
		print_reply(&op, &run.reply.m);
	print_changes();
}

void replay_catalog_end(void)
{
	if (!run.kv)
		return;
	catalog_close(run.catalog);
	kv_close(run.kv);
	catalog_reply_fini(&run.reply);
	for (size_t i = 0; i < run.before.n; i++)
		drop(&run.before.at[i]);
	mem_free(run.before.at);
	mem_free(run.now.at);
	memset(&run, 0, sizeof(run));
}
