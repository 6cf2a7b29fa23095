/* The manifest of a backup. No mutation passes its checksum, so the input is also sealed, as a forger would. */
#include "cli/backup/manifest.h"

#include "tests/fuzz/fuzz.h"

static void check_names(const struct manifest *m)
{
	CHECK(is_run_name(m->run) && is_mark(m->mark) && m->files.n > 0 && m->files.n <= SNAPSHOT_FILES_MAX);
	CHECK(!m->parent[0] ||
	      (!strchr(m->parent, '/') && m->parent[0] != '.' && strcmp(m->parent, m->run) < 0));
	FOR_EACH_IN(s, &m->files) {
		CHECK(s->name[0] && !strchr(s->name, '/') && strcmp(s->name, ".") != 0 &&
		      strcmp(s->name, "..") != 0);
		CHECK(manifest_file(m, s->name) == s && s->size <= FILE_BYTES_MAX &&
		      (!s->changes || m->parent[0]));
	}
}

static void parse(struct span text)
{
	LOCAL_ARENA(a);
	struct manifest m, again;

	if (!manifest_parse(&a, text, &m)) {
		char *printed = manifest_print(&m), *twice;

		check_names(&m);
		CHECK(!manifest_parse(&a, span_of(printed), &again));
		twice = manifest_print(&again);
		CHECK(strcmp(printed, twice) == 0);
		mem_free(twice);
		mem_free(printed);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *content = json_loadb((const char *)data, size, 0, NULL);

	parse((struct span){data, (uint32_t)size});
	if (content) {
		char *sealed = seal(content);

		parse(span_of(sealed));
		mem_free(sealed);
	}
	return 0;
}
