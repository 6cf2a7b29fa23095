/* The volume keeps an inode's attributes and leases for as long as a front end knows it. NFS clients never say
 * that they have forgotten one, so the inodes used last stay known. */
#include "access-server/nfs/serve/serve.h"

#define SEEN_MAX 50000

struct seen {
	UT_hash_handle hh; /* in the order of their last use */
	uint64_t ino;
};

static void forget_oldest(struct nfs *n)
{
	struct seen *s = n->seen;

	HASH_DEL(n->seen, s);
	vol_forget(n->v, &n->front, s->ino);
	mem_free(s);
}

void seen_note(struct nfs *n, uint64_t ino)
{
	struct seen *s;

	HASH_FIND(hh, n->seen, &ino, sizeof(ino), s);
	if (s) {
		HASH_DEL(n->seen, s);
	} else {
		s = mem_new(sizeof(*s));
		s->ino = ino;
	}
	HASH_ADD(hh, n->seen, ino, sizeof(ino), s);
	if (HASH_COUNT(n->seen) > SEEN_MAX)
		forget_oldest(n);
}

void seen_free(struct nfs *n)
{
	struct seen *s, *next;

	HASH_ITER(hh, n->seen, s, next) {
		HASH_DEL(n->seen, s);
		mem_free(s);
	}
}
