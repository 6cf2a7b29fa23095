#include "access-server/fuse/size/newest_attrs.h"

void newest_tell(struct newest *n, uint64_t call, uint64_t calls, struct msg_r_inode *a)
{
	if (call <= n->told && n->ctime > a->ctime) { /* each change of a file raises its ctime */
		a->ctime = n->ctime;
		a->mtime = n->mtime;
		a->size = n->size;
		a->pages = n->pages;
		return;
	}
	*n = (struct newest){calls, a->ctime, a->mtime, a->size, a->pages};
}
