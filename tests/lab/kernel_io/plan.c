#include "tests/lab/kernel_io/plan.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/random.h"
#include "tests/lab/kernel_io/handle.h"
#include "tests/support/chance.h"

#define KIB 1024u
#define MIB (KIB * KIB)
#define CHOICES_MAX 8

/* Each is one of a few values. Mostly a few pages that all fight for, since faults need several at
 * one place. */
static const struct key {
	const char *name;
	size_t at;
	unsigned n;
	uint32_t of[CHOICES_MAX];
} keys[] = {
#define KEY(name, field, ...)                                                                      \
	{                                                                                          \
		name, offsetof(struct plan, field), ARRAY_LEN(((const uint32_t[]){__VA_ARGS__})),  \
		{                                                                                  \
			__VA_ARGS__                                                                \
		}                                                                                  \
	}
    KEY("span", span, 16, 4 * KIB, 4 * KIB, 16 * KIB, 64 * KIB, 256 * KIB, MIB, 8 * MIB),
    KEY("length", length, 64, 4 * KIB, 64 * KIB, 1280 * KIB, 4 * MIB),
    KEY("kept", kept, 0, 4 * KIB, 8 * MIB),
    KEY("unit", unit, 1, 8, 8, 512, 4 * KIB),
    KEY("writers", writers, 100, 300, 1000),
    KEY("sync", chance[ACT_SYNC], 0, 50, 200),
    KEY("ask", chance[ACT_ASK], 20, 100),
    KEY("reopen", chance[ACT_REOPEN], 0, 10, 100, 400),
    KEY("write", chance[ACT_WRITE], 100, 300, 500),
    KEY("cut", chance[ACT_CUT], 0, 0, 5, 30),
    KEY("punch", chance[ACT_PUNCH], 0, 0, 20),
    KEY("fail", chance[ACT_FAIL], 0, 0, 10),
    KEY("tail", tail, 0, 100, 900),
    KEY("pause", pause, 0, 0, 100, 1000),
    KEY("depth", depth, 1, HANDLE_DEPTH_MAX),
    KEY("lookers", lookers, 0, 0, 1),
    KEY("unasked", unasked, 0),
    KEY("blind", chance[ACT_BLIND], 0),
#undef KEY
};

static uint32_t *value(struct plan *p, const struct key *k)
{
	return (uint32_t *)(void *)((uint8_t *)p + k->at);
}

/* The file ends within the page that mappings store to, and its size changes all the time. Whoever asks for
 * the size tells the kernel of its site, so in some rounds hardly anybody does. */
static void draw_short_file(struct plan *p, struct random *r)
{
	p->span = random_chance(r, 500) ? 3 * KIB : 6 * KIB;
	p->length = 64;
	p->kept = 104;
	p->unit = 8;
	p->writers = 1000;
	p->chance[ACT_REOPEN] = MIN(p->chance[ACT_REOPEN], 10);
	p->chance[ACT_WRITE] = 200;
	p->chance[ACT_CUT] = 100;
	p->chance[ACT_BLIND] = 300;
	p->ways = 1u << WAY_MAPPED;
	if (random_chance(r, 500))
		p->ways |= 1u << (random_chance(r, 500) ? WAY_CACHED : WAY_DIRECT);
}

void plan_draw(struct plan *p, uint64_t seed)
{
	struct random r;

	random_seed(&r, seed);
	*p = (struct plan){.seed = seed};
	for (unsigned i = 0; i < ARRAY_LEN(keys); i++)
		*value(p, &keys[i]) = keys[i].of[random_below(&r, keys[i].n)];
	p->length = MIN(p->length, MAX(p->span, 64));
	p->kept = p->span < 4 * KIB ? 0 : MIN(p->kept, p->span);
	p->unit = p->span < 4 * KIB ? MIN(p->unit, 8) : p->unit;
	/* Mostly the three that get in each other's way, and others. Fewer users are faster: some
	 * faults want that. Appends are told apart by whole words only. */
	p->ways = 1u << WAY_CACHED;
	if (random_chance(&r, 700))
		p->ways |= 1u << WAY_DIRECT | 1u << WAY_MAPPED;
	for (unsigned i = 0; i < 2; i++) {
		unsigned way = WAY_OTHERS + (unsigned)random_below(&r, ways_count - WAY_OTHERS);

		if (p->unit % 8 == 0 || !way_appends(&ways[way]))
			p->ways |= 1u << way;
	}
	if (seed % 5 == 0)
		draw_short_file(p, &r);
}

static bool set_ways(struct plan *p, const char *list)
{
	p->ways = 0;
	while (*list) {
		size_t len = strcspn(list, "+");
		unsigned way = 0;

		while (way < ways_count &&
		       (strlen(ways[way].name) != len || strncmp(ways[way].name, list, len) != 0))
			way++;
		if (way == ways_count)
			return false;
		p->ways |= 1u << way;
		list += len + (list[len] == '+');
	}
	return p->ways;
}

static bool set_one(struct plan *p, const char *name, const char *text)
{
	char *end;

	if (strcmp(name, "ways") == 0)
		return set_ways(p, text);
	for (unsigned i = 0; i < ARRAY_LEN(keys); i++) {
		if (strcmp(keys[i].name, name) != 0)
			continue;
		*value(p, &keys[i]) = (uint32_t)strtoul(text, &end, 10);
		return end != text && !*end;
	}
	return false;
}

bool plan_set(struct plan *p, const char *text)
{
	char one[PLAN_TEXT_MAX], *equal;

	while (*text) {
		size_t len = strcspn(text, ",");

		if (len >= sizeof(one))
			return false;
		memcpy(one, text, len);
		one[len] = '\0';
		equal = strchr(one, '=');
		if (!equal)
			return false;
		*equal = '\0';
		if (!set_one(p, one, equal + 1))
			return false;
		text += len + (text[len] == ',');
	}
	for (unsigned way = 0; way < ways_count; way++)
		if (p->ways >> way & 1 && way_appends(&ways[way]))
			p->unit = ALIGN_UP(p->unit, 8u);
	return p->span > 0 && p->unit > 0 && p->length > 0 && p->depth > 0 &&
	       p->depth <= HANDLE_DEPTH_MAX;
}

void plan_print(const struct plan *p, char *out, size_t size)
{
	struct plan copy = *p;
	size_t n = (size_t)snprintf(out, size, "ways=");

	for (unsigned i = 0; i < ways_count; i++)
		if (p->ways >> i & 1 && n < size)
			n += (size_t)snprintf(out + n, size - n, "%s%s",
					      p->ways & ((1u << i) - 1) ? "+" : "", ways[i].name);
	for (unsigned i = 0; i < ARRAY_LEN(keys) && n < size; i++)
		n += (size_t)snprintf(out + n, size - n, ",%s=%u", keys[i].name,
				      *value(&copy, &keys[i]));
}
