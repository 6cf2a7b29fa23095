/* Prints distcloud-json(7) from the results that the commands declare. `make json-manual` writes it to
 * cli/distcloud-json.7, which is kept in the repository, since a cross build cannot run this program. */
#include "cli/table.h"

#include <stdio.h>

DEFINE_LIST(schema_list, const struct schema);
static struct schema_list objects; /* those that the page refers to, in that order */

static const char head[] =
	".\\\" Made by `make json-manual` from the field lists. Change those, not this file.\n"
	".Dd January 1, 2027\n.Dt DISTCLOUD-JSON 7\n.Os\n"
	".Sh NAME\n.Nm distcloud-json\n.Nd what distcloud prints for scripts\n"
	".Sh DESCRIPTION\nThese are the keys that each command of\n.Xr distcloud 8\n"
	"prints with\n.Fl -json .\n"
	"Later versions add keys, and existing keys keep their meaning.\n"
	"Servers of an earlier release give fewer keys.\n"
	"A key such as\n.Li space.free\nis\n.Li free\nin the object\n.Li space .\n"
	"Names in angle brackets are explained under\n.Sx OBJECTS .\n.Sh COMMANDS\n";

static const struct schema_field *bare_field(const struct schema *s)
{
	return s->fields[s->n - 1].bare ? &s->fields[s->n - 1] : NULL;
}

static void print_type(const struct schema_field *f);

static void print_reference(const struct schema *s)
{
	if (bare_field(s)) {
		print_type(bare_field(s));
		return;
	}
	printf("<%s>", s->name);
	FOR_EACH_IN(known, &objects)
		if (strcmp(known->name, s->name) == 0) {
			CHECK(known->n == s->n &&
			      known->bytes == s->bytes); /* else two structs have one name */
			return;
		}
	LIST_APPEND(ctl_arena(), &objects, s);
}

static void print_type(const struct schema_field *f)
{
	static const char *const words[] = {
		[FIELD_NUMBER] = "integer",
		[FIELD_ID] = "integer",
		[FIELD_REAL] = "number",
		[FIELD_FLAG] = "boolean",
		[FIELD_TEXT] = "string",
		[FIELD_PATH] = "string",
		[FIELD_EXACT_PATH] = "string",
		[FIELD_HEX] = "hexadecimal string",
		[FIELD_NUMBERS] = "list of integers",
		[FIELD_TEXTS] = "list of strings",
		[FIELD_ENUM] = "one of",
		[FIELD_OBJECT] = "",
		[FIELD_INLINE] = "",
		[FIELD_LIST] = "list of ",
		[FIELD_MAP] = "map from ",
	};

	fputs(words[f->type], stdout);
	if (f->type == FIELD_MAP)
		printf("%s to ", f->schema()->fields[0].member);
	if (f->schema)
		print_reference(f->schema());
	for (unsigned i = 0, printed = 0; f->names && i < f->names->n && f->names->n <= 32; i++)
		if (*enum_name(f->names, i))
			printf("%s %s", printed++ ? "," : "", enum_name(f->names, i));
	if (f->names && f->names->n > 32)
		fputs(" a fixed set of names", stdout);
	printf("%s%s%s%s", f->nullable ? " or null" : "", f->optional ? " (optional)" : "", f->doc ? ": " : "",
	       f->doc ? f->doc : "");
}

static void print_keys(const struct schema *s)
{
	puts(".Bl -tag -width 22n -compact");
	for (const struct schema_field *f = s->fields; f < s->fields + s->n; f++) {
		if (f->internal || f->map_key || f->type == FIELD_LOCAL)
			continue;
		if (f->type == FIELD_INLINE)
			puts(".It the keys of");
		else
			printf(".It Li %s\n", f->key ? f->key : f->member);
		print_type(f);
		putchar('\n');
	}
	puts(".El");
}

static bool have_same_result(const struct command *a, const struct command *b)
{
	return a == b || (a->results && b->results && !a->results[1].schema && !b->results[1].schema &&
	                  strcmp(a->results->schema()->name, b->results->schema()->name) == 0);
}

/* Commands with the same result share the entry of the first. */
static void print_command(const struct command_row *row)
{
	FOR_EACH_ROW(other) {
		if (!have_same_result(row->command, other->command))
			continue;
		if (other < row)
			return;
		printf("%s%s", other == row ? ".It Cm " : " , ", other->command->words);
	}
	putchar('\n');
	for (const struct command_result *r = row->command->results; r->schema; r++) {
		if (r->when)
			printf("%s: ", r->when);
		print_reference(r->schema());
		puts(".");
	}
}

int main(void)
{
	printf("%s.Bl -tag -width 22n -compact\n", head);
	FOR_EACH_ROW(row)
		if (row->command->results)
			print_command(row);
	puts(".El\n.Sh OBJECTS");
	for (size_t i = 0; i < objects.n; i++) {
		printf(".Ss <%s>\n", objects.at[i]->name);
		print_keys(objects.at[i]);
	}
	puts(".Sh SEE ALSO\n.Xr distcloud 8");
	return 0;
}
