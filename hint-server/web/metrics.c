#include "hint-server/web/metrics.h"

#include <stdio.h>

#include "common/base/mem.h"

#define LABELS_BYTES 1600
#define CORE (1u << SERVER_CORE)
#define ACCESS (1u << SERVER_ACCESS)
#define HINT (1u << SERVER_HINT)
#define ALL (CORE | ACCESS | HINT)

static const char *const op_names[IO_KINDS] = {"read", "write", "flush"};

struct out {
	const struct view *v;
	char *text;
	size_t len, size;
	const char *name; /* of the present family */
	char labels[LABELS_BYTES];
	size_t labels_len;
};

/* --- the format --- */

static PRINTF(2, 3) void put(struct out *o, const char *fmt, ...)
{
	va_list ap;

	if (o->size - o->len < 2 * LABELS_BYTES) {
		o->size = 2 * o->size + 16 * LABELS_BYTES;
		o->text = mem_resize(o->text, o->size, 1);
	}
	va_start(ap, fmt);
	o->len += (size_t)vsnprintf(o->text + o->len, o->size - o->len, fmt, ap);
	va_end(ap);
}

static void family(struct out *o, const char *name, const char *type, const char *help)
{
	o->name = name;
	o->labels_len = 0;
	put(o, "# HELP distcloud_%s %s\n# TYPE distcloud_%s %s\n", name, help, name, type);
}

static void number_family(struct out *o, const char *name, const char *help)
{
	family(o, name, strstr(name, "_total") ? "counter" : "gauge", help);
}

/* Adds a label to the samples that follow. A view's text has no line breaks. */
static void label(struct out *o, const char *key, const char *value)
{
	char *p = o->labels + o->labels_len;

	CHECK(o->labels_len + strlen(key) + 2 * strlen(value) + 8 < sizeof(o->labels));
	p += snprintf(p, strlen(key) + 4, "%s%s=\"", o->labels_len ? "," : "{", key);
	for (; *value; *p++ = *value++)
		if (*value == '"' || *value == '\\')
			*p++ = '\\';
	*p++ = '"';
	o->labels_len = (size_t)(p - o->labels);
}

static void label_number(struct out *o, const char *key, uint64_t n)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, n);
	label(o, key, text);
}

static void sample_of(struct out *o, const char *suffix, double value)
{
	put(o, "distcloud_%s%s%.*s%s %.15g\n", o->name, suffix, (int)o->labels_len, o->labels,
	    o->labels_len ? "}" : "", value);
}

static void sample(struct out *o, double value)
{
	sample_of(o, "", value);
}

static void sample_with(struct out *o, const char *key, const char *text, double value)
{
	const size_t before = o->labels_len;

	label(o, key, text);
	sample(o, value);
	o->labels_len = before;
}

static void single(struct out *o, const char *name, uint64_t value, const char *help)
{
	number_family(o, name, help);
	sample(o, (double)value);
}

static void histogram(struct out *o, const struct histogram *h)
{
	const size_t before = o->labels_len;
	uint64_t count = 0;

	for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++, o->labels_len = before) {
		char bound[24] = "+Inf";

		if (i < HISTOGRAM_BUCKETS - 1)
			snprintf(bound, sizeof(bound), "%g", (double)((uint64_t)HISTOGRAM_FIRST << i) / 1e9);
		label(o, "le", bound);
		sample_of(o, "_bucket", (double)(count += h->bucket[i]));
	}
	sample_of(o, "_sum", (double)h->ns / 1e9);
	sample_of(o, "_count", (double)count);
}

/* --- servers --- */

static bool label_server(struct out *o, const struct view_server *s)
{
	o->labels_len = 0;
	label_number(o, "server", s->id);
	label(o, "kind", view_kind(s->kind));
	label(o, "site", view_site(o->v, s->site));
	return true;
}

#define FOR_EACH_HEARD(o, s, kinds) \
	for (const struct view_server *s = (o)->v->server; s < (o)->v->server + (o)->v->servers; s++) \
		if (s->heard && (kinds) >> s->kind & 1 && label_server(o, s))

#define FIGURE(name, field, kinds, unit, help) {name, help, offsetof(struct figures, field), kinds, unit}
static const struct figure {
	const char *name, *help;
	size_t offset;
	unsigned kinds;
	double unit;
} figures[] = {
	FIGURE("server_memory_bytes", memory_bytes, ALL, 1, "Resident memory of the process."),
	FIGURE("server_cpu_seconds_total", cpu_ns, ALL, 1e-9, "Processor time of the process."),
	FIGURE("server_sent_bytes_total", sent_bytes, ALL, 1, "Bytes sent to other servers."),
	FIGURE("server_received_bytes_total", received_bytes, ALL, 1, "Bytes received from other servers."),
	FIGURE("compression_before_bytes_total", compression_before, ALL, 1,
	       "File data sent to other sites while compression was on, at its own size."),
	FIGURE("compression_after_bytes_total", compression_after, ALL, 1, "The same data as it was sent."),
	FIGURE("compression_skipped_bytes_total", compression_declined, ALL, 1,
	       "The part that was not tried, because the links were too fast for the processor."),
	FIGURE("relay_forwarded_bytes_total", forwarded_bytes, CORE, 1,
	       "File data that it has forwarded to other core servers."),
	FIGURE("relay_refused_total", vouchers_refused, CORE, 1,
	       "Forwarded requests that it has dropped, since their voucher did not hold."),
	FIGURE("relay_fallbacks_total", routes_closed, ACCESS, 1,
	       "Times that a relay was late or down, so that data went directly for a while."),
	FIGURE("server_fenced", fenced, CORE | ACCESS, 1, "1 while the server has lost its session."),
	FIGURE("server_fencings_total", fencings, CORE | ACCESS, 1, "Times that the server lost its session."),
	FIGURE("disk_oldest_operation_seconds", disk_oldest_ms, CORE, 1e-3, "Age of the oldest disk request."),
	FIGURE("space_size_bytes", space_bytes, CORE, 1, "Capacity for replicas."),
	FIGURE("space_free_bytes", free_bytes, CORE, 1, "Free space for replicas."),
	FIGURE("space_retained_bytes", retained_bytes, CORE, 1, "Old pages that snapshots and clones hold."),
	FIGURE("repair_bad_pages", bad_pages, CORE, 1, "Pages that fail their checksum and await repair."),
	FIGURE("scrub_running", scrub.running, CORE, 1, "1 while a scrub reads its disk."),
	FIGURE("scrub_verified_bytes", scrub.bytes, CORE, 1, "What its present or last scrub has verified."),
	FIGURE("scrub_completed_time_seconds", scrub.completed_ms, CORE, 1e-3,
	       "End of its last complete scrub since 1970; 0 if there was none."),
	FIGURE("replica_reads_total", replica_reads, CORE, 1, "Read requests from access servers."),
	FIGURE("replica_writes_total", replica_writes, CORE, 1, "Write requests from access servers."),
	FIGURE("write_buffer_bytes", buffered_bytes, ACCESS, 1, "Written data that not all replicas have yet."),
	FIGURE("repair_stale_blocks", stale_blocks, ACCESS, 1, "Blocks of held files with a stale replica."),
	FIGURE("lost_pages_total", lost_pages, ACCESS, 1, "Pages that no replica could read."),
	FIGURE("files_fenced_total", files_fenced, ACCESS, 1, "Files in use that another host took over."),
	FIGURE("local_behind_seconds", local_behind_ms, ACCESS, 1e-3,
	       "Age of its oldest commit with local durability that no other site has."),
	FIGURE("local_log_records_total", local_commits, ACCESS, 1,
	       "Records of intent logs. Each lets one or more flushes return from the writer's site."),
	FIGURE("nbd_clients", nbd_clients, ACCESS, 1, "Images that processes have open by NBD."),
	FIGURE("nbd_connections", nbd_connections, ACCESS, 1, "Connections to its NBD sockets."),
	FIGURE("nbd_refused_total", nbd_refused, ACCESS, 1, "NBD connections and opens that it refused."),
	FIGURE("nbd_reconnects_total", nbd_reconnects, ACCESS, 1, "NBD clients that came back to their image."),
	FIGURE("backup_time_seconds", backup_ms, CORE | HINT, 1e-3,
	       "Time of its newest image of the catalog since 1970; 0 if it has none."),
	FIGURE("backup_size_bytes", backup_bytes, CORE | HINT, 1, "Space that its images of the catalog take."),
	FIGURE("backup_overdue", backup_late, CORE | HINT, 1, "1 while a new image is long overdue."),
	FIGURE("backup_failed", backup_failed, CORE | HINT, 1, "1 if the last backup could not be written."),
	FIGURE("sessions_expired_total", sessions_expired, HINT, 1,
	       "Silent servers' sessions that it ended as the leader, because another needed what they held."),
};

static double value_of(const struct figure *f, const struct figures *of)
{
	uint64_t n;

	memcpy(&n, (const char *)of + f->offset, sizeof(n));
	return (double)n * f->unit;
}

static void put_io(struct out *o, const char *bytes, const char *duration, unsigned kinds, const char *help[2])
{
	number_family(o, bytes, help[0]);
	FOR_EACH_HEARD(o, s, kinds)
		for (unsigned k = IO_READ; k <= IO_WRITE; k++)
			sample_with(o, "op", op_names[k], (double)s->figures.io.bytes[k]);
	family(o, duration, "histogram", help[1]);
	FOR_EACH_HEARD(o, s, kinds) {
		for (unsigned k = 0; k < IO_KINDS && label_server(o, s); k++) {
			label(o, "op", op_names[k]);
			histogram(o, &s->figures.io.latency[k]);
		}
	}
}

static void put_servers(struct out *o)
{
	number_family(o, "server_up", "1 if this hint server gets the server's reports.");
	for (const struct view_server *s = o->v->server; s < o->v->server + o->v->servers; s++)
		if ((s->heard || !s->drained) && label_server(o, s))
			sample(o, s->heard);
	number_family(o, "server_info", "The server's release.");
	FOR_EACH_HEARD(o, s, ALL)
		sample_with(o, "version", s->figures.version, 1);
	number_family(o, "server_start_time_seconds", "Start of the process since 1970, by its own clock.");
	FOR_EACH_HEARD(o, s, ALL)
		sample(o, (double)((s->figures.wall_ms - s->figures.up_ms) / 1000));
	number_family(o, "server_clock_offset_seconds", "How far the server's clock is ahead of most others.");
	FOR_EACH_HEARD(o, s, ALL)
		sample(o, (double)s->clock_ms / 1000);
	for (const struct figure *f = figures; f < figures + ARRAY_LEN(figures); f++) {
		number_family(o, f->name, f->help);
		FOR_EACH_HEARD(o, s, f->kinds)
			sample(o, value_of(f, &s->figures));
	}
	family(o, "loop_iteration_duration_seconds", "histogram", "Busy time of the event loop's iterations.");
	FOR_EACH_HEARD(o, s, ALL)
		histogram(o, &s->figures.loop);
	put_io(o, "io_bytes_total", "io_duration_seconds", ACCESS,
	       (const char *[]){"Bytes that programs read and wrote.", "Latency of programs' requests."});
	put_io(o, "disk_bytes_total", "disk_duration_seconds", CORE | HINT,
	       (const char *[]){"Bytes of data, journal and Raft log on the disk.",
	                        "Latency of disk operations."});
	number_family(o, "wait_seconds_total", "Time that requests older than 0.1 s have waited, by reason.");
	FOR_EACH_HEARD(o, s, ACCESS)
		for (unsigned i = 0; i < s->figures.reasons; i++)
			sample_with(o, "reason", s->figures.reason[i].key,
			            (double)s->figures.reason[i].ns / 1e9);
}

/* --- the cluster --- */

/* `field`: the offset of a number in struct view_link. */
static void put_links(struct out *o, size_t field, double per_unit)
{
	const struct view *v = o->v;

	for (unsigned i = 0; i < v->sites * v->sites; i++) {
		uint64_t n;

		if (!v->link[i].rtt_ns)
			continue;
		o->labels_len = 0;
		label(o, "from", v->site[i / v->sites]);
		memcpy(&n, (const char *)&v->link[i] + field, sizeof(n));
		sample_with(o, "to", v->site[i % v->sites], (double)n / per_unit);
	}
}

static void put_classes(struct out *o, const struct summary_datastore *d)
{
	number_family(o, "class_size_bytes", "Capacity of a disk class for files with all their copies.");
	for (const struct summary_class *k = d->class; k < d->class + d->classes; k++)
		sample_with(o, "class", k->name, (double)k->usable_bytes);
	number_family(o, "class_free_bytes", "The free part of it.");
	for (const struct summary_class *k = d->class; k < d->class + d->classes; k++)
		sample_with(o, "class", k->name, (double)k->free_bytes);
}

static void put_datastore(struct out *o, const struct summary_datastore *d)
{
	if (!d->known)
		return;
	single(o, "usable_size_bytes", d->usable_bytes, "Capacity for files with all their copies, as in df.");
	single(o, "usable_free_bytes", d->free_bytes, "The free part of it.");
	put_classes(o, d);
	single(o, "schedules", d->schedules, "Schedules of snapshots.");
	single(o, "schedules_attention", d->attention, "Those whose state is not ok; at most 20.");
	single(o, "trash_keep_seconds", d->trash_keep_s, "For how long deleted files are kept; 0: not at all.");
	single(o, "trash_entries", d->trash_entries, "Files and directories in the trash.");
	single(o, "trash_bytes", d->trash_bytes, "Their data, without its copies.");
}

static void put_guests(struct out *o, const struct summary_guests *g)
{
	if (!g->known)
		return;
	single(o, "guests", g->count, "Directories that have disks, whether a backup job covers them or not.");
	single(o, "guests_backed_up", g->fresh, "Those with a complete backup of the last 36 hours.");
	number_family(o, "guest_backup_oldest_seconds", "Age of the oldest last backup, fresh or not.");
	if (g->has_oldest)
		sample(o, (double)g->oldest_age_s);
}

static void put_drills(struct out *o, const struct summary_drills *d)
{
	single(o, "drill_scheduled", d->scheduled, "1 if drills run by calendar.");
	single(o, "drill_running", d->running, "1 during a drill.");
	single(o, "drill_passed_time_seconds", d->passed_ms / 1000,
	       "Start of the last drill that has passed, since 1970; 0 if none has.");
	number_family(o, "drill_stall_seconds", "The longest stall in that drill.");
	sample(o, (double)d->stall_ms / 1000);
	number_family(o, "drill_recovery_seconds", "Time from the end of its fault to a healthy cluster.");
	sample(o, (double)d->recovery_ms / 1000);
}

static void put_cluster(struct out *o)
{
	const struct view *v = o->v;
	const struct summary *s = &v->summary;
	unsigned votes = 0;

	number_family(o, "link_round_trip_seconds", "Median round trip of the connections between two sites.");
	put_links(o, offsetof(struct view_link, rtt_ns), 1e9);
	number_family(o, "link_sent_bytes_total",
	              "Bytes sent between two sites since this hint server started.");
	put_links(o, offsetof(struct view_link, sent_bytes), 1);
	number_family(o, "link_sent_packets_total", "TCP packets with data that were sent between two sites.");
	put_links(o, offsetof(struct view_link, packets), 1);
	number_family(o, "link_lost_packets_total", "Those of them that TCP had to repeat.");
	put_links(o, offsetof(struct view_link, lost), 1);
	if (v->state == VIEW_STARTING || v->state == VIEW_OLD_LEVEL)
		return;
	single(o, "has_leader", v->led, "1 if this hint server hears a leader.");
	single(o, "cut_off", v->state == VIEW_CUT_OFF,
	       "1 if this hint server hears no leader and no other site.");
	single(o, "leader_changes_total", v->leader_changes, "New leaders that this hint server has seen.");
	if (!v->led)
		return;
	number_family(o, "vote_lags", "1 if the voter is heard, but its log is too far behind to count.");
	for (const struct view_server *one = v->server; one < v->server + v->servers; one++) {
		votes += one->votes;
		if (one->votes && label_server(o, one))
			sample(o, one->lags);
	}
	single(o, "votes", votes, "Voting hint servers.");
	single(o, "votes_spare", s->margin, "How many more voters may fail.");
	single(o, "leader_id", s->leader, "The server id of the leader.");
	single(o, "problems", s->problems, "Problems that distcloud status names.");
	single(o, "replicas_reachable", v->replicas_left,
	       "Reachable replicas of the blocks that are worst off.");
	single(o, "replicas_wanted", s->copies, "Replicas that a new file gets.");
	single(o, "files_alone", s->files_alone, "Files with confirmed writes that only one site has.");
	single(o, "local_groups", s->local_groups, "Files and directories with local durability.");
	single(o, "local_waiting_files", s->local_waiting,
	       "Files that wait for their home, or for a takeover.");
	single(o, "files_growing", s->files_growing, "Files that are not yet as safe as new files.");
	single(o, "link_verdict", s->verdict,
	       "1 while one of two sites is stopped because their link was cut.");
	single(o, "files", s->files, "Files in the datastore.");
	single(o, "repair_stale_files", s->files_stale, "Files with a stale replica, counted up to 256.");
	single(o, "repair_unclean_files", s->files_unclean, "Files that await recovery, counted up to 256.");
	single(o, "repair_lost_files", s->files_lost, "Files that have lost two disks, counted up to 256.");
	single(o, "files_to_move", s->files_to_move, "Files that have to leave drained core servers.");
	single(o, "catalog_used_bytes", s->catalog_used, "Size of the catalog.");
	single(o, "catalog_limit_bytes", s->catalog_bytes, "The size that the catalog may reach.");
	put_drills(o, &s->drills);
	put_datastore(o, &s->datastore);
	put_guests(o, &s->guests);
}

/* --- problems --- */

static bool same_labels(const struct check *a, const struct check *b)
{
	return strcmp(a->code, b->code) == 0 && strcmp(a->culprit, b->culprit) == 0 &&
	       strcmp(a->remedy, b->remedy) == 0;
}

/* The text is no label: it has numbers that change, and an alert would never last. */
static void put_checks(struct out *o, const struct checks *list)
{
	for (const struct check *k = list->check; k < list->check + list->n; k++) {
		unsigned before = 0, all = 0;

		for (const struct check *other = list->check; other < list->check + list->n; other++) {
			all += same_labels(k, other);
			before += same_labels(k, other) && other < k;
		}
		if (before)
			continue;
		o->labels_len = 0;
		label(o, "code", k->code);
		label(o, "severity", severity_name(k->severity));
		label(o, "culprit", k->culprit);
		sample_with(o, "remedy", k->remedy, all);
	}
}

static void put_problems(struct out *o)
{
	number_family(o, "problem", "Problems and warnings, by their codes in reference/problems.md.");
	if (o->v->led) {
		put_checks(o, &o->v->summary.listed);
		put_checks(o, &o->v->summary.warnings);
	}
	put_checks(o, &o->v->warnings);
}

/* --- hypervisors --- */

static bool label_host(struct out *o, const struct view_host *h)
{
	o->labels_len = 0;
	label(o, "hypervisor", h->report->name);
	label_number(o, "server", h->server);
	label(o, "site", view_site(o->v, h->site));
	return true;
}

#define FOR_EACH_HOST(o, h, condition) \
	for (const struct view_host *h = (o)->v->host; h < (o)->v->host + (o)->v->hosts; h++) \
		if ((condition) && label_host(o, h))

enum image_figure { IMAGE_OPS, IMAGE_BYTES, IMAGE_TIME };

static void put_image(struct out *o, const char *path, uint64_t ino, const struct io_sums *s,
                      enum image_figure what)
{
	const size_t before = o->labels_len;

	label(o, "image", path);
	label_number(o, "inode", ino);
	for (unsigned k = 0; k < (what == IMAGE_BYTES ? IO_FLUSH : IO_KINDS); k++)
		sample_with(o, "op", op_names[k],
		            what == IMAGE_OPS     ? (double)s->ops[k]
		            : what == IMAGE_BYTES ? (double)s->bytes[k]
		                                  : (double)s->ns[k] / 1e9);
	o->labels_len = before;
}

static void put_images(struct out *o, const char *name, enum image_figure what, const char *help)
{
	number_family(o, name, help);
	FOR_EACH_HOST(o, h, h->report->alive) {
		const struct report_image *images = h->report->image;

		for (const struct report_image *i = images; i < images + h->report->images; i++)
			put_image(o, i->path, i->ino, &i->total, what);
		put_image(o, "other", 0, &h->report->rest, what);
	}
}

static void put_hosts(struct out *o)
{
	number_family(o, "hypervisor_up", "1 if its access server reports, or if the NFS client is connected.");
	FOR_EACH_HOST(o, h, true)
		sample_with(o, "protocol", h->report->nfs ? "nfs" : "fuse", h->report->alive);
	number_family(o, "hypervisor_load1", "Load average of one minute.");
	FOR_EACH_HOST(o, h, h->report->alive && !h->report->nfs)
		sample(o, (double)h->report->load_milli / 1000);
	number_family(o, "hypervisor_memory_bytes", "Memory of the machine.");
	FOR_EACH_HOST(o, h, h->report->alive && !h->report->nfs)
		sample(o, (double)h->report->memory_bytes);
	number_family(o, "hypervisor_memory_available_bytes", "Memory that the machine can still give out.");
	FOR_EACH_HOST(o, h, h->report->alive && !h->report->nfs)
		sample(o, (double)h->report->available_bytes);
	number_family(o, "hypervisor_guest_info", "The QEMU guests that run on the machine.");
	FOR_EACH_HOST(o, h, h->report->alive)
		for (unsigned i = 0; i < h->report->guests; i++)
			sample_with(o, "guest", h->report->guest[i], 1);
	put_images(o, "image_operations_total", IMAGE_OPS,
	           "Requests for the 100 busiest images, and all others.");
	put_images(o, "image_bytes_total", IMAGE_BYTES, "Bytes of the 100 busiest images, and of all others.");
	put_images(o, "image_request_seconds_total", IMAGE_TIME, "Summed latency of those requests.");
}

/* --- projects --- */

#define OF(name) offsetof(struct project_row, name)

static const struct {
	const char *name;
	size_t at;
	double unit;
	bool limit; /* 0 means none, and has no sample */
	const char *help;
} project_figures[] = {
	{"project_used_bytes", OF(used_bytes), 1, false, "Stored bytes of the project, counted once."},
	{"project_quota_bytes", OF(quota_bytes), 1, true, "Its quota of bytes."},
	{"project_files", OF(files), 1, false, "Its files, directories and links."},
	{"project_quota_files", OF(files_max), 1, true, "Its quota of those."},
	{"project_replicas_outside", OF(outside), 1, false, "Its files in each site that is not allowed."},
	{"project_operations_total", OF(ops_total), 1, false, "Its reads and writes under this leader."},
	{"project_operations_limit", OF(iops), 1, true, "Reads and writes that it may do in a second."},
	{"project_bytes_total", OF(bytes_total), 1, false, "Bytes that it read and wrote under this leader."},
	{"project_bytes_limit", OF(rate), 1, true, "Bytes that it may read and write in a second."},
	{"project_throttled_seconds_total", OF(throttled_ms), 1e-3, false,
	 "Time in which its requests waited for a limit, summed over access servers."},
};

static void put_projects(struct out *o)
{
	const struct project_rows *rows = &o->v->projects;

	for (unsigned k = 0; k < ARRAY_LEN(project_figures); k++) {
		number_family(o, project_figures[k].name, project_figures[k].help);
		for (unsigned i = 0; i < rows->n; i++) {
			uint64_t value;

			memcpy(&value, (const char *)&rows->row[i] + project_figures[k].at, sizeof(value));
			o->labels_len = 0;
			label(o, "project", rows->row[i].name);
			if (value || !project_figures[k].limit)
				sample(o, (double)value * project_figures[k].unit);
		}
	}
}

char *metrics_text(const struct view *v)
{
	struct out o = {.v = v};

	if (v->state != VIEW_STARTING && v->state != VIEW_OLD_LEVEL)
		put_servers(&o);
	put_cluster(&o);
	put_problems(&o);
	put_hosts(&o);
	if (v->projects.n > 0)
		put_projects(&o);
	return o.text;
}
