/* Which hint servers a server connects to.
 *
 * It starts with those that it last learned from the cluster, and those of its configuration. Once the cluster
 * has told this process, only that list counts. If the two give a server different addresses, they are tried in
 * turn: either may be out of date. */
#include "common/server/server_uv.h"

#include "common/base/log.h"

#include <stdio.h>

#define DIAL_FOR (2 * NSEC_SEC)

const struct hint_entry *server_hint(const struct server *s, server_id_t id)
{
	return hint_list_find(&s->hints.list, id);
}

/* --- connections --- */

static uint16_t site_of(const struct config *c, const struct hint_entry *e)
{
	for (unsigned i = 0; !e->site && i < c->hints; i++)
		if (c->hint[i].id == e->id && c->hint[i].site_name[0])
			return c->hint[i].site;
	return e->site ? e->site : map_site_of(c->site, c->sites, e->addr);
}

/* Those of the own site, then the others. Both in the order of the configuration, as far as it has them. */
static void nearest_first(const struct config *c, const struct hint_list *all, struct hint_list *out)
{
	struct hint_list ordered = {0};
	unsigned order[CONFIG_HINTS_MAX];

	config_hints_by_distance(c, c->own_site, order);
	for (unsigned i = 0; i < c->hints; i++) {
		const struct hint_entry *e = hint_list_find(all, c->hint[order[i]].id);

		if (e)
			hint_list_add(&ordered, e->id, e->vote, e->addr);
	}
	FOR_EACH_HINT(all, e)
		hint_list_add(&ordered, e->id, e->vote, e->addr);
	*out = (struct hint_list){0};
	FOR_EACH_HINT(&ordered, e)
		if (site_of(c, hint_list_find(all, e->id)) == c->own_site)
			hint_list_add(out, e->id, e->vote, e->addr);
	FOR_EACH_HINT(&ordered, e)
		hint_list_add(out, e->id, e->vote, e->addr);
}

static const char *address_now(const struct server *s, const struct hint_entry *e)
{
	const struct config *c = &s->config;

	for (unsigned i = 0; s->hints.by_configuration && i < c->hints; i++)
		if (c->hint[i].id == e->id)
			return c->hint[i].addr;
	return e->addr;
}

static void dial_again(struct server *s)
{
	FOR_EACH_HINT(&s->hints.list, e)
		if (e->id != s->config.id && !net_is_up(s->net, e->id) && config_is_address(address_now(s, e)))
			net_connect(s->net, e->id, address_now(s, e));
}

static void drop(struct server *s, server_id_t id)
{
	const bool up = net_is_up(s->net, id);

	net_disconnect(s->net, id);
	if (up && !s->session)
		s->ops->peer_down(s, id);
}

static void use(struct server *s, const struct hint_list *all)
{
	const struct hint_list before = s->hints.list;

	_Static_assert(HINT_LIST_MAX <= REPORTER_HINTS_MAX, "all hint servers fit");
	nearest_first(&s->config, all, &s->hints.list);
	s->reporter.hints = 0;
	FOR_EACH_HINT(&s->hints.list, e) {
		s->reporter.hint[s->reporter.hints++] = e->id;
		if (e->id != s->config.id && !hint_list_find(&before, e->id))
			net_connect(s->net, e->id, address_now(s, e));
	}
	if (s->session)
		session_set_hints(s->session, s->reporter.hints, s->reporter.hint);
	FOR_EACH_HINT(&before, e)
		if (e->id != s->config.id && !server_hint(s, e->id))
			drop(s, e->id);
}

void server_hints_start(struct server *s)
{
	const struct config *c = &s->config;
	struct hint_list all;
	int rc = state_dir_read_hints(s->dir.path, &s->hints.learned);

	if (rc && rc != -ENOENT)
		log_warn("server.hints", "cannot read %s/hints: %s; asking those of the configuration",
		         s->dir.path, err_text(rc));
	all = s->hints.learned;
	for (unsigned i = 0; i < c->hints; i++)
		hint_list_add(&all, c->hint[i].id, c->hint[i].vote && !all.version, c->hint[i].addr);
	s->hints.by_configuration = true;
	s->hints.dial_at = s->env.now(&s->env) + DIAL_FOR;
	use(s, &all);
}

/* --- the file: a disk that hangs must not hold up the loop --- */

static void save(struct server *s);

static void save_in_thread(uv_work_t *work)
{
	struct server *s = container_of(work, struct server, hints.work);

	s->hints.rc = state_dir_write_hints(s->dir.path, &s->hints.saving);
}

static void on_saved(uv_work_t *work, int status)
{
	struct server *s = container_of(work, struct server, hints.work);

	(void)status; /* never cancelled */
	s->hints.busy = false;
	if (s->hints.rc)
		log_warn("server.hints", "cannot write %s/hints: %s; at its next start this server needs a "
		         "[hint] section that is still right", s->dir.path, err_text(s->hints.rc));
	save(s);
}

static void save(struct server *s)
{
	if (s->hints.busy || !s->hints.unsaved)
		return;
	s->hints.saving = s->hints.learned;
	s->hints.busy = true;
	s->hints.unsaved = false;
	CHECK(uv_queue_work(&s->loop, &s->hints.work, save_in_thread, on_saved) == 0);
}

/* --- news --- */

static void say(const struct hint_list *list)
{
	char text[HINT_LIST_MAX * 24] = "";
	size_t len = 0;

	FOR_EACH_HINT(list, e)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%u%s", len ? ", " : "", e->id,
		                        e->vote ? "" : " (no vote)");
	log_info("server.hints", "the hint servers are %s", text);
}

void server_hints_learn(struct server *s, const struct hint_list *list)
{
	struct server_hints *h = &s->hints;

	if (!list->version)
		return;
	if (hint_list_tag(list) != hint_list_tag(&h->learned) || list->n != h->learned.n) {
		say(list);
		h->unsaved = true;
	}
	h->learned = *list;
	h->confirmed = true;
	h->by_configuration = false;
	h->dial_at = s->env.now(&s->env) + DIAL_FOR;
	use(s, list);
	dial_again(s);
	save(s);
}

nsec_t server_hints_tick(struct server *s, nsec_t now)
{
	struct server_hints *h = &s->hints;

	if (!s->net || s->stopping)
		return NSEC_NEVER;
	if (s->session &&
	    (!h->confirmed || hint_list_tag(session_hints(s->session)) != hint_list_tag(&h->learned)))
		server_hints_learn(s, session_hints(s->session));
	if (now >= h->dial_at) {
		h->by_configuration = !h->by_configuration;
		h->dial_at = now + DIAL_FOR;
		dial_again(s);
	}
	return h->dial_at;
}
