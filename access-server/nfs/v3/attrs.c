/* Attributes, times and errors as NFSv3 has them. */
#include "access-server/nfs/shared.h"

/* 1970 to 2106: NFSv3 counts seconds in 32 bits. */
static struct nfs3_time time_of(uint64_t ns)
{
	const int64_t t = (int64_t)ns, second = NSEC_SEC;

	if (t < 0)
		return (struct nfs3_time){0};
	return (struct nfs3_time){(uint32_t)MIN(t / second, (int64_t)UINT32_MAX), (uint32_t)(t % second)};
}

static uint64_t ns_of(struct nfs3_time t)
{
	return (uint64_t)t.sec * (uint64_t)NSEC_SEC + MIN(t.nsec, 999999999u);
}

static uint32_t major_of(uint64_t device)
{
	return (uint32_t)((device >> 8 & 0xfff) | (device >> 32 & ~0xfffull));
}

static uint32_t minor_of(uint64_t device)
{
	return (uint32_t)((device & 0xff) | (device >> 12 & ~0xffull));
}

uint64_t device_of(uint32_t major, uint32_t minor)
{
	return (major & 0xfffull) << 8 | (major & ~0xfffull) << 32 | (minor & 0xffull) |
	       (minor & ~0xffull) << 12;
}

static uint32_t type_of(uint32_t mode)
{
	switch (mode & S_IFMT) {
	case S_IFDIR: return NFS3_DIR;
	case S_IFLNK: return NFS3_LNK;
	case S_IFBLK: return NFS3_BLK;
	case S_IFCHR: return NFS3_CHR;
	case S_IFSOCK: return NFS3_SOCK;
	case S_IFIFO: return NFS3_FIFO;
	default: return NFS3_REG;
	}
}

struct nfs3_attr attr_of(const struct nfs *n, const struct msg_r_inode *a)
{
	return (struct nfs3_attr){
	    .type = type_of(a->mode),
	    .mode = a->mode & 07777,
	    .nlink = a->nlink,
	    .uid = a->uid,
	    .gid = a->gid,
	    .size = a->size,
	    .used = S_ISREG(a->mode) ? a->pages * PAGE_BYTES : a->size,
	    .rdev_major = major_of(a->rdev),
	    .rdev_minor = minor_of(a->rdev),
	    .fsid = n->config.cluster,
	    .fileid = a->ino,
	    .atime = time_of(a->atime),
	    .mtime = time_of(a->mtime),
	    .ctime = time_of(a->ctime),
	};
}

struct nfs3_post_attr post_attr_of(const struct nfs *n, const struct msg_r_inode *a)
{
	return (struct nfs3_post_attr){true, attr_of(n, a)};
}

struct nfs3_post_attr post_attr(const struct nfs *n, uint64_t ino)
{
	struct msg_r_inode a;

	return vol_cached_attr(n->v, ino, &a) ? post_attr_of(n, &a) : (struct nfs3_post_attr){0};
}

/* Attributes from before a change would have to be taken together with it: they are left out. */
struct nfs3_wcc wcc(const struct nfs *n, uint64_t ino)
{
	return (struct nfs3_wcc){.after = post_attr(n, ino)};
}

void sattr_fill(struct vol_req *req, const struct nfs3_sattr *s)
{
	req->valid = (s->set_mode ? SETATTR_MODE : 0u) | (s->set_uid ? SETATTR_UID : 0u) |
	             (s->set_gid ? SETATTR_GID : 0u) | (s->set_size ? VOL_ATTR_SIZE : 0u) |
	             (s->set_atime == NFS3_TIME_CLIENT ? SETATTR_ATIME : 0u) |
	             (s->set_atime == NFS3_TIME_SERVER ? VOL_ATTR_ATIME_NOW : 0u) |
	             (s->set_mtime == NFS3_TIME_CLIENT ? SETATTR_MTIME : 0u) |
	             (s->set_mtime == NFS3_TIME_SERVER ? VOL_ATTR_MTIME_NOW : 0u);
	req->mode = s->mode & 07777;
	req->uid = s->uid;
	req->gid = s->gid;
	req->size = s->size;
	req->atime = ns_of(s->atime) + (uint64_t)(s->atime_sec * NSEC_SEC);
	req->mtime = ns_of(s->mtime) + (uint64_t)(s->mtime_sec * NSEC_SEC);
}
