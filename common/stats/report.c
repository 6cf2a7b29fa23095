#include "common/stats/report.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "common/base/text.h"

static void code_histogram(struct coder *c, struct histogram *h)
{
	for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++)
		code_number(c, &h->bucket[i]);
	code_number(c, &h->ns);
}

static void code_sums(struct coder *c, struct io_sums *s)
{
	for (unsigned k = 0; k < IO_KINDS; k++) {
		code_number(c, &s->ops[k]);
		code_number(c, &s->bytes[k]);
		code_number(c, &s->ns[k]);
	}
}

static void code_figures(struct coder *c, struct figures *f)
{
	CODE_TEXT(c, f->site);
	CODE_TEXT(c, f->version);
	code_count(c, &f->kind, SERVER_HINT);
	code_ms(c, &f->up_ms);
	code_ms(c, &f->wall_ms);
#define X(name) code_number(c, &f->name);
	FIGURES(X)
#undef X
	code_histogram(c, &f->loop);
	for (unsigned k = 0; k < IO_KINDS; k++) {
		code_histogram(c, &f->io.latency[k]);
		code_number(c, &f->io.bytes[k]);
	}
	code_count(c, &f->reasons, REPORT_REASONS_MAX);
	for (unsigned i = 0; i < f->reasons; i++) {
		CODE_TEXT(c, f->reason[i].key);
		code_number(c, &f->reason[i].ns);
	}
}

static void code_keys(struct coder *c, struct report_keys *k)
{
	code_flag(c, &k->in_use);
	code_id(c, &k->generation);
	code_number(c, &k->outdated);
	code_flag(c, &k->ca_key);
	CODE_TEXT(c, k->failure);
	CODE_TEXT(c, k->damage);
}

static void code_damage(struct coder *c, struct report_damage *d)
{
	code_number(c, &d->times);
	code_ms(c, &d->ms_ago);
	code_number(c, &d->ino);
	CODE_TEXT(c, d->path);
}

static void code_details(struct coder *c, struct report_details *d)
{
	CODE_TEXT(c, d->host);
	code_id(c, &d->unreached_hint);
	code_number(c, &d->crashes);
	code_ms(c, &d->crashed_ms_ago);
	code_flag(c, &d->runs_previous);
	code_keys(c, &d->keys);
	code_damage(c, &d->damage);
	CODE_TEXT(c, d->nbd.failure);
	code_flag(c, &d->nbd.old_keeper);
	code_damage(c, &d->nbd.lost);
	code_count(c, &d->bad_pages, REPORT_BAD_PAGES_MAX);
	for (struct report_page *p = d->bad_page; p < d->bad_page + d->bad_pages; p++) {
		code_number(c, &p->ino);
		code_number(c, &p->block);
		code_id(c, &p->page);
	}
}

static void code_scrub(struct coder *c, struct report_scrub *s)
{
	code_number(c, &s->running);
	code_number(c, &s->bytes);
	code_number(c, &s->completed_ms);
	code_ms(c, &s->unverified_ms);
	code_ms(c, &s->still_ms);
	code_flag(c, &s->scheduled);
	code_ms(c, &s->next_ms);
	code_flag(c, &s->overdue);
	code_flag(c, &s->stalled);
	code_flag(c, &s->unsaved);
}

static void code_comparisons(struct coder *c, struct report_comparisons *k)
{
	code_number(c, &k->uncompared);
	code_count(c, &k->n_diverged, REPORT_DIVERGED_MAX);
	for (struct report_diverged *d = k->diverged; d < k->diverged + k->n_diverged; d++) {
		code_number(c, &d->ino);
		code_id(c, &d->server);
	}
}

/* Optional fields end the report. Each is sent if it or a later one is set, which depends on the level. */
static void code_optional(struct coder *c, struct server_report *r)
{
	struct report_details *d = &r->details;
	struct figures *f = &r->figures;
	const bool has_relays =
		f->forwarded_bytes || f->vouchers_refused || f->routes_closed || d->blocked_core;
	const bool has_machine = d->machine[0] || d->guest_risk[0] || has_relays;
	const bool has_comparisons = d->comparisons.uncompared || d->comparisons.n_diverged || has_machine;
	const bool has_load = d->saturation.percent || d->groups || has_comparisons;
	const bool has_disk = r->figures.disk || d->failed_disk[0] || has_load;

	if (c->writes ? !d->stopped_well && !has_disk : c->in.left == 0)
		return;
	code_flag(c, &d->stopped_well);
	if (c->writes ? !has_disk : c->in.left == 0)
		return;
	code_number(c, &r->figures.disk);
	code_scrub(c, &r->figures.scrub);
	if (c->writes ? !d->failed_disk[0] && !has_load : c->in.left == 0)
		return;
	CODE_TEXT(c, d->failed_disk);
	if (c->writes ? !has_load : c->in.left == 0)
		return;
	code_number(c, &d->saturation.percent);
	code_number(c, &d->saturation.minutes);
	code_count(c, &d->groups, REPORT_GROUPS_MAX);
	for (unsigned i = 0; i < d->groups; i++)
		code_number(c, &d->group[i]);
	if (c->writes ? !has_comparisons : c->in.left == 0)
		return;
	code_comparisons(c, &d->comparisons);
	if (c->writes ? !has_machine : c->in.left == 0)
		return;
	CODE_TEXT(c, d->machine);
	if (c->writes ? !d->guest_risk[0] && !has_relays : c->in.left == 0)
		return;
	CODE_TEXT(c, d->guest_risk);
	if (c->writes ? !has_relays : c->in.left == 0)
		return;
	code_number(c, &f->forwarded_bytes);
	code_number(c, &f->vouchers_refused);
	code_number(c, &f->routes_closed);
	code_id(c, &d->blocked_core);
}

void code_server_report(struct coder *c, struct server_report *r)
{
	code_figures(c, &r->figures);
	code_count(c, &r->links, REPORT_LINKS_MAX);
	for (struct report_link *l = r->link; l < r->link + r->links; l++) {
		code_id(c, &l->peer);
		code_number(c, &l->rtt_ns);
		code_number(c, &l->sent_bytes);
		code_number(c, &l->breaks);
	}
	code_count(c, &r->stalls, REPORT_STALLS_MAX);
	for (struct report_stall *s = r->stall; s < r->stall + r->stalls; s++) {
		code_number(c, &s->ino);
		CODE_TEXT(c, s->path);
		code_ms(c, &s->ago_ms);
		code_ms(c, &s->waited_ms);
		code_flag(c, &s->fenced);
		code_id(c, &s->culprit);
		CODE_TEXT(c, s->reason);
	}
	if (!c->writes)
		r->detailed = c->in.left > 0;
	if (!r->detailed)
		return;
	code_details(c, &r->details);
	code_number(c, &r->figures.compression_before);
	code_number(c, &r->figures.compression_after);
	code_number(c, &r->figures.compression_declined);
	code_number(c, &r->figures.local_behind_ms);
	code_number(c, &r->figures.local_commits);
	code_number(c, &r->figures.nbd_clients);
	code_number(c, &r->figures.nbd_connections);
	code_number(c, &r->figures.nbd_refused);
	code_number(c, &r->figures.nbd_reconnects);
	code_number(c, &r->figures.retained_bytes);
	for (struct report_link *l = r->link; l < r->link + r->links; l++) {
		code_number(c, &l->packets);
		code_number(c, &l->lost);
		code_flag(c, &l->lacks_bbr);
	}
	for (struct report_stall *s = r->stall; s < r->stall + r->stalls; s++)
		code_flag(c, &s->nbd);
	code_optional(c, r);
}

void code_host_report(struct coder *c, struct host_report *r)
{
	CODE_TEXT(c, r->name);
	code_flag(c, &r->nfs);
	code_flag(c, &r->alive);
	code_number(c, &r->load_milli);
	code_number(c, &r->memory_bytes);
	code_number(c, &r->available_bytes);
	code_sums(c, &r->rate);
	code_sums(c, &r->rest);
	code_count(c, &r->guests, REPORT_GUESTS_MAX);
	for (unsigned i = 0; i < r->guests; i++)
		CODE_TEXT(c, r->guest[i]);
	code_count(c, &r->images, REPORT_IMAGES_MAX);
	for (struct report_image *i = r->image; i < r->image + r->images; i++) {
		code_number(c, &i->ino);
		CODE_TEXT(c, i->path);
		code_sums(c, &i->total);
		code_sums(c, &i->rate);
	}
	if (c->writes ? r->nbd_clients == 0 : c->in.left == 0)
		return;
	code_number(c, &r->nbd_clients);
	for (struct report_image *i = r->image; i < r->image + r->images; i++)
		code_flag(c, &i->nbd);
}

void report_path(char out[REPORT_PATH_BYTES], const char *path, uint64_t ino)
{
	const size_t size = TEXT_ESCAPED_BYTES(strlen(path));
	char *text = text_escape(mem_new(size), size, path);
	const size_t len = strlen(text);
	size_t cut = len < REPORT_PATH_BYTES ? 0 : len - (REPORT_PATH_BYTES - sizeof("..."));

	while (((uint8_t)text[cut] & 0xc0) == 0x80)
		cut++;
	if (len == 0)
		snprintf(out, REPORT_PATH_BYTES, "inode %" PRIu64, ino);
	else
		snprintf(out, REPORT_PATH_BYTES, "%s%s", cut ? "..." : "", text + cut);
	mem_free(text);
}
