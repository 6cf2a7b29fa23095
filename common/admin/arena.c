#include "common/admin/arena.h"

#include "common/base/mem.h"

#include <stdio.h>
#include <stdlib.h>

/* Each allocation has a block of its own, so that the sanitizers see its bounds. */
struct arena_block {
	struct arena_block *next;
	max_align_t bytes[];
};

void arena_free(struct arena *a)
{
	for (struct arena_block *block = a->blocks, *next; block; block = next) {
		next = block->next;
		mem_free(block);
	}
	json_decref(a->values);
	*a = (struct arena){0};
}

void *arena_alloc(struct arena *a, size_t bytes)
{
	struct arena_block *block = mem_new(sizeof(*block) + bytes);

	block->next = a->blocks;
	a->blocks = block;
	return block->bytes;
}

void *arena_dup(struct arena *a, const void *p, size_t bytes)
{
	return bytes ? memcpy(arena_alloc(a, bytes), p, bytes) : arena_alloc(a, 0);
}

char *arena_text(struct arena *a, const char *text)
{
	return text ? arena_dup(a, text, strlen(text) + 1) : NULL;
}

char *arena_vprintf(struct arena *a, const char *fmt, va_list ap)
{
	char *text, *copy;

	CHECK(vasprintf(&text, fmt, ap) >= 0);
	copy = arena_text(a, text);
	free(text);
	return copy;
}

char *arena_printf(struct arena *a, const char *fmt, ...)
{
	va_list ap;
	char *text;

	va_start(ap, fmt);
	text = arena_vprintf(a, fmt, ap);
	va_end(ap);
	return text;
}

char *arena_take_text(struct arena *a, char *text)
{
	char *copy = arena_text(a, text);

	mem_free(text);
	return copy;
}

json_t *arena_take_json(struct arena *a, json_t *value)
{
	if (!a->values)
		a->values = json_array();
	CHECK(!value || json_array_append_new(a->values, value) == 0);
	return value;
}

/* Returns an array with space for one more item, and for the end. */
static void *grow(struct arena *a, void *at, size_t n, size_t *capacity, size_t item_bytes)
{
	void *larger;

	if (n + 2 <= *capacity)
		return at;
	*capacity = 2 * n + 4;
	larger = arena_alloc(a, *capacity * item_bytes);
	return n ? memcpy(larger, at, n * item_bytes) : larger;
}

void *list_append(struct arena *a, void *list, const void *item)
{
	struct any_list *l = list;

	CHECK(item);
	l->at = grow(a, l->at, l->n, &l->capacity, sizeof(void *));
	l->at[l->n + 1] = NULL;
	return l->at[l->n++] = (void *)item;
}

void list_remove(void *list, size_t i)
{
	struct any_list *l = list;

	CHECK(i < l->n);
	memmove(l->at + i, l->at + i + 1, (l->n - i) * sizeof(void *));
	l->n--;
}

static int compare_items(const void *a, const void *b, void *ctx)
{
	int (**compare)(const void *, const void *) = ctx;

	return (*compare)(*(void *const *)a, *(void *const *)b);
}

void list_sort(void *list, int (*compare)(const void *item, const void *other))
{
	struct any_list *l = list;

	if (l->n > 1)
		qsort_r(l->at, l->n, sizeof(void *), compare_items, &compare);
}

void numbers_append(struct arena *a, struct number_list *list, uint64_t number)
{
	list->at = grow(a, list->at, list->n, &list->capacity, sizeof(number));
	list->at[list->n++] = number;
}

bool numbers_have(const struct number_list *list, uint64_t number)
{
	for (size_t i = 0; i < list->n; i++)
		if (list->at[i] == number)
			return true;
	return false;
}

bool texts_equal(const struct text_list *a, const struct text_list *b)
{
	size_t i = 0;

	while (i < a->n && i < b->n && strcmp(a->at[i], b->at[i]) == 0)
		i++;
	return i == a->n && i == b->n;
}

bool texts_have(const struct text_list *list, const char *text)
{
	FOR_EACH_IN(item, list)
		if (strcmp(item, text) == 0)
			return true;
	return false;
}
