/* Structs from field lists: what is an error, what is tolerated, and what passes through. */
#include <criterion/criterion.h>

#include "common/admin/verb.h"

#define MEDIA(X) X(MEDIUM_FLASH, "flash") X(MEDIUM_SPINNING, "spinning")
SCHEMA_ENUM(medium, MEDIUM_UNKNOWN, MEDIA);

#define DRIVE_FIELDS(X) \
	X(ID, id) \
	X(ENUM(medium), medium, OPTIONAL) \
	X(NUMBER, serial, OPTIONAL, INTERNAL)
SCHEMA(drive, DRIVE_FIELDS);

#define SHELF_FIELDS(X) \
	X(TEXT, name) \
	X(FLAG, is_new, JSON_KEY("new"), DEFAULTED) \
	X(TEXT, owner, NULLABLE, DEFAULTED) \
	X(SIGNED, skew, OPTIONAL) \
	X(REAL, load, OPTIONAL) \
	X(NUMBER, used, JSON_KEY("space.used"), OPTIONAL) \
	X(HEX, hash, OPTIONAL) \
	X(NUMBERS, ports, OPTIONAL) \
	X(TEXTS, tags, OPTIONAL) \
	X(OBJECT(drive), boot, OPTIONAL) \
	X(LIST(drive), drives, OPTIONAL) \
	X(LIST(drive), spares, OPTIONAL, ISOLATED) \
	X(MAP(named_number), counts, OPTIONAL) \
	X(INLINE(path_request), where)
SCHEMA(shelf, SHELF_FIELDS);

static struct arena arena;
static struct shelf s;

/* The cases have ' for ". */
static const char *quoted(const char *text)
{
	char *copy = arena_text(&arena, text);

	for (char *at = copy; (at = strchr(at, '\''));)
		*at = '"';
	return copy;
}

static bool decodes(const char *text)
{
	return FROM_JSON_TEXT(shelf, &arena, quoted(text), strlen(text), &s);
}

static void expect_json(const char *text)
{
	cr_expect_str_eq(TO_JSON_TEXT(shelf, &arena, &s, JSON_COMPACT), quoted(text));
}

Test(schema, every_type_is_written_and_read_back)
{
	const char *all =
		"{'name':'a','new':true,'owner':'b','skew':-2,'load':0.5,'space':{'used':3},'hash':'0fa0',"
		"'ports':[0,7],'tags':['x'],'boot':{'id':1},'drives':[{'id':2,'medium':'flash'}],"
		"'counts':{'k':4},'path':'/p'}";

	s = (struct shelf){"a", true, "b", -2, 0.5, 3, {(const uint8_t *)"\x0f\xa0", 2}, .boot.id = 1};
	s.where.path = "/p";
	numbers_append(&arena, &s.ports, 0);
	numbers_append(&arena, &s.ports, 7);
	LIST_APPEND(&arena, &s.tags, "x");
	LIST_NEW(&arena, &s.drives, .id = 2, .medium = MEDIUM_FLASH);
	LIST_NEW(&arena, &s.counts, .name = "k", .value = 4);
	expect_json(all);
	cr_assert(decodes(all));
	cr_expect_eq(MAP_FIND(&s.counts, "k")->value, 4);
	s.decoded_from = s.where.decoded_from = NULL;
	expect_json(all);
}

Test(schema, an_error_names_its_key)
{
	static const char *const cases[][2] = {
		{"{'nam", "'name' is missing"},
		{"{'Name':'a'}", "'name' is missing"},
		{"{'name':1}", "'name' is not a string"},
		{"{'name':'a','boot':{'id':-1}}", "'id' is not an id in 'boot'"},
		{"{'name':'a','drives':[{'id':1},7]}", "'id' is missing in item 2 of 'drives'"},
	};

	for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
		cr_assert_not(decodes(cases[i][0]));
		cr_expect_str_eq(s.invalid, quoted(cases[i][1]));
	}
}

Test(schema, a_bad_record_fails_only_itself)
{
	const char *text = "{'name':'a','spares':[{'id':'x'},{'id':2}]}";

	cr_assert(decodes(text));
	cr_expect(s.spares.at[0]->invalid && !s.spares.at[1]->invalid && s.spares.at[1]->id == 2);
	expect_json(text);
}

Test(schema, what_another_release_wrote_passes_through)
{
	cr_assert(decodes(
		"{'later':[1],'name':'a','skew':'far','space':{'x':1},'boot':{'id':1,'medium':'tape','y':2}}"));
	cr_expect(!s.has.skew && !s.has.is_new && !*s.owner && s.boot.medium == MEDIUM_UNKNOWN);
	cr_expect_str_eq(FIELD_TEXT_OF(drive, &s.boot, medium), "tape");
	s.used = 5;
	expect_json("{'later':[1],'name':'a','skew':'far','space':{'x':1,'used':5},"
	            "'boot':{'id':1,'medium':'tape','y':2}}");
	s.used = 0;
	FIELD_CLEAR(&s, boot);
	expect_json("{'later':[1],'name':'a','skew':'far','space':{'x':1}}");
}

Test(schema, an_empty_optional_field_is_written_only_on_request)
{
	expect_json("{'name':'','new':false,'owner':null}");
	FIELD_SET(&s, skew, 0);
	s.has.drives = true;
	expect_json("{'name':'','new':false,'owner':null,'skew':0,'drives':[]}");
}

Test(schema, commands_print_no_internal_field)
{
	cr_assert(decodes("{'name':'a','boot':{'id':1,'serial':9}}"));
	cr_expect_str_eq(schema_dump(&arena, schema_encode(schema_shelf(), &s, false), JSON_COMPACT),
	                 quoted("{'name':'a','boot':{'id':1}}"));
}

Test(schema, a_path_keeps_bytes_that_are_not_utf8)
{
	s.name = s.where.path = "K\xf6ln";
	cr_assert(decodes(TO_JSON_TEXT(shelf, &arena, &s, 0)));
	cr_expect_str_eq(s.where.path, "K\xf6ln");
	cr_expect_str_eq(s.name, "K\xc3\xb6ln");
}

static int by_id(const void *a, const void *b)
{
	return (int)((const struct drive *)a)->id - (int)((const struct drive *)b)->id;
}

Test(schema, lists_grow_sort_and_shrink)
{
	uint32_t next = 1;

	for (uint32_t i = 0; i < 100; i++)
		LIST_NEW(&arena, &s.drives, .id = i * 37 % 100);
	list_sort(&s.drives, by_id);
	list_remove(&s.drives, 0);
	FOR_EACH_IN(drive, &s.drives)
		cr_expect_eq(drive->id, next++);
	cr_expect_eq(next, 100);
}

#define BAY_FIELDS(X) X(INLINE(drive), drive, OPTIONAL)
SCHEMA(bay, BAY_FIELDS);

Test(schema, an_optional_inline_struct_is_absent_or_complete)
{
	const char *partial = quoted("{'serial':1}");
	struct bay bay;

	cr_expect(FROM_JSON(bay, &arena, NULL, &bay) && !bay.has.drive);
	cr_assert_not(FROM_JSON_TEXT(bay, &arena, partial, strlen(partial), &bay));
	cr_expect_str_eq(bay.invalid, quoted("'id' is missing"));
}
