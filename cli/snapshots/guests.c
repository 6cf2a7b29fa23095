/* The guests in a directory. Its owner may be anybody, so no link is followed. No disk is looked up. */
#include "cli/snapshots/private.h"

#include <stdlib.h>

bool guests_read(const struct place *p, struct names *out)
{
	const int rc = names_read(p->fd, out);
	unsigned n = 0;

	for (unsigned i = 0; i < out->n; i++)
		if (out->entry[i]->d_type == DT_DIR && out->entry[i]->d_name[0] != '.')
			out->entry[n++] = out->entry[i];
		else
			free(out->entry[i]);
	out->n = n;
	return rc == 0 || fail("%s: %s", shown(p->dir, NULL), err_text(rc));
}

int guest_open(const struct place *p, const char *name, struct place *out)
{
	char *dir = mem_printf("%s/%s", strcmp(p->dir, "/") == 0 ? "" : p->dir, name);

	*out = (struct place){.given = dir, .dir = dir, .fd = openat(p->fd, name, OPEN_DIR)};
	if (out->fd < 0 || fstat(out->fd, &out->st) < 0)
		return errno == ENOTDIR || errno == ELOOP || errno == ESTALE ? -ENOENT : -errno;
	return out->st.st_dev == p->st.st_dev ? 0 : -EXDEV;
}

bool guest_has_files(const struct place *guest)
{
	struct names names;
	const int rc = names_read(guest->fd, &names);
	bool has = rc < 0 && rc != -ENOENT && rc != -ESTALE;

	for (unsigned i = 0; i < names.n; i++)
		has |= names.entry[i]->d_type == DT_REG;
	names_free(&names);
	return has;
}
