/* Accepted changes: from the hand-over to the store until they are durable. */
#include "core-server/replica/internal.h"

struct change *change_new(struct replica *r, struct file_state *f, enum accepted_kind kind)
{
	struct change *c = mem_new(sizeof(*c));

	c->r = r;
	c->file = f;
	c->kind = kind;
	c->req.file = f->file;
	return c;
}

static void unlink_change(struct change *c)
{
	struct block_state *b = c->block;

	CHECK(c->r->n_changes > 0 && c->file->busy > 0);
	c->r->n_changes--;
	c->file->busy--;
	if (c->kind >= CHANGE_MEND) {
		DL_DELETE(c->file->asides, c);
		return;
	}
	if (b == NULL) {
		DL_DELETE(c->file->changes, c);
		return;
	}
	CHECK(c->file->changing > 0);
	CHECK(c->epoch >= c->file->rec.seal || c->file->older > 0);
	c->file->changing--;
	c->file->older -= c->epoch < c->file->rec.seal;
	DL_DELETE(b->changes, c);
	b->closes -= c->kind != CHANGE_WRITE;
	b->broken = b->broken || c->req.result != 0;
	if (b->changes == NULL) {
		HASH_DELETE(hh, c->file->blocks, b);
		mem_free(b);
	}
	c->block = NULL;
}

static void on_durable(struct store_req *req)
{
	struct change *c = container_of(req, struct change, req);
	struct replica *r = c->r;
	struct file_state *f = c->file;
	bool of_block = c->block != NULL;

	TRACE("durable file block kind result", f->file, req->block, c->kind, -req->result);
	unlink_change(c);
	replica_change_done(c, of_block);
	file_put_idle(r, NULL);
	mem_free(c);
}

void change_submit(struct change *c, uint64_t block)
{
	struct file_state *f = c->file;
	struct block_state *b;

	CHECK(c->epoch <= f->rec.seal); /* stays true, since a seal never falls */
	c->r->n_changes++;
	c->number = ++c->r->accepted;
	f->busy++;
	c->req.done = on_durable;
	if (c->kind == CHANGE_RECORD || c->kind == CHANGE_DELETE) {
		DL_APPEND(f->changes, c);
		store_submit(c->r->store, &c->req);
		return;
	}
	c->req.block = block;
	if (c->kind >= CHANGE_MEND) {
		DL_APPEND(f->asides, c);
		store_submit(c->r->store, &c->req);
		return;
	}
	b = block_find(f, block);
	if (b == NULL) {
		b = mem_new(sizeof(*b));
		b->block = block;
		HASH_ADD(hh, f->blocks, block, sizeof(b->block), b);
	}
	/* The versions of a block are a chain: what is written follows all that was accepted before. */
	CHECK(c->kind != CHANGE_WRITE || b->changes == NULL ||
	      version_cmp(b->changes->prev->req.version, c->req.version) < 0);
	c->block = b;
	f->changing++;
	f->older += c->epoch < f->rec.seal;
	b->closes += c->kind != CHANGE_WRITE;
	DL_APPEND(b->changes, c);
	store_submit(c->r->store, &c->req);
}
