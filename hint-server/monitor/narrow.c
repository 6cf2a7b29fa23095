/* What a member of a project gets of a view and of an incident: nothing that names a file or a machine of
 * another project. */
#include "hint-server/monitor/view.h"

#include <stdio.h>

#include "common/base/mem.h"

/* Its text names files, so it gets another. */
bool incident_narrow(struct incident *i, project_t project)
{
	unsigned own = 0;

	for (unsigned k = 0; k < i->files; k++) {
		if (i->file_project[k] != project)
			continue;
		i->file_project[own] = project;
		memmove(i->file[own++], i->file[k], sizeof(i->file[k]));
	}
	i->files = own;
	snprintf(i->text, sizeof(i->text), "%s%s%s%s",
	         !own          ? ""
	         : i->takeover ? "Files of this project were taken over, and may have lost their last commits. "
	                       : "Files of this project waited, or were lost. ",
	         i->sites ? "There was trouble in " : "", i->sites ? i->site[0] : "",
	         i->sites > 1 ? " and elsewhere."
	         : i->sites   ? "."
	                      : "An administrator can tell why.");
	return own > 0 || (i->sites > 0 && !i->takeover);
}

static bool is_member(const struct view *v, server_id_t id, project_t project)
{
	for (const struct view_server *s = v->server; s < v->server + v->servers; s++)
		if (s->id == id)
			return s->figures.project == project;
	return false;
}

/* Of a machine that serves others too, only the project's images are left. False: there are none. */
static bool narrow_host(struct host_report *r, bool member, project_t project)
{
	struct io_sums rate = {0};
	unsigned own = 0;

	for (unsigned i = 0; i < r->images; i++) {
		if (file_project(r->image[i].ino) != project)
			continue;
		io_sums_add(&rate, &r->image[i].rate);
		memmove(&r->image[own++], &r->image[i], sizeof(r->image[i]));
	}
	r->images = own;
	if (member)
		return true;
	r->rate = rate;
	r->load_milli = r->memory_bytes = r->available_bytes = r->guests = 0;
	return own > 0;
}

static void narrow_machines(struct view *v, project_t project)
{
	unsigned n = 0;

	v->rate = (struct io_sums){0};
	for (unsigned i = 0; i < v->hosts; i++) {
		if (!narrow_host(v->host[i].report, is_member(v, v->host[i].server, project), project)) {
			mem_free(v->host[i].report);
			continue;
		}
		io_sums_add(&v->rate, &v->host[i].report->rate);
		v->host[n++] = v->host[i];
	}
	v->hosts = n;
	n = 0;
	for (unsigned i = 0; i < v->servers; i++)
		if (v->server[i].figures.project == project)
			memmove(&v->server[n++], &v->server[i], sizeof(v->server[i]));
	v->servers = n;
	for (unsigned i = 0; i < v->sites * v->sites; i++)
		v->link[i].rate = 0;
}

void view_narrow(struct view *v, project_t project)
{
	const bool warns = v->summary.warnings.n + v->warnings.n > 0;
	unsigned n = 0;

	narrow_machines(v, project);
	for (unsigned i = 0; i < v->projects.n; i++)
		if (v->projects.row[i].number == project)
			memmove(&v->projects.row[n++], &v->projects.row[i], sizeof(*v->projects.row));
	v->projects.n = n;
	n = 0;
	for (unsigned i = 0; i < v->incidents; i++)
		if (incident_narrow(&v->incident[i], project))
			memmove(&v->incident[n++], &v->incident[i], sizeof(v->incident[i]));
	v->incidents = n;
	v->summary.problems = 0;
	v->summary.local_groups = 0;
	v->summary.drills = (struct summary_drills){0};
	v->summary.datastore = (struct summary_datastore){0};
	v->summary.guests = (struct summary_guests){0};
	v->summary.listed = v->summary.warnings = v->summary.rebuilds = v->warnings = (struct checks){0};
	v->waiting = false;
	if (v->state == VIEW_WELL && warns) /* perhaps of other projects */
		snprintf(v->sentence, sizeof(v->sentence),
		         "The cluster is healthy: distcloud status says how this project is.");
	if (v->state == VIEW_PROBLEM)
		snprintf(v->sentence, sizeof(v->sentence),
		         "The cluster needs an administrator: distcloud status says how this project is.");
}
