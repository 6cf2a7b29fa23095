/* Requests to the volume that no client waits for, such as closing a file. */
#include "access-server/nfs/serve/serve.h"

struct behind {
	struct behind *prev, *next;
	struct nfs *n;
	struct vol_req req;
};

static void on_done(struct vol_req *req)
{
	struct behind *b = container_of(req, struct behind, req);

	DL_DELETE(b->n->behind, b);
	mem_free(b);
}

/* Of no front end: nobody would tell the volume again that the inode is forgotten. */
struct vol_req *behind_new(struct nfs *n, enum vol_op what, uint64_t ino)
{
	struct behind *b = mem_new(sizeof(*b));

	b->n = n;
	b->req = (struct vol_req){.op = what, .ino = ino, .done = on_done};
	DL_APPEND(n->behind, b);
	return &b->req;
}

void behind_submit(struct nfs *n, struct vol_req *req)
{
	vol_submit(n->v, req);
}

void behind_free(struct nfs *n)
{
	struct behind *b, *next;

	DL_FOREACH_SAFE(n->behind, b, next)
		mem_free(b);
}
