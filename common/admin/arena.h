/* Memory that is freed all at once, and lists in it. A request, a reply or a command's result lives in one
 * arena, so its texts and entries need no owners of their own. Pure, and for one thread. */
#pragma once

#include "common/base/base.h"

#include <jansson.h>

struct arena { /* begins zeroed */
	struct arena_block *blocks;
	json_t *values;
};

void arena_free(struct arena *a); /* it may be used again */
/* Declares an arena that is freed at the end of the block. */
#define LOCAL_ARENA(name) __attribute__((cleanup(arena_free))) struct arena name = {0}

void *arena_alloc(struct arena *a, size_t bytes); /* zeroed */
void *arena_dup(struct arena *a, const void *p, size_t bytes);
char *arena_text(struct arena *a, const char *text); /* a copy; NULL stays NULL */
PRINTF(2, 3) char *arena_printf(struct arena *a, const char *fmt, ...);
PRINTF(2, 0) char *arena_vprintf(struct arena *a, const char *fmt, va_list ap);
char *arena_take_text(struct arena *a, char *text);      /* a copy, and mem_free() of `text` */
json_t *arena_take_json(struct arena *a, json_t *value); /* takes over the reference, and returns it */

/* A list begins zeroed, and does not own its items. `at` ends with NULL, unless it is NULL itself. */
#define DEFINE_LIST(name, type) \
	struct name { \
		type **at; \
		size_t n, capacity; \
	}

DEFINE_LIST(any_list, void);
DEFINE_LIST(text_list, const char);

struct number_list {
	uint64_t *at;
	size_t n, capacity;
};

void *list_append(struct arena *a, void *list, const void *item); /* returns the item, which is not NULL */
void list_remove(void *list, size_t i);                           /* keeps the order of the others */
void list_sort(void *list, int (*compare)(const void *item, const void *other));
void numbers_append(struct arena *a, struct number_list *list, uint64_t number);
bool numbers_have(const struct number_list *list, uint64_t number);
bool texts_equal(const struct text_list *a, const struct text_list *b);
bool texts_have(const struct text_list *list, const char *text);

/* Appends a pointer, whose type the compiler checks. */
#define LIST_APPEND(arena, list, item) (void)list_append(arena, list, (typeof(*(list)->at)){item})
/* Appends a new item with these initialisers, or with 0, and returns it. */
#define LIST_NEW(arena, list, ...) \
	((typeof(*(list)->at))list_append( \
		arena, list, arena_dup(arena, &(typeof(**(list)->at)){__VA_ARGS__}, sizeof(**(list)->at))))
/* The list must not change meanwhile. */
#define FOR_EACH_IN(item, list) \
	for (typeof(*(list)->at) *item##_at = (list)->at, item; item##_at && (item = *item##_at); item##_at++)
