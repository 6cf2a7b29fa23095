/* Requests to the volume that no client waits for, such as closing a file. */
#include "access-server/nfs/shared.h"

struct background_req {
	struct background_req *prev, *next;
	struct nfs *n;
	struct vol_req req;
};

static void on_done(struct vol_req *req)
{
	struct background_req *b = container_of(req, struct background_req, req);

	DL_DELETE(b->n->serve.background, b);
	mem_free(b);
}

/* Of no front end: nobody would tell the volume again that the inode is forgotten. */
struct vol_req *background_new(struct nfs *n, enum vol_op what, uint64_t ino)
{
	struct background_req *b = mem_new(sizeof(*b));

	b->n = n;
	b->req = (struct vol_req){.op = what, .ino = ino, .done = on_done};
	DL_APPEND(n->serve.background, b);
	return &b->req;
}

void background_submit(struct nfs *n, struct vol_req *req)
{
	vol_submit(n->v, req);
}

void background_free(struct nfs *n)
{
	struct background_req *b, *next;

	DL_FOREACH_SAFE(n->serve.background, b, next)
		mem_free(b);
}
