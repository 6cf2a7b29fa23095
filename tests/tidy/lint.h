/* The macros of libraries as cppcheck sees them: what each reads and sets, without how. */
#pragma once

#define HASH_ITER(hh, head, el, tmp) for ((el) = (head), (tmp) = (el); (el); (el) = (tmp))
#define HASH_FIND(hh, head, key, len, out) ((void)(key), (out) = (head))
#define HASH_ADD(hh, head, field, len, add) ((head) = (add))
#define HASH_ADD_KEYPTR(hh, head, key, len, add) ((void)(key), (head) = (add))
#define HASH_DEL(head, el) ((head) = (el)->hh.next)
#define HASH_DELETE(hh, head, el) ((head) = (el)->hh.next)
#define HASH_COUNT(head) ((head) ? 1u : 0u)

#define DL_FOREACH(head, el) for ((el) = (head); (el); (el) = (el)->next)
#define DL_FOREACH2(head, el, next) for ((el) = (head); (el); (el) = (el)->next)
#define DL_FOREACH_SAFE(head, el, tmp) for ((el) = (head), (tmp) = (el); (el); (el) = (tmp))
#define DL_FOREACH_SAFE2(head, el, tmp, next) for ((el) = (head), (tmp) = (el); (el); (el) = (tmp))
#define DL_APPEND(head, add) ((head) = (add))
#define DL_APPEND2(head, add, prev, next) ((head) = (add))
#define DL_CONCAT(head, other) ((head) = (other))
#define DL_DELETE(head, el) ((head) = (el)->next)
#define DL_DELETE2(head, el, prev, next) ((head) = (el)->next)
#define DL_COUNT(head, el, count) ((count) = (head) ? 1 : 0)
#define DL_COUNT2(head, el, count, next) ((count) = (head) ? 1 : 0)
#define LL_FOREACH(head, el) for ((el) = (head); (el); (el) = (el)->next)
#define LL_FOREACH_SAFE(head, el, tmp) for ((el) = (head), (tmp) = (el); (el); (el) = (tmp))
#define LL_PREPEND(head, add) ((head) = (add))

#define json_array_foreach(array, i, value) for ((i) = 0; ((value) = json_array_get(array, i)); (i)++)
#define json_object_foreach(object, key, value) \
	for (void *it = json_object_iter(object); ((value) = json_next(&it, &(key)));)
#define json_object_foreach_safe(object, next, key, value) \
	for ((next) = json_object_iter(object); ((value) = json_next(&(next), &(key)));)

#define TestSuite(...) struct suite_of_tests
#define Test(suite, name, ...) void suite##_##name(void)
