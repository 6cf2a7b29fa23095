/* The results of requests that must not run twice. Each is in the ledger from the commit that has the request's
 * effect until its front end says that the program has the answer. A successor answers from it. */
#include "access-server/volume/state.h"

static bool changes_something(const struct vol_req *req, int rc)
{
	if (req->op == VOL_FSYNC) /* an error is reported once */
		return rc < 0;
	return vol_op_has(req->op, TRAIT_CHANGES_DATA | TRAIT_CHANGES_ATTR | TRAIT_ONCE) ||
	       req->op == VOL_OPEN || req->op == VOL_SETLK || req->op == VOL_FLUSH;
}

struct result *result_find(struct volume *v, uint64_t request)
{
	struct result *r;

	DL_SEARCH_SCALAR(v->engine.results, r, request, request);
	return r;
}

struct result *result_new(struct volume *v, uint64_t request, struct row_result *row)
{
	struct result *r = mem_new(sizeof(*r));

	r->request = request;
	r->row = row;
	DL_APPEND(v->engine.results, r);
	return r;
}

void result_set(struct volume *v, struct result *r, const struct row_result *row)
{
	r->row = ledger_replace(v->config.ledger, r->row, ROW_RESULT, row, sizeof(*row));
}

static void note(struct volume *v, struct vol_req *req, int rc, bool only_cut)
{
	const bool renames = req->op == VOL_RENAME, names = renames || req->op == VOL_CREATE;
	const bool opens = rc == 0 && (req->op == VOL_CREATE || req->op == VOL_OPEN);

	if (!req->id || !v->config.ledger || !changes_something(req, rc))
		return;
	if (!req->result)
		req->result = result_new(v, req->id, NULL);
	req->result->claimed = true;
	result_set(v, req->result, &(struct row_result){
		.request = req->id, .ino = names ? req->attr.ino : 0, .handle = opens ? req->out_handle : 0,
		.off = renames ? req->exchanged_ino : req->out_off,
		.len = renames ? req->replaced_ino : req->out_len,
		.size_before = req->size_before, .rc = rc, .only_cut = only_cut});
}

void result_note(struct volume *v, struct vol_req *req, int rc)
{
	note(v, req, rc, false);
}

void result_note_cut(struct volume *v, struct vol_req *req)
{
	note(v, req, 0, true);
}

void result_take_back(struct volume *v, struct vol_req *req)
{
	if (!req->result || !req->result->row || req->result->row->rc >= 0)
		return;
	ledger_drop(v->config.ledger, req->result->row);
	req->result->row = NULL;
}

void result_void(struct volume *v, uint64_t request)
{
	struct result *r = request ? result_find(v, request) : NULL;

	if (!r || !r->row || r->row->rc < 0)
		return;
	ledger_drop(v->config.ledger, r->row);
	r->row = NULL;
}

bool result_expect(struct volume *v, uint64_t request)
{
	struct result *r = result_find(v, request);

	if (r)
		r->claimed = true;
	return r && r->row;
}

void result_claim(struct volume *v, struct vol_req *req)
{
	if (!req->result)
		req->result = result_find(v, req->id);
	if (req->result)
		req->result->claimed = true;
}

const struct row_result *result_before(const struct vol_req *req)
{
	return req->flags & VOL_F_RESUBMITTED && req->result ? req->result->row : NULL;
}

void result_free(struct volume *v, struct result *r)
{
	ledger_drop(v->config.ledger, r->row);
	DL_DELETE(v->engine.results, r);
	mem_free(r);
}

void results_free_unclaimed(struct volume *v)
{
	struct result *r, *next;

	DL_FOREACH_SAFE(v->engine.results, r, next)
		if (!r->claimed)
			result_free(v, r);
}
