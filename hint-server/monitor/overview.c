/* A view as JSON. */
#include "hint-server/monitor/view.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

static json_t *io_json(const struct io_sums *rate)
{
	static const char *const names[IO_KINDS] = {"read", "write", "flush"};
	json_t *o = json_object();

	for (unsigned k = 0; k < IO_KINDS; k++) {
		json_t *one = json_object();

		admin_put(one, "ops", rate->ops[k]);
		admin_put(one, "bytes", rate->bytes[k]);
		admin_put(one, "latency_us", rate->ops[k] ? rate->ns[k] / rate->ops[k] / 1000 : 0);
		json_object_set_new(o, names[k], one);
	}
	return o;
}

json_t *incident_json(const struct incident *i)
{
	static const char *const lost[] = {
		[LOSS_UNKNOWN] = "unknown", [LOSS_NONE] = "no", [LOSS_SOME] = "perhaps"};
	json_t *o = json_object(), *sites = json_array(), *files = json_array();

	for (unsigned k = 0; k < i->sites; k++)
		json_array_append_new(sites, admin_text(i->site[k]));
	for (unsigned k = 0; k < i->files; k++)
		json_array_append_new(files, admin_text(i->file[k]));
	admin_put(o, "began_ms", (uint64_t)i->began_ms);
	json_object_set_new(o, "ended_ms", i->ended_ms ? json_integer(i->ended_ms) : json_null());
	admin_put_text(o, "text", i->text);
	admin_put_text(o, "lost", lost[i->loss]);
	admin_put(o, "seen_by", i->author);
	json_object_set_new(o, "sites", sites);
	json_object_set_new(o, "files", files);
	return o;
}

static json_t *scrub_json(const struct report_scrub *s)
{
	json_t *o = json_object();

	admin_put_bool(o, "running", s->running);
	admin_put_bool(o, "overdue", s->overdue);
	admin_put_bool(o, "stalled", s->stalled);
	admin_put(o, "bytes_scrubbed", s->bytes);
	admin_put(o, "completed_ms", s->completed_ms);
	if (s->scheduled)
		admin_put(o, "next_in_s", DIV_UP((uint64_t)s->next_ms, 1000));
	return o;
}

static json_t *server_json(const struct view *v, const struct view_server *s)
{
	json_t *o = json_object();

	admin_put(o, "id", s->id);
	admin_put_text(o, "kind", view_kind(s->kind));
	admin_put_text(o, "site", view_site(v, s->site));
	admin_put_text(o, "machine", s->machine);
	admin_put_bool(o, "up", s->heard);
	admin_put_bool(o, "fenced", s->heard && s->figures.fenced);
	admin_put_bool(o, "drained", s->drained);
	admin_put_bool(o, "vote", s->votes);
	admin_put(o, "space_bytes", s->figures.space_bytes);
	admin_put(o, "free_bytes", s->figures.free_bytes);
	admin_put(o, "memory_bytes", s->figures.memory_bytes);
	admin_put(o, "bad_pages", s->figures.bad_pages);
	json_object_set_new(o, "io", io_json(&s->rate));
	if (s->figures.disk)
		json_object_set_new(o, "scrub", scrub_json(&s->figures.scrub));
	return o;
}

/* Only core servers count: the images of hint servers would be lost with the catalog. */
static json_t *backup_json(const struct view *v)
{
	const uint64_t now_ms = (uint64_t)v->wall_ms;
	uint64_t newest = 0, cores = 0, copies = 0, bytes = 0;
	json_t *o = json_object();
	server_id_t server = 0;

	for (const struct view_server *s = v->server; s < v->server + v->servers; s++) {
		if (s->kind != SERVER_CORE || (s->drained && !s->heard))
			continue;
		cores++;
		copies += s->heard && s->figures.backup_ms;
		bytes += s->heard ? s->figures.backup_bytes : 0;
		if (s->heard && s->figures.backup_ms > newest) {
			newest = s->figures.backup_ms;
			server = s->id;
		}
	}
	admin_put(o, "core_servers", cores);
	admin_put(o, "copies", copies);
	admin_put(o, "bytes", bytes);
	if (newest) {
		admin_put(o, "server", server);
		admin_put(o, "time_ms", newest);
		admin_put(o, "age_seconds", (now_ms - MIN(newest, now_ms)) / 1000);
	}
	return o;
}

static json_t *links_json(const struct view *v)
{
	json_t *list = json_array();

	for (unsigned a = 0; a < v->sites; a++) {
		for (unsigned b = a + 1; b < v->sites; b++) {
			const struct view_link *to = &v->link[a * v->sites + b],
					       *back = &v->link[b * v->sites + a];
			json_t *o = json_object();

			admin_put_text(o, "a", v->site[a]);
			admin_put_text(o, "b", v->site[b]);
			admin_put(o, "rtt_us", DIV_UP(MAX(to->rtt_ns, back->rtt_ns), 1000));
			admin_put(o, "bytes", to->rate + back->rate);
			json_array_append_new(list, o);
		}
	}
	return list;
}

/* --- the busiest --- */

struct row {
	uint64_t weight;
	const struct view_host *host;
	const struct report_image *image; /* NULL: the row is that of the host */
};

struct ranking {
	unsigned n, max;
	struct row *row; /* descending */
};

static void rank(struct ranking *r, struct row row)
{
	unsigned i = r->n;

	for (; i > 0 && r->row[i - 1].weight < row.weight; i--)
		r->row[i] = r->row[i - 1];
	r->row[i] = row;
	r->n = MIN(r->n + 1, r->max);
}

static json_t *row_json(const struct view *v, const struct row *row)
{
	const struct host_report *h = row->host->report;
	json_t *o = json_object(), *guests;

	admin_put_text(o, "hypervisor", h->name);
	admin_put(o, "server", row->host->server);
	admin_put_text(o, "site", view_site(v, row->host->site));
	json_object_set_new(o, "io", io_json(row->image ? &row->image->rate : &h->rate));
	if (row->image) {
		admin_put_text(o, "path", row->image->path);
		admin_put(o, "ino", row->image->ino);
		admin_put_bool(o, "nbd", row->image->nbd);
		return o;
	}
	admin_put_bool(o, "nfs", h->nfs);
	admin_put_bool(o, "up", h->alive);
	if (h->nfs)
		return o;
	admin_put(o, "nbd_clients", h->nbd_clients);
	admin_put(o, "load_milli", h->load_milli);
	admin_put(o, "memory_bytes", h->memory_bytes);
	admin_put(o, "available_bytes", h->available_bytes);
	guests = json_array();
	for (unsigned i = 0; i < h->guests; i++)
		json_array_append_new(guests, admin_text(h->guest[i]));
	json_object_set_new(o, "guests", guests);
	return o;
}

static json_t *busiest_json(const struct view *v, unsigned rows, bool images)
{
	struct ranking r = {0, rows, mem_new_array(rows + 1, sizeof(struct row))};
	json_t *list = json_array();

	for (const struct view_host *h = v->host; h < v->host + v->hosts; h++) {
		if (!images)
			rank(&r, (struct row){io_sums_weight(&h->report->rate), h, NULL});
		for (unsigned i = 0; images && i < h->report->images; i++) {
			const struct report_image *image = h->report->image + i;

			if (io_sums_weight(&image->rate) > 0)
				rank(&r, (struct row){io_sums_weight(&image->rate), h, image});
		}
	}
	for (unsigned i = 0; i < r.n; i++)
		json_array_append_new(list, row_json(v, &r.row[i]));
	mem_free(r.row);
	return list;
}

/* --- the whole --- */

static json_t *checks_json(const struct checks *checks)
{
	json_t *list = json_array();

	for (const struct check *k = checks->check; k < checks->check + checks->n; k++)
		json_array_append_new(list, json_pack("{sssssssssssI}", "code", k->code, "severity",
		                                      severity_name(k->severity), "culprit", k->culprit, "text",
		                                      k->text, "remedy", k->remedy, "server",
		                                      (json_int_t)k->server));
	return list;
}

static json_t *sentences_json(const struct checks *checks)
{
	json_t *list = json_array();

	for (const struct check *k = checks->check; k < checks->check + checks->n; k++)
		json_array_append_new(list,
		                      json_sprintf("%s%s%s", k->text, k->remedy[0] ? ": " : "", k->remedy));
	return list;
}

static json_t *drills_json(const struct summary_drills *d)
{
	json_t *o = json_object();

	admin_put_bool(o, "scheduled", d->scheduled);
	admin_put_bool(o, "running", d->running);
	admin_put(o, "passed_ms", d->passed_ms);
	admin_put(o, "stall_ms", d->stall_ms);
	admin_put(o, "recovery_ms", d->recovery_ms);
	return o;
}

static void add_datastore(const struct summary_datastore *d, json_t *o)
{
	json_t *space = json_object(), *trash = json_object(), *schedules = json_object();
	json_t *listed = json_array();

	admin_put(space, "total", d->usable_bytes);
	admin_put(space, "free", d->free_bytes);
	admin_put(trash, "keep_s", d->trash_keep_s);
	admin_put(trash, "entries", d->trash_entries);
	admin_put(trash, "bytes", d->trash_bytes);
	for (const struct summary_schedule *s = d->schedule; s < d->schedule + d->listed; s++)
		json_array_append_new(listed, json_pack("{ssssss}", "path", s->path, "every", s->every, "state",
		                                        s->state));
	admin_put(schedules, "count", d->schedules);
	admin_put(schedules, "unlisted", d->attention - MIN(d->attention, (uint64_t)d->listed));
	json_object_set_new(schedules, "attention", listed);
	json_object_set_new(o, "space", space);
	json_object_set_new(o, "trash", trash);
	json_object_set_new(o, "schedules", schedules);
}

static void add_summary(const struct summary *s, json_t *o)
{
	admin_put(o, "leader", s->leader);
	admin_put(o, "margin", s->margin);
	if (s->local_groups > 0)
		json_object_set_new(o, "durability",
		                    json_pack("{sIsIsI}", "groups", (json_int_t)s->local_groups,
		                              "waiting_files", (json_int_t)s->local_waiting, "behind_ms",
		                              (json_int_t)s->local_behind_ms));
	if (s->drills.scheduled || s->drills.running || s->drills.passed_ms)
		json_object_set_new(o, "drills", drills_json(&s->drills));
	if (s->datastore.known)
		add_datastore(&s->datastore, o);
	admin_put(o, "problem_count", s->problems);
	admin_put(o, "problems_unlisted", s->listed.unlisted);
	json_object_set_new(o, "problems", checks_json(&s->listed));
	json_object_set_new(o, "warnings", sentences_json(&s->warnings));
}

json_t *view_json(const struct view *v, unsigned rows)
{
	static const char *const states[] = {
		[VIEW_WELL] = "well", [VIEW_PROBLEM] = "problem", [VIEW_NO_LEADER] = "no_leader",
		[VIEW_CUT_OFF] = "cut_off", [VIEW_STARTING] = "starting", [VIEW_OLD_LEVEL] = "old_level",
		[VIEW_CHECKING] = "checking",
	};
	json_t *o = json_object(), *sites = json_array(), *servers = json_array(), *incidents = json_array();

	admin_put(o, "server", v->self);
	admin_put_text(o, "site", view_site(v, v->own_site));
	admin_put(o, "time_ms", (uint64_t)v->wall_ms);
	admin_put_text(o, "state", states[v->state]);
	admin_put_text(o, "sentence", v->sentence);
	admin_put_bool(o, "led", v->led);
	admin_put_bool(o, "waiting", v->waiting);
	json_object_set_new(o, "io", io_json(&v->rate));
	if (v->led)
		add_summary(&v->summary, o);
	for (unsigned i = 0; i < v->sites; i++)
		json_array_append_new(sites, admin_text(v->site[i]));
	for (unsigned i = 0; i < v->servers; i++)
		json_array_append_new(servers, server_json(v, &v->server[i]));
	for (unsigned i = 0; i < v->incidents; i++)
		json_array_append_new(incidents, incident_json(&v->incident[i]));
	json_object_set_new(o, "monitor_warnings", sentences_json(&v->warnings));
	json_object_set_new(o, "monitor_checks", checks_json(&v->warnings));
	json_object_set_new(o, "backup", backup_json(v));
	json_object_set_new(o, "sites", sites);
	json_object_set_new(o, "servers", servers);
	json_object_set_new(o, "links", links_json(v));
	json_object_set_new(o, "images", busiest_json(v, rows, true));
	json_object_set_new(o, "hypervisors", busiest_json(v, rows, false));
	json_object_set_new(o, "projects", project_rows_json(&v->projects, rows));
	json_object_set_new(o, "incidents", incidents);
	return o;
}
