/* Structs that travel as JSON. One list of X(type, member, options...) gives the struct, its codec and its keys
 * in distcloud-json(7). README.md has an example. Pure.
 *
 * A key that is missing or has the wrong type is an error, unless its field is optional. A member that was not
 * read is empty: 0, false, "" or without items. A decoded struct keeps its JSON, and is encoded on top of it.
 * So the keys and names of a later release pass through, and what an earlier one lacked stays absent. */
#pragma once

#include "common/admin/arena.h"
#include "common/wire/msg.h"

/* clang-format off */
/* The types: the member's own, then what the codec knows of it. */
#define SCHEMA_TYPE_NUMBER uint64_t, FIELD_NUMBER
#define SCHEMA_TYPE_SIGNED int64_t, FIELD_NUMBER
#define SCHEMA_TYPE_ID uint32_t, FIELD_ID
#define SCHEMA_TYPE_REAL double, FIELD_REAL
#define SCHEMA_TYPE_FLAG bool, FIELD_FLAG
#define SCHEMA_TYPE_TEXT const char *, FIELD_TEXT /* what is not UTF-8 is written as if it were Latin-1 */
#define SCHEMA_TYPE_PATH const char *, FIELD_PATH /* what is not UTF-8 is written escaped */
#define SCHEMA_TYPE_EXACT_PATH const char *, FIELD_EXACT_PATH /* the same, and then also as "path_bytes" */
#define SCHEMA_TYPE_HEX struct span, FIELD_HEX
#define SCHEMA_TYPE_NUMBERS struct number_list, FIELD_NUMBERS
#define SCHEMA_TYPE_TEXTS struct text_list, FIELD_TEXTS
#define SCHEMA_TYPE_ENUM(name) enum name, FIELD_ENUM, .names = &names_##name
#define SCHEMA_TYPE_OBJECT(name) struct name, FIELD_OBJECT, .schema = schema_##name
#define SCHEMA_TYPE_INLINE(name) struct name, FIELD_INLINE, .schema = schema_##name /* keys beside ours */
#define SCHEMA_TYPE_LIST(name) struct name##_list, FIELD_LIST, .schema = schema_##name
#define SCHEMA_TYPE_MAP(name) struct name##_list, FIELD_MAP, .schema = schema_##name /* see MAP_KEY */
#define SCHEMA_TYPE_LOCAL(type) type, FIELD_LOCAL /* it does not travel */

/* The options. */
#define DOC(text) .doc = (text)      /* its meaning, for distcloud-json(7) */
#define JSON_KEY(text) .key = (text) /* if that is not the member's name; "a.b" is b in the object a */
#define OPTIONAL .optional = true    /* it is written only if it is not empty, or after FIELD_SET() */
#define DEFAULTED .defaulted = true  /* optional for readers, as earlier releases may lack it; always written */
#define STRICT .strict = true        /* an optional key that is there must have its type, and a known name */
#define NULLABLE .nullable = true    /* null while it is empty, except after FIELD_SET() */
#define INTERNAL .internal = true    /* commands do not print it */
#define ISOLATED .isolated = true    /* an error within the object, or within an item, is only its `invalid` */
#define MAP_KEY .map_key = true      /* the first field of a map's item: the key under which that stands */
#define BARE .bare = true            /* the last field: the struct's JSON is this value, and no object */

enum field_type {
	FIELD_NUMBER, FIELD_ID, FIELD_REAL, FIELD_FLAG, FIELD_TEXT, FIELD_PATH, FIELD_EXACT_PATH, FIELD_HEX,
	FIELD_NUMBERS, FIELD_TEXTS, FIELD_ENUM, FIELD_OBJECT, FIELD_INLINE, FIELD_LIST, FIELD_MAP, FIELD_LOCAL,
};

struct enum_names {
	const char *const *name;
	unsigned n;
	unsigned unknown; /* stands for a name of a later release, which is no error */
};

struct schema_field {
	const char *member, *key, *doc;
	const struct schema *(*schema)(void);
	const struct enum_names *names;
	uint32_t value_at, has_at, bytes;
	enum field_type type;
	bool optional, defaulted, strict, nullable, internal, isolated, map_key, bare;
};

struct schema {
	const char *name;
	const struct schema_field *fields;
	unsigned n;
	uint32_t bytes, source_at, invalid_at;
};

#define SCHEMA_APPLY(macro, ...) macro(__VA_ARGS__)
#define SCHEMA_HEAD(first, ...) first
#define SCHEMA_TAIL(first, ...) __VA_ARGS__
#define SCHEMA_MEMBER(kind, name, ...) SCHEMA_APPLY(SCHEMA_HEAD, SCHEMA_TYPE_##kind) name;
#define SCHEMA_PRESENCE(kind, name, ...) bool name;
#define SCHEMA_ROW(kind, name, ...) \
	{.member = #name, .value_at = offsetof(self, name), .has_at = offsetof(self, has.name), \
	 .bytes = sizeof(((self *)0)->name), .type = SCHEMA_APPLY(SCHEMA_TAIL, SCHEMA_TYPE_##kind), \
	 __VA_ARGS__},

/* Declares struct NAME, struct NAME_list and schema_NAME(). */
#define SCHEMA(name, FIELDS) \
	struct name { \
		FIELDS(SCHEMA_MEMBER) \
		struct { FIELDS(SCHEMA_PRESENCE) } has; /* it was read, or given by FIELD_SET() */ \
		const json_t *decoded_from; \
		const char *invalid; /* the first error of decoding, with its key; or NULL */ \
	}; \
	SCHEMA_TABLE(name, FIELDS) \
	DEFINE_LIST(name##_list, struct name)

#ifdef __cppcheck__ /* which would read each table again for each source file */
#define SCHEMA_TABLE(name, FIELDS) const struct schema *schema_##name(void);
#else
#define SCHEMA_TABLE(name, FIELDS) \
	static inline const struct schema *schema_##name(void) \
	{ \
		typedef struct name self; \
		static const struct schema_field fields[] = {FIELDS(SCHEMA_ROW)}; \
		static const struct schema schema = {#name, fields, ARRAY_LEN(fields), \
			sizeof(self), offsetof(self, decoded_from), offsetof(self, invalid)}; \
		return &schema; \
	}
#endif

/* Gives an enum the names of a list of X(constant, "name"), and declares NAME_name() and NAME_named(). */
#define SCHEMA_NAMES(type, unknown, NAMES) \
	static const char *const type##_texts[] = {NAMES(SCHEMA_NAME)}; \
	static const struct enum_names names_##type = {type##_texts, ARRAY_LEN(type##_texts), unknown}; \
	static inline const char *type##_name(enum type value) { return enum_name(&names_##type, value); } \
	static inline enum type type##_named(const char *name) { return enum_named(&names_##type, name); } \
	static_assert(sizeof(enum type) == sizeof(unsigned), "the codec takes it for an unsigned")
#define SCHEMA_NAME(constant, name) [constant] = (name),
#define SCHEMA_CONSTANT(constant, name) constant,
/* The same, and declares the enum, in which `unknown` is 0. */
#define SCHEMA_ENUM(type, unknown, NAMES) \
	enum type { unknown, NAMES(SCHEMA_CONSTANT) }; \
	SCHEMA_NAMES(type, unknown, NAMES)
/* clang-format on */

json_t *admin_text(const char *text); /* a new string, as a TEXT is written */
json_t *admin_path(const char *path); /* the same of a PATH */

const char *enum_name(const struct enum_names *names, unsigned value); /* "" if it has none */
unsigned enum_named(const struct enum_names *names, const char *name);

#define FIELD_SET(entry, member, value) ((entry)->has.member = true, (entry)->member = (value))
#define FIELD_CLEAR(entry, member) \
	((entry)->has.member = false, (void)memset(&(entry)->member, 0, sizeof((entry)->member)))
/* The name of an enum member, also if it is one of a later release. */
#define FIELD_TEXT_OF(name, entry, member) \
	schema_enum_text(schema_##name(), (const struct name *){entry}, offsetof(struct name, member))

/* These fill in all that can be read, and return false if `out->invalid` names an error. Texts and lists last
 * as long as the arena. No JSON, or a text that is none, reads like an object without keys. */
#define FROM_JSON(name, arena, json, out) schema_decode(schema_##name(), arena, json, (struct name *){out})
#define FROM_JSON_TEXT(name, arena, text, len, out) \
	FROM_JSON(name, arena, arena_take_json(arena, json_loadb((const char *)(text), len, 0, NULL)), out)
/* A new reference; and a text in the arena, with jansson's flags. */
#define TO_JSON(name, value) schema_encode(schema_##name(), (const struct name *){value}, true)
#define TO_JSON_TEXT(name, arena, value, flags) schema_dump(arena, TO_JSON(name, value), flags)

bool schema_decode(const struct schema *s, struct arena *a, const json_t *json, void *out);
const char *schema_error(const struct schema *s, const void *value); /* its `invalid` */
json_t *schema_encode(const struct schema *s, const void *value, bool with_internal);
const char *schema_dump(struct arena *a, json_t *json, size_t flags); /* takes over `json` */
const char *arena_utf8(struct arena *a, const char *text); /* a copy, as a field of TEXT is written */
const char *schema_enum_text(const struct schema *s, const void *value, size_t offset);

/* The item of a map with that key, or NULL. */
#define MAP_FIND(map, key) ((typeof(*(map)->at))schema_map_find(map, key))
void *schema_map_find(const void *map, const char *key);

#define NAMED_NUMBER_FIELDS(X) X(TEXT, name, MAP_KEY) X(NUMBER, value, BARE)
SCHEMA(named_number, NAMED_NUMBER_FIELDS);
