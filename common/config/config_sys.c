#include "common/config/config.h"

#include "common/base/mem.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define FILE_BYTES_LIMIT (1u << 20)

/* Whole file as text. A negative errno; -EINVAL, with the text, when it holds a NUL. */
static int read_text(const char *path, char **out)
{
	FILE *f = fopen(path, "re");
	char *text;
	size_t n;
	int rc = 0;

	if (!f)
		return -errno;
	text = mem_new(FILE_BYTES_LIMIT + 1);
	errno = 0;
	n = fread(text, 1, FILE_BYTES_LIMIT + 1, f);
	if (ferror(f))
		rc = errno ? -errno : -EIO;
	else if (n > FILE_BYTES_LIMIT)
		rc = -EFBIG;
	fclose(f);
	if (rc < 0) {
		mem_free(text);
		return rc;
	}
	text[n] = '\0';
	*out = text;
	return strlen(text) == n ? 0 : -EINVAL;
}

/* What is wrong with a file that is not text. */
static const char *no_text(const char *text)
{
	bool utf16 = memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0 ||
	             (text[0] == '\0') != (text[1] == '\0'); /* a letter in two bytes */

	return utf16 ? "is saved in UTF-16, which Windows calls Unicode: save it as UTF-8"
	             : "is not a text file: it has a NUL byte";
}

/* By O_PATH, since stat() on a mount may hang. */
static bool exists(const char *path)
{
	int fd = open(path, O_PATH | O_CLOEXEC);

	if (fd >= 0)
		close(fd);
	return fd >= 0 || errno != ENOENT;
}

/* An earlier release took the comment for a part of the path, and made the directory or mount there. */
static void keep_path(struct config *c, const char *file, const char *key, char *path, const char *before)
{
	if (before[0] != '/' || !exists(before))
		return;
	if (c->doubts < CONFIG_DOUBTS_MAX)
		snprintf(c->doubt[c->doubts++], sizeof(c->doubt[0]),
		         "%.80s: %s is \"%s\", which an earlier release made: it took the comment for a "
		         "part of the name. Stop the server and rename that to %.200s, or put the value in "
		         "quotes", file, key, before, path);
	snprintf(path, CONFIG_PATH_MAX, "%s", before);
}

static int load(struct config *c, const char *path, const char *name, char *why, size_t why_size)
{
	char *text = NULL;
	int rc = read_text(path, &text);

	c->wrongs = 0;
	if (rc < 0) {
		if (text)
			snprintf(why, why_size, "%s: %s", path, no_text(text));
		else
			snprintf(why, why_size, "%s: cannot be read: %s", path, err_text(rc));
		mem_free(text);
		return rc;
	}
	rc = config_parse(c, text, name, path, why, why_size);
	mem_free(text);
	if (rc < 0)
		return rc;
	keep_path(c, path, "directory", c->directory, c->directory_before);
	keep_path(c, path, "mount", c->mount, c->mount_before);
	return 0;
}

int config_load(struct config *c, const char *path, char *why, size_t why_size)
{
	return load(c, path, "", why, why_size);
}

void config_find_file(const char *path, const char *name, char out[CONFIG_PATH_MAX])
{
	const char *slash = strrchr(path, '/');

	snprintf(out, CONFIG_PATH_MAX, "%.*s%s.conf", slash ? (int)(slash + 1 - path) : 0, path, name);
	if (!exists(out))
		snprintf(out, CONFIG_PATH_MAX, "%s", path);
}

/* The server of [machine] that is meant: `name`, or the only one of this kind. NULL, with a sentence, if
 * there is none. */
static const struct config_here *find_here(const struct config *c, const char *path, const char *name,
                                           enum server_kind kind, char *why, size_t why_size)
{
	const char *called = name ? name : config_kind_name(kind);
	const struct config_here *found = NULL;
	unsigned n = 0, number;

	if (kind == 0 && !name) {
		snprintf(why, why_size,
		         "%s: has no [server] section: name one server of [machine] instead, such as core2",
		         path);
		return NULL;
	}
	if (kind == 0 && config_parse_name(name, &kind, &number) < 0) {
		snprintf(why, why_size,
		         "no server is called %s: write hint, core or access, or with a number core2",
		         name);
		return NULL;
	}

	for (unsigned i = 0; i < c->servers; i++) {
		if (name ? strcmp(c->here[i].name, name) != 0 : c->here[i].kind != kind)
			continue;
		found = &c->here[i];
		n++;
	}
	if (n == 1)
		return found;
	if (n > 1)
		snprintf(why, why_size,
		         "%s: several %s servers run on this machine: say which one, such as --name %s", path,
		         config_kind_name(kind), found->name);
	else
		snprintf(why, why_size,
		         "%s: says nothing of %s on this machine: add %s = ... to [machine], or a "
		         "[server] section with kind = %s",
		         path, called, called, config_kind_name(kind));
	return NULL;
}

int config_load_server(struct config *c, const char *path, const char *name, enum server_kind kind, char *why,
                       size_t why_size)
{
	int rc = load(c, path, "", why, why_size);
	const struct config_here *here;
	char which[CONFIG_NAME_MAX];

	if (rc == 0 && c->kind == 0) {
		here = find_here(c, path, name, kind, why, why_size);
		if (!here)
			return -EINVAL;
		snprintf(which, sizeof(which), "%s", here->name);
		rc = load(c, path, which, why, why_size);
	}
	if (rc < 0 || c->kind == kind || kind == 0)
		return rc;
	snprintf(why, why_size, "%s: is for a server of kind %s; this program wants kind = %s", path,
	         config_kind_name(c->kind), config_kind_name(kind));
	return -EINVAL;
}
