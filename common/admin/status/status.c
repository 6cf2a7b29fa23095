/* The memory of a status, and finding its entries. */
#include "common/admin/status/status.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

/* A text, or an entry with its `other`. */
struct status_part {
	struct status_part *next;
	void *memory;
	json_t **other;
};

#define EMPTY_TEXT(member) .member = "",
#define EMPTY_SEVERITY(member) .member = SEVERITY_ERROR,
#define EMPTY_ID(member)
#define EMPTY_IDS(member)
#define EMPTY_NUMBER(member)
#define EMPTY_FLAG(member)
#define EMPTY_EXISTS(member)
#define EMPTY_KIND(member)
#define EMPTY_STATE(member)
#define EMPTY_GOAL(member)
#define EMPTY_CODE(member)
#define EMPTY_ABOUT(member)
#define EMPTY_ALONE(member)
#define X(type, member, key) EMPTY_##type(member)
static const struct status_server empty_server = {SERVER_FIELDS(X)};
static const struct status_vote empty_vote = {VOTE_FIELDS(X)};
static const struct status_problem empty_problem = {PROBLEM_FIELDS(X)};
static const struct status_home empty_home = {HOME_FIELDS(X)};
static const struct status_site empty_site = {.name = "", .narrow_project = ""};
static const struct cluster_status empty_status = {CLUSTER_FIELDS(X)};
#undef X

void *list_grown(void *at, size_t n)
{
	void **items = mem_resize(at, n + 2, sizeof(void *));

	memset(items + n, 0, 2 * sizeof(void *));
	return items;
}

struct cluster_status *status_new(void)
{
	struct cluster_status *status = mem_dup(&empty_status, sizeof(*status));

	status->other = json_object();
	return status;
}

void status_free(struct cluster_status *status)
{
	if (!status)
		return;
	while (status->parts) {
		struct status_part *part = status->parts;

		status->parts = part->next;
		if (part->other)
			json_decref(*part->other);
		mem_free(part->memory);
		mem_free(part);
	}
	mem_free(status->servers.at);
	mem_free(status->votes.at);
	mem_free(status->checks.at);
	mem_free(status->problems.at);
	mem_free(status->warnings.at);
	mem_free(status->notices.at);
	mem_free(status->homes.at);
	mem_free(status->site_risks.at);
	mem_free(status->own_health);
	json_decref(status->other);
	mem_free(status);
}

static void own(struct cluster_status *status, void *memory, json_t **other)
{
	const struct status_part part = {status->parts, memory, other};

	status->parts = mem_dup(&part, sizeof(part));
}

const char *status_keep(struct cluster_status *status, const char *text)
{
	json_t *utf8 = admin_text(text);
	char *copy = mem_printf("%s", json_string_value(utf8));

	json_decref(utf8);
	own(status, copy, NULL);
	return copy;
}

struct status_server *status_add_server(struct cluster_status *status)
{
	struct status_server *s = mem_dup(&empty_server, sizeof(*s));

	own(status, s, &s->other);
	LIST_ADD(&status->servers, s);
	return s;
}

struct status_vote *status_add_vote(struct cluster_status *status)
{
	struct status_vote *v = mem_dup(&empty_vote, sizeof(*v));

	own(status, v, &v->other);
	LIST_ADD(&status->votes, v);
	return v;
}

struct status_problem *status_new_problem(struct cluster_status *status)
{
	struct status_problem *p = mem_dup(&empty_problem, sizeof(*p));

	own(status, p, &p->other);
	return p;
}

struct status_home *status_add_home(struct cluster_status *status)
{
	struct status_home *home = mem_dup(&empty_home, sizeof(*home));

	own(status, home, &home->other);
	LIST_ADD(&status->homes, home);
	return home;
}

static struct status_site *find_site(const struct cluster_status *status, const char *name)
{
	FOR_EACH_IN(site, &status->site_risks)
		if (strcmp(site->name, name) == 0)
			return site;
	return NULL;
}

struct status_site *status_add_site(struct cluster_status *status, const char *name)
{
	struct status_site *site = find_site(status, name);

	if (site)
		return site;
	site = mem_dup(&empty_site, sizeof(*site));
	site->name = status_keep(status, name);
	own(status, site, NULL);
	LIST_ADD(&status->site_risks, site);
	return site;
}

const struct status_site *status_site(const struct cluster_status *status, const char *name)
{
	const struct status_site *site = status ? find_site(status, name) : NULL;

	return site ? site : &empty_site;
}

bool ids_have(const struct server_ids *ids, uint64_t id)
{
	for (unsigned i = 0; i < ids->n; i++)
		if (ids->at[i] == id)
			return true;
	return false;
}

void certs_free(struct cert_list *certs)
{
	FOR_EACH_IN(cert, certs)
		mem_free(cert);
	mem_free(certs->at);
}

struct status_server *servers_find(const struct server_list *list, uint64_t id)
{
	FOR_EACH_IN(s, list)
		if (s->id == id)
			return s;
	return NULL;
}

struct status_server *status_find(const struct cluster_status *status, uint64_t id)
{
	return status ? servers_find(&status->servers, id) : NULL;
}

const struct status_server *status_lookup(const struct cluster_status *status, uint64_t id)
{
	const struct status_server *s = status_find(status, id);

	return s ? s : &empty_server;
}

const struct status_vote *status_find_vote(const struct cluster_status *status, uint64_t id)
{
	if (!status)
		return NULL;
	FOR_EACH_IN(v, &status->votes)
		if (v->id == id)
			return v;
	return NULL;
}

struct server_list status_only(const struct cluster_status *status, uint64_t id)
{
	struct status_server *s = status_find(status, id);
	struct server_list list = {0};

	if (s)
		LIST_ADD(&list, s);
	return list;
}
