/* The codec of all structs that SCHEMA() declares. Recursion follows the declarations, never the input. */
#include "common/admin/schema.h"

#include "common/base/mem.h"
#include "common/base/text.h"

#include <stdlib.h>

#define AT(type, entry, offset) (*(type *)(void *)((char *)(entry) + (offset)))
#define FOR_EACH_FIELD(f, s) for (const struct schema_field *f = (s)->fields; f < (s)->fields + (s)->n; f++)
#define PATH_BYTES_KEY "path_bytes"

static const char hex_digits[] = "0123456789abcdef";

/* Text of a configuration that was saved in a Windows code page is shown as if that were Latin-1, which it
 * nearly is: JSON is UTF-8. */
json_t *admin_text(const char *text)
{
	json_t *s = json_string(text);
	char *utf8, *out;

	if (s)
		return s;
	utf8 = out = mem_new(2 * strlen(text) + 1);
	for (; *text; text++) {
		uint8_t c = (uint8_t)*text;

		if (c >= 0x80)
			*out++ = (char)(0xc0 | c >> 6);
		*out++ = (char)(c >= 0x80 ? 0x80 | (c & 0x3f) : c);
	}
	s = json_string(utf8);
	mem_free(utf8);
	return s;
}

json_t *admin_path(const char *path)
{
	const size_t size = TEXT_ESCAPED_BYTES(strlen(path));
	json_t *s = json_string(path);
	char *escaped;

	if (s)
		return s;
	escaped = mem_new(size);
	s = json_string(text_escape(escaped, size, path));
	mem_free(escaped);
	return s;
}

const char *enum_name(const struct enum_names *names, unsigned value)
{
	return value < names->n && names->name[value] ? names->name[value] : "";
}

unsigned enum_named(const struct enum_names *names, const char *name)
{
	for (unsigned i = 0; name && i < names->n; i++)
		if (names->name[i] && strcmp(names->name[i], name) == 0)
			return i;
	return names->unknown;
}

void *schema_map_find(const void *map, const char *key)
{
	FOR_EACH_IN(item, (const struct any_list *)map)
		if (strcmp(AT(const char *, item, 0), key) == 0)
			return item;
	return NULL;
}

static const char *key_of(const struct schema_field *f)
{
	return f->key ? f->key : f->member;
}

static const json_t *value_of(const struct schema_field *f, const json_t *o)
{
	const char *key = key_of(f);

	if (f->bare || f->type == FIELD_INLINE)
		return o;
	for (const char *dot; (dot = strchr(key, '.')); key = dot + 1)
		o = json_object_getn(o, key, (size_t)(dot - key));
	return json_object_get(o, key);
}

const char *schema_enum_text(const struct schema *s, const void *value, size_t offset)
{
	const struct schema_field *f = s->fields;
	const char *given;

	while (f->value_at != offset)
		f++;
	CHECK(f->type == FIELD_ENUM);
	given = json_string_value(value_of(f, AT(const json_t *, value, s->source_at)));
	if (given && AT(unsigned, value, offset) == f->names->unknown && !AT(bool, value, f->has_at))
		return given;
	return enum_name(f->names, AT(unsigned, value, offset));
}

static bool is_array_of(const json_t *v, json_type type)
{
	for (size_t i = 0; i < json_array_size(v); i++)
		if (json_typeof(json_array_get(v, i)) != type)
			return false;
	return json_is_array(v);
}

/* NULL if the member can hold that value; else what it would have to be. */
static const char *misfit(const struct schema_field *f, const json_t *v)
{
	const char *text = json_string_value(v);

	switch (f->type) {
	case FIELD_NUMBER:
		return json_is_integer(v) ? NULL : "a whole number";
	case FIELD_ID:
		return json_is_integer(v) && (uint64_t)json_integer_value(v) <= UINT32_MAX ? NULL : "an id";
	case FIELD_REAL:
		return json_is_number(v) ? NULL : "a number";
	case FIELD_FLAG:
		return json_is_boolean(v) ? NULL : "true or false";
	case FIELD_TEXT ... FIELD_EXACT_PATH:
		return text ? NULL : "a string";
	case FIELD_HEX:
		return text && !text[strspn(text, hex_digits)] && strlen(text) % 2 == 0 ? NULL : "hexadecimal";
	case FIELD_NUMBERS:
		return is_array_of(v, JSON_INTEGER) ? NULL : "a list of whole numbers";
	case FIELD_TEXTS:
		return is_array_of(v, JSON_STRING) ? NULL : "a list of strings";
	case FIELD_ENUM:
		return text && strcmp(enum_name(f->names, enum_named(f->names, text)), text) == 0
		               ? NULL
		               : "a known name";
	case FIELD_OBJECT:
	case FIELD_MAP:
		return json_is_object(v) ? NULL : "an object";
	case FIELD_LIST:
		return json_is_array(v) ? NULL : "a list";
	case FIELD_INLINE:
	case FIELD_LOCAL:
		break;
	}
	return NULL;
}

/* --- from JSON; these return the first error, or NULL --- */

static const char *read_struct(const struct schema *s, struct arena *a, const json_t *o, void *out);
static bool is_given(const struct schema_field *f, const void *entry);

static const char *read_items(const struct schema_field *f, struct arena *a, const json_t *v, void *list)
{
	const struct schema *s = f->schema();
	const char *first = NULL;
	void *it = json_object_iter((json_t *)v);

	for (size_t i = 0; it || i < json_array_size(v); i++, it = json_object_iter_next((json_t *)v, it)) {
		void *item = list_append(a, list, arena_alloc(a, s->bytes));
		const char *error =
			read_struct(s, a, it ? json_object_iter_value(it) : json_array_get(v, i), item);

		CHECK(!it || s->fields[0].map_key);
		if (it)
			AT(const char *, item, 0) = json_object_iter_key(it);
		if (error && !first)
			first = arena_printf(a, "%s in item %zu of \"%s\"", error, i + 1, key_of(f));
	}
	return first;
}

static struct span read_hex(struct arena *a, const char *text)
{
	const size_t len = strlen(text) / 2;
	uint8_t *bytes = arena_alloc(a, len);

	for (size_t i = 0; i < 2 * len; i++)
		bytes[i / 2] = (uint8_t)(bytes[i / 2] << 4 | (strchr(hex_digits, text[i]) - hex_digits));
	return (struct span){bytes, (uint32_t)len};
}

static const char *read_path_bytes(struct arena *a, const json_t *bytes)
{
	char *path = arena_alloc(a, json_array_size(bytes) + 1);

	for (size_t i = 0; i < json_array_size(bytes); i++)
		path[i] = (char)json_integer_value(json_array_get(bytes, i));
	return path;
}

/* `v` fits, or is NULL, which makes the member empty. `o` is the object that has it. */
static const char *read_value(const struct schema_field *f, struct arena *a, const json_t *o, const json_t *v,
                              void *member)
{
	const json_t *bytes = f->type == FIELD_EXACT_PATH ? json_object_get(o, PATH_BYTES_KEY) : NULL;
	const char *text = json_is_string(v) ? json_string_value(v) : "", *error;

	switch (f->type) {
	case FIELD_NUMBER:
		*(uint64_t *)member = (uint64_t)json_integer_value(v);
		break;
	case FIELD_ID:
		*(uint32_t *)member = (uint32_t)json_integer_value(v);
		break;
	case FIELD_REAL:
		*(double *)member = json_number_value(v);
		break;
	case FIELD_FLAG:
		*(bool *)member = json_is_true(v);
		break;
	case FIELD_TEXT ... FIELD_EXACT_PATH:
		*(const char **)member = json_array_size(bytes) ? read_path_bytes(a, bytes) : text;
		break;
	case FIELD_HEX:
		*(struct span *)member = read_hex(a, text);
		break;
	case FIELD_NUMBERS:
		for (size_t i = 0; i < json_array_size(v); i++)
			numbers_append(a, member, (uint64_t)json_integer_value(json_array_get(v, i)));
		break;
	case FIELD_TEXTS:
		for (size_t i = 0; i < json_array_size(v); i++)
			list_append(a, member, json_string_value(json_array_get(v, i)));
		break;
	case FIELD_ENUM:
		*(unsigned *)member = enum_named(f->names, json_string_value(v));
		break;
	case FIELD_OBJECT:
		error = read_struct(f->schema(), a, v, member);
		if (!v) /* an absent object has no errors of its own */
			error = AT(const char *, member, f->schema()->invalid_at) = NULL;
		return error ? arena_printf(a, "%s in \"%s\"", error, key_of(f)) : NULL;
	case FIELD_INLINE:
		return read_struct(f->schema(), a, v, member);
	case FIELD_LIST:
	case FIELD_MAP:
		return read_items(f, a, v, member);
	case FIELD_LOCAL:
		break;
	}
	return NULL;
}

static const char *read_field(const struct schema_field *f, struct arena *a, const json_t *o, void *out)
{
	const json_t *v = f->map_key ? NULL : value_of(f, o);
	const char *wanted = misfit(f, v);
	const char *inner = read_value(f, a, o, wanted ? NULL : v, (char *)out + f->value_at);

	if (f->type == FIELD_INLINE && !is_given(f, out)) /* with some of its keys, the others are missing */
		return f->optional || f->isolated ? NULL : inner;
	AT(bool, out, f->has_at) = !wanted && v && f->type != FIELD_LOCAL;
	if (!wanted)
		return f->isolated ? NULL : inner;
	if (f->strict && v)
		return arena_printf(a, "\"%s\" is not %s", key_of(f), wanted);
	if (f->optional || f->defaulted || f->map_key || (f->nullable && json_is_null(v)) ||
	    (f->type == FIELD_ENUM && json_is_string(v)))
		return NULL;
	return arena_printf(a, "\"%s\" is %s%s", key_of(f), v ? "not " : "missing", v ? wanted : "");
}

static const char *read_struct(const struct schema *s, struct arena *a, const json_t *o, void *out)
{
	const char *first = NULL;

	memset(out, 0, s->bytes);
	FOR_EACH_FIELD(f, s) {
		const char *error = read_field(f, a, o, out);

		first = first ? first : error;
	}
	AT(const json_t *, out, s->source_at) = o;
	return AT(const char *, out, s->invalid_at) = first;
}

bool schema_decode(const struct schema *s, struct arena *a, const json_t *json, void *out)
{
	return !read_struct(s, a, arena_take_json(a, json_incref((json_t *)json)), out);
}

const char *schema_error(const struct schema *s, const void *value)
{
	return AT(const char *, value, s->invalid_at);
}

/* --- to JSON --- */

static bool is_given(const struct schema_field *f, const void *entry)
{
	static const uint64_t zero;
	const void *member = (const char *)entry + f->value_at;

	if (AT(bool, entry, f->has_at))
		return true;
	switch (f->type) {
	case FIELD_NUMBER ... FIELD_FLAG:
		return memcmp(member, &zero, f->bytes) != 0;
	case FIELD_TEXT ... FIELD_EXACT_PATH:
		return *(const char *const *)member && **(const char *const *)member;
	case FIELD_HEX:
		return ((const struct span *)member)->len > 0;
	case FIELD_ENUM:
		return *(const unsigned *)member != f->names->unknown;
	case FIELD_NUMBERS ... FIELD_TEXTS:
	case FIELD_LIST ... FIELD_MAP:
		return ((const struct any_list *)member)->n > 0;
	case FIELD_OBJECT ... FIELD_INLINE:
		FOR_EACH_FIELD(inner, f->schema())
			if (is_given(inner, member))
				return true;
		break;
	case FIELD_LOCAL:
		break;
	}
	return false;
}

const char *arena_utf8(struct arena *a, const char *text)
{
	return json_string_value(arena_take_json(a, admin_text(text)));
}

static json_t *hex_json(const struct span *bytes)
{
	LOCAL_ARENA(a);
	char *text = arena_alloc(&a, 2 * (size_t)bytes->len + 1);

	for (size_t i = 0; i < 2 * (size_t)bytes->len; i++)
		text[i] = hex_digits[bytes->p[i / 2] >> (i % 2 ? 0 : 4) & 15];
	return json_string(text);
}

/* An item that was no object passes through, unless it was given members since. */
static json_t *item_json(const struct schema *s, const void *item, bool with_internal)
{
	json_t *source = AT(json_t *, item, s->source_at), *o = schema_encode(s, item, with_internal);

	if (!source || json_is_object(source) || !json_is_object(o) || json_object_size(o) > 0)
		return o;
	json_decref(o);
	return json_incref(source);
}

static json_t *items_json(const struct schema_field *f, const struct any_list *list, bool with_internal)
{
	json_t *all = f->type == FIELD_MAP ? json_object() : json_array();

	for (size_t i = 0; i < list->n; i++) {
		json_t *key = f->type == FIELD_MAP ? admin_text(AT(const char *, list->at[i], 0)) : NULL, *item;

		if (f->type == FIELD_NUMBERS)
			item = json_integer((json_int_t)((const struct number_list *)list)->at[i]);
		else if (f->type == FIELD_TEXTS)
			item = admin_text(list->at[i]);
		else
			item = item_json(f->schema(), list->at[i], with_internal);
		(void)(key ? json_object_set_new(all, json_string_value(key), item)
		           : json_array_append_new(all, item));
		json_decref(key);
	}
	return all;
}

static json_t *value_json(const struct schema_field *f, const void *member, bool with_internal)
{
	const char *text;

	switch (f->type) {
	case FIELD_NUMBER:
		return json_integer(*(const int64_t *)member);
	case FIELD_ID:
		return json_integer(*(const uint32_t *)member);
	case FIELD_REAL:
		return json_real(*(const double *)member);
	case FIELD_FLAG:
		return json_boolean(*(const bool *)member);
	case FIELD_TEXT ... FIELD_EXACT_PATH:
		text = *(const char *const *)member;
		if (!text)
			return f->nullable ? json_null() : json_string("");
		return f->type == FIELD_TEXT ? admin_text(text) : admin_path(text);
	case FIELD_HEX:
		return hex_json(member);
	case FIELD_ENUM:
		return json_string(enum_name(f->names, *(const unsigned *)member));
	case FIELD_OBJECT ... FIELD_INLINE:
		return schema_encode(f->schema(), member, with_internal);
	case FIELD_NUMBERS ... FIELD_TEXTS:
	case FIELD_LIST ... FIELD_MAP:
		return items_json(f, member, with_internal);
	case FIELD_LOCAL:
		break;
	}
	return NULL;
}

/* NULL: the key is left out. `source` is what the entry was decoded from, or NULL. */
static json_t *field_json(const struct schema_field *f, const void *entry, const json_t *source,
                          bool with_internal)
{
	const json_t *before = value_of(f, source);

	if (f->internal && !with_internal)
		return NULL;
	if (!is_given(f, entry)) {
		if (source && misfit(f, before))
			return json_incref((json_t *)before);
		if (f->optional || f->nullable)
			return f->optional ? NULL : json_null();
	}
	return value_json(f, (const char *)entry + f->value_at, with_internal);
}

/* Takes over `v`; NULL removes the key. Objects on the way are copied, as they may belong to the source. */
static void put(json_t *o, const char *key, json_t *v)
{
	for (const char *dot; (dot = strchr(key, '.')); key = dot + 1) {
		json_t *inner = json_object_getn(o, key, (size_t)(dot - key));

		if (!json_is_object(inner) && !v)
			return;
		inner = json_is_object(inner) ? json_copy(inner) : json_object();
		CHECK(json_object_setn_new(o, key, (size_t)(dot - key), inner) == 0);
		o = inner;
	}
	(void)(v ? json_object_set_new(o, key, v) : json_object_del(o, key));
}

static void put_path_bytes(json_t *o, const char *path, const char *written)
{
	json_t *bytes = path && written && strcmp(path, written) != 0 ? json_array() : NULL;

	for (; bytes && *path; path++)
		(void)json_array_append_new(bytes, json_integer((uint8_t)*path));
	put(o, PATH_BYTES_KEY, bytes);
}

/* `copied` is the source whose keys `o` has already. */
static void write_fields(const struct schema *s, const void *entry, json_t *o, const json_t *copied,
                         bool with_internal)
{
	const json_t *source = AT(const json_t *, entry, s->source_at);

	if (source != copied)
		(void)json_object_update_missing(o, (json_t *)source);
	FOR_EACH_FIELD(f, s) {
		if (f->optional && !is_given(f, entry) && !value_of(f, source))
			continue; /* another field may have the same key, for a value of another type */
		if (f->type == FIELD_INLINE && (!f->optional || is_given(f, entry)))
			write_fields(f->schema(), (const char *)entry + f->value_at, o, source, with_internal);
		else if (f->type != FIELD_INLINE && f->type != FIELD_LOCAL && !f->map_key)
			put(o, key_of(f), field_json(f, entry, source, with_internal));
		if (f->type == FIELD_EXACT_PATH)
			put_path_bytes(o, AT(const char *, entry, f->value_at),
			               json_string_value(value_of(f, o)));
	}
}

json_t *schema_encode(const struct schema *s, const void *value, bool with_internal)
{
	json_t *o;

	if (s->n > 0 && s->fields[s->n - 1].bare)
		return field_json(&s->fields[s->n - 1], value, AT(const json_t *, value, s->source_at),
		                  with_internal);
	o = json_object();
	write_fields(s, value, o, NULL, with_internal);
	return o;
}

const char *schema_dump(struct arena *a, json_t *json, size_t flags)
{
	char *text = json_dumps(json, flags | JSON_ENCODE_ANY);
	const char *copy = arena_text(a, text);

	CHECK(text);
	free(text);
	json_decref(json);
	return copy;
}
