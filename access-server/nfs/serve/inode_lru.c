/* The volume keeps an inode's attributes and leases for as long as a front end knows it. NFS clients never say
 * that they have forgotten one, so the inodes used last stay known. */
#include "access-server/nfs/shared.h"

#define SEEN_MAX 50000

struct lru_inode {
	UT_hash_handle hh; /* in the order of their last use */
	uint64_t ino;
};

static void forget_oldest(struct nfs *n)
{
	struct lru_inode *s = n->serve.inodes;

	HASH_DEL(n->serve.inodes, s);
	vol_forget(n->v, &n->serve.front, s->ino);
	mem_free(s);
}

void inode_lru_touch(struct nfs *n, uint64_t ino)
{
	struct lru_inode *s;

	HASH_FIND(hh, n->serve.inodes, &ino, sizeof(ino), s);
	if (s) {
		HASH_DEL(n->serve.inodes, s);
	} else {
		s = mem_new(sizeof(*s));
		s->ino = ino;
	}
	HASH_ADD(hh, n->serve.inodes, ino, sizeof(ino), s);
	if (HASH_COUNT(n->serve.inodes) > SEEN_MAX)
		forget_oldest(n);
}

void inode_lru_free(struct nfs *n)
{
	struct lru_inode *s, *next;

	HASH_ITER(hh, n->serve.inodes, s, next) {
		HASH_DEL(n->serve.inodes, s);
		mem_free(s);
	}
}
