/* Changes of names, modes and extended attributes go to the catalog, which outlives the home. So they wait at
 * the gate too (trap L9): a database removes a log segment once the checkpoint that replaces it is
 * confirmed. */
#include "access-server/volume/state.h"

static bool changes_catalog(const struct vol_req *req)
{
	if (req->op == VOL_SETATTR)
		return (req->valid & (SETATTR_MODE | SETATTR_UID | SETATTR_GID)) != 0;
	return vol_op_has(req->op, TRAIT_CHANGES_NAME | TRAIT_CHANGES_ATTR);
}

static enum gate_state state_of(struct volume *v, uint64_t ino, uint64_t ticket)
{
	struct file *f = file_get(v, ino);
	const enum gate_state state = gate_state(f, ticket);

	if (state == GATE_SHUT || state == GATE_DOUBTED)
		local_ask_group(f);
	file_put_if_unused(f);
	return state;
}

/* A file can be a group by itself, in a directory that is in none. */
static enum gate_state state_of_name(struct volume *v, uint64_t dir, struct span name, uint64_t ticket)
{
	const uint64_t ino = name.len <= NAME_BYTES_MAX ? cached_ino(v, dir, name) : 0;
	const struct file *f = ino ? file_find(v, ino) : NULL;
	const enum gate_state own = f && f->blocks.log.own ? gate_state(f, ticket) : GATE_OPEN;

	return MAX(own, state_of(v, dir, ticket));
}

static enum gate_state state_of_change(struct volume *v, struct vol_req *req)
{
	const uint64_t ticket = rs(req)->n;
	enum gate_state state;

	if (!vol_op_has(req->op, TRAIT_CHANGES_NAME))
		return state_of(v, req->ino, ticket);
	state = state_of_name(v, req->ino, req->name, ticket);
	if (req->op == VOL_RENAME && project_sees(v->config.project, req->new_ino))
		return MAX(state, state_of_name(v, req->new_ino, req->new_name, ticket));
	return state;
}

bool local_holds_back(struct volume *v, struct vol_req *req)
{
	struct req_state *s = rs(req);

	if (!v->blocks.gates.all || s->flags & REQ_GATED || !changes_catalog(req))
		return false;
	s->flags |= REQ_GATED;
	s->n = req->flags & VOL_F_RESUBMITTED ? TICKET_INHERITED : v->blocks.gates.ticket;
	if (state_of_change(v, req) == GATE_OPEN) {
		s->n = 0;
		return false;
	}
	req_push(&v->local.waiting, req);
	return true;
}

void local_keep_loss(struct volume *v)
{
	for (struct vol_req *req = v->local.waiting; req; req = rs(req)->next)
		if (state_of_change(v, req) >= GATE_DOUBTED)
			result_note(v, req, -EIO);
}

void local_tick(struct volume *v)
{
	struct vol_req *req, *next;

	groups_settings(v, session_settings(v->session));
	for (req = v->local.waiting; req; req = next) {
		const enum gate_state state = state_of_change(v, req);

		next = rs(req)->next;
		if (state < GATE_DOUBTED)
			result_take_back(v, req);
		if (state == GATE_SHUT || state == GATE_DOUBTED)
			continue;
		req_remove(req);
		rs(req)->n = 0;
		if (state == GATE_OPEN)
			req_defer(v, req);
		else
			vol_complete(v, req, -EIO);
	}
	if (!v->local.waiting)
		gates_tidy(v);
}
