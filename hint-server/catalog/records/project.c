/* The record of a project. op_project.c has its form and its life. */
#include "hint-server/catalog/records/db.h"

#define PROJECT_BYTES (41 + PROJECT_NAME_BYTES)

bool project_take_networks(struct span bytes, struct catalog_project *p)
{
	p->networks = bytes.len / EXPORT_PREFIX_BYTES;
	if (bytes.len % EXPORT_PREFIX_BYTES != 0 || p->networks > PROJECT_NETWORKS_MAX)
		return false;
	for (unsigned i = 0; i < p->networks; i++)
		if (!prefix_decode(bytes.p + i * EXPORT_PREFIX_BYTES, &p->network[i]))
			return false;
	return true;
}

bool catalog_project(struct catalog *c, project_t number, struct catalog_project *out)
{
	const struct key k = key1('W', number);
	const uint8_t *p;
	struct kv_span v;

	if (!number || !db_get(c, &k, &v))
		return false;
	p = v.p;
	if (v.len < PROJECT_BYTES || p[PROJECT_BYTES - 1] != '\0' ||
	    !project_take_networks((struct span){p + PROJECT_BYTES, (uint32_t)v.len - PROJECT_BYTES}, out)) {
		db_corrupt(c);
		return false;
	}
	out->number = number;
	out->removing = p[0];
	out->nonce = get_u64le(p + 1);
	out->quota_pages = get_u64le(p + 9);
	out->files_max = get_u64le(p + 17);
	out->iops = get_u64le(p + 25);
	out->rate = get_u64le(p + 33);
	memcpy(out->name, p + 41, PROJECT_NAME_BYTES);
	return true;
}

void project_store(struct catalog *c, const struct catalog_project *p)
{
	const struct key k = key1('W', p->number);
	uint8_t bytes[PROJECT_BYTES + PROJECT_NETWORKS_MAX * EXPORT_PREFIX_BYTES] = {p->removing};

	put_u64le(bytes + 1, p->nonce);
	put_u64le(bytes + 9, p->quota_pages);
	put_u64le(bytes + 17, p->files_max);
	put_u64le(bytes + 25, p->iops);
	put_u64le(bytes + 33, p->rate);
	memcpy(bytes + 41, p->name, strlen(p->name));
	for (unsigned i = 0; i < p->networks; i++)
		prefix_encode(&p->network[i], bytes + PROJECT_BYTES + i * EXPORT_PREFIX_BYTES);
	db_put(c, &k, bytes, PROJECT_BYTES + p->networks * EXPORT_PREFIX_BYTES);
}

bool catalog_project_called(struct catalog *c, struct span name, struct catalog_project *out)
{
	struct entry e;

	return project_name_ok(name) && entry_find(c, FILE_ROOT, name, &e) &&
	       catalog_project(c, file_project(e.ino), out);
}

bool catalog_project_next(struct catalog *c, project_t after, struct catalog_project *out)
{
	uint64_t number;

	return db_next(c, 'W', after, &number) && catalog_project(c, (project_t)number, out);
}

bool catalog_project_lives(struct catalog *c, project_t number)
{
	struct catalog_project p;

	return !number || (catalog_project(c, number, &p) && !p.removing);
}

bool project_admits(struct catalog *c, const struct msg_op_session *op)
{
	struct catalog_project p;

	return !op->project || (op->kind == SERVER_ACCESS && catalog_project_called(c, op->project_name, &p) &&
	                        p.number == op->project && !p.removing);
}

project_t catalog_project_needs(struct catalog *c, server_id_t server, uint16_t site)
{
	const struct map *m = c->map;
	uint64_t left = 0;

	for (const struct map_server *s = m->server; s < m->server + m->servers; s++)
		if (s->id != server && s->site != site)
			left |= (uint64_t)1 << (s->site - 1);
	for (unsigned i = 0; i < m->rules; i++)
		if (!(m->rule[i].sites & left) && catalog_project_lives(c, m->rule[i].project))
			return m->rule[i].project;
	return 0;
}
