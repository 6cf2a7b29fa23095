/* The jobs of this machine lie beside its configuration. The cluster has only a record of each one's last
 * result, in an attribute of the mount's root (catalog/backup_jobs.h). */
#include "cli/backup/private.h"

#include "common/admin/limits.h"
#include "common/base/clock.h"
#include "common/base/text.h"

#include <stdlib.h>
#include <sys/xattr.h>

#define JOBS_FILE "backups.json"
#define RECORD_NAME_BYTES (sizeof(BACKUP_JOB_XATTR) + 16)

/* --- the file --- */

static char *jobs_path(const struct ctl *c)
{
	const char *slash = strrchr(c->config_path, '/');

	return mem_printf("%.*s" JOBS_FILE, slash ? (int)(slash + 1 - c->config_path) : 0, c->config_path);
}

static bool are_jobs(const json_t *jobs)
{
	bool good = json_is_array(jobs);
	const json_t *job;
	size_t i;

	json_array_foreach(jobs, i, job)
		good = good && *ctl_text(job, "path") == '/' && *ctl_text(job, "target") == '/' &&
		       is_mark(ctl_text(job, "mark")) && json_integer_value(json_object_get(job, "keep")) > 0 &&
		       ctl_number(job, "min_age_s") <= UINT32_MAX &&
		       ctl_number(job, "full_every_s") <= UINT32_MAX;
	return good;
}

json_t *jobs_load(const struct ctl *c)
{
	char *path = jobs_path(c);
	const bool has_none = faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) < 0 &&
	                      (errno == ENOENT || errno == ENOTDIR || errno == EACCES);
	json_t *jobs = has_none ? json_array() : json_load_file(path, 0, NULL);

	if (!are_jobs(jobs)) {
		fail("%s is damaged; delete it, and repeat distcloud backup schedule for each job",
		     shown(path, NULL));
		json_decref(jobs);
		jobs = NULL;
	}
	mem_free(path);
	return jobs;
}

bool jobs_save(const struct ctl *c, const json_t *jobs)
{
	char *path = jobs_path(c), *text = json_dumps(jobs, JSON_INDENT(2)), *line = mem_printf("%s\n", text);
	const bool good = json_array_size(jobs) > 0
	                          ? files_write(path, line, strlen(line), 0600)
	                          : unlink(path) == 0 || fail("%s: %s", shown(path, NULL), err_text(-errno));

	mem_free(line);
	free(text);
	mem_free(path);
	return good;
}

json_t *jobs_find(const json_t *jobs, const char *dir, size_t *index)
{
	char *source = ctl_datastore_path(dir);
	json_t *job, *found = NULL;
	size_t i;

	json_array_foreach(jobs, i, job)
		if (ctl_is(job, "path", dir) || ctl_is(job, "source", source)) {
			found = job;
			*index = i;
		}
	mem_free(source);
	return found;
}

/* --- the record --- */

/* Opens the root of the mount that has `dir`, which need not exist. */
static int record_place(const char *dir, const char *machine, char name[RECORD_NAME_BYTES])
{
	char *mount = ctl_mount_of(dir), *source = ctl_datastore_path(dir);
	const int fd = mount ? dir_open(AT_FDCWD, mount) : -ENODEV;

	memcpy(name, BACKUP_JOB_XATTR, sizeof(BACKUP_JOB_XATTR));
	mark_make(machine, source, name + strlen(BACKUP_JOB_XATTR),
	          RECORD_NAME_BYTES - strlen(BACKUP_JOB_XATTR));
	mem_free(source);
	mem_free(mount);
	return fd;
}

bool record_put(const json_t *job, const char *state, unsigned guests, const char *why)
{
	char name[RECORD_NAME_BYTES], path[BACKUP_JOB_TEXT_BYTES], short_why[BACKUP_JOB_TEXT_BYTES];
	const int fd = record_place(ctl_text(job, "path"), ctl_text(job, "machine"), name);
	json_t *o = json_pack("{s:s, s:s, s:s, s:b, s:s, s:I, s:i, s:s}", "path",
	                      text_escape(path, sizeof(path), ctl_text(job, "source")), "machine",
	                      ctl_text(job, "machine"), "mark", ctl_text(job, "mark"), "each",
	                      json_is_true(json_object_get(job, "each")), "state", state, "time_ms",
	                      (json_int_t)(clock_wall() / NSEC_MSEC), "guests", (int)guests, "why",
	                      text_escape(short_why, sizeof(short_why), why));
	char *text = json_dumps(o, JSON_COMPACT);
	const int rc = fd < 0                                                            ? fd
	               : fsetxattr(fd, name, text, strlen(text), 0) < 0 || fsync(fd) < 0 ? -errno
	                                                                                 : 0;

	free(text);
	json_decref(o);
	shut(fd);
	return rc == 0 ||
	       fail("cannot tell the cluster of the job for %s: %s", shown(ctl_text(job, "path"), NULL),
	            rc == -ENODEV ? "the datastore is not mounted" : err_text(rc));
}

static int remove_from(int fd, const char *name, json_t **was)
{
	char value[BACKUP_JOB_BYTES];
	const ssize_t len = fgetxattr(fd, name, value, sizeof(value));

	if (fremovexattr(fd, name) < 0 || fsync(fd) < 0)
		return -errno;
	*was = len > 0 ? json_loadb(value, (size_t)len, 0, NULL) : NULL;
	return 0;
}

/* The mount of a project's member begins one directory further down. */
int record_remove(const char *dir, const char *machine, json_t **was)
{
	char name[RECORD_NAME_BYTES], *source = ctl_datastore_path(dir);
	const int top = record_place(dir, machine, name);
	int rc, project = -1;

	*was = NULL;
	rc = top < 0 ? top : remove_from(top, name, was);
	source[1 + strcspn(source + 1, "/")] = '\0';
	if (rc == -ENODATA && (project = dir_open(top, source + 1)) >= 0)
		rc = remove_from(project, name, was);
	mem_free(source);
	shut(project);
	shut(top);
	return rc;
}
