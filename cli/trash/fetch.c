/* What the three commands share: their path, --id, and the leader's list. */
#include "cli/trash/private.h"

#include "cli/host/system.h"
#include "cli/mount/path.h"

#include <stdlib.h>
#include <unistd.h>

const struct command_option option_trash_id = {.name = "id", .has_value = true};

uint64_t trash_id(const struct ctl *c)
{
	const char *text = ctl_value(c, &option_trash_id);
	const size_t digits = text ? strspn(text, "0123456789") : 0;

	return digits > 0 && digits < 20 && !text[digits] ? strtoull(text, NULL, 10) : 0;
}

const char *trash_check_id(const struct ctl *c)
{
	if (!ctl_has(c, &option_trash_id))
		return NULL;
	if (!trash_id(c))
		return "--id is a number from the column ID of distcloud trash list";
	return c->arguments[0] ? NULL : "--id needs the PATH of that entry";
}

/* The working directory may be what was deleted. Then only the shell knows where it was. */
static char *find_path(const char *given)
{
	const char *pwd = getenv("PWD");
	char cwd[PATH_MAX], *whole, *path;

	if (given[0] == '/' || getcwd(cwd, sizeof(cwd)))
		return ctl_datastore_path(given);
	if (!pwd || pwd[0] != '/')
		return NULL;
	whole = mem_printf("%s/%s", pwd, given);
	path = ctl_datastore_path(whole);
	mem_free(whole);
	return path;
}

enum ctl_exit trash_run(struct ctl *c, const char *given,
                        enum ctl_exit (*run)(struct ctl *c, const char *given, const char *path))
{
	enum ctl_exit code;
	char *path;

	if (geteuid() != 0)
		return fail_with(CTL_FAILED, "the trash has the files of all users, so only root may use it");
	if (given && !*given) { /* a variable that is not set must not mean everything */
		return fail_with(CTL_USAGE, "the PATH is empty; name a file or a directory");
	}
	path = given ? find_path(given) : mem_printf("/");
	if (!path)
		return fail_with(CTL_FAILED, "the working directory is deleted; give the path from / on");
	code = run(c, given ? given : "/", path);
	mem_free(path);
	return code;
}

json_t *trash_ask(struct ctl *c, const char *verb, json_t *args)
{
	json_t *answer = NULL;
	const int rc = ctl_ask_leader(c, verb, args, &answer);

	json_decref(args);
	if (rc == 0)
		return answer;
	if (rc == -EREMOTEIO)
		fail("%s", ctl_text(answer, "error"));
	json_decref(answer);
	return NULL;
}

json_t *trash_fetch(struct ctl *c, const char *path)
{
	json_t *all = trash_ask(c, "trash-list", ctl_path_args(path ? path : "/"));

	while (json_object_get(all, "next")) {
		json_t *args = ctl_path_args(path ? path : "/"), *page;

		(void)json_object_set(args, "after", json_object_get(all, "next"));
		(void)json_object_del(all, "next");
		page = trash_ask(c, "trash-list", args);
		if (!page) {
			json_decref(all);
			return NULL;
		}
		(void)json_array_extend(json_object_get(all, "entries"), json_object_get(page, "entries"));
		if (json_object_get(page, "next"))
			(void)json_object_set(all, "next", json_object_get(page, "next"));
		json_decref(page);
	}
	return all;
}

json_t *trash_public_row(const json_t *row)
{
	static const char *const inner[] = {"depth", "index", "directory_deleted", "superseded", "taken"};
	json_t *o = json_deep_copy(row);

	for (unsigned i = 0; i < ARRAY_LEN(inner); i++)
		(void)json_object_del(o, inner[i]);
	return o;
}
