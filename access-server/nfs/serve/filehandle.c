/* File handles, the same from every access server: 28 bytes.
 *
 *   u8 version, u8 0, u16 generation, u32 era (writers.c), u64 cluster, u64 inode, u32 check
 *
 * Inode numbers are never reused. The generation counts the file's takeovers (trap L6) and rollbacks, and is 0
 * in version 4. The check is no secret: an inode's number tells its project, and a client can reach every file
 * of its project by its path as well. */
#include "access-server/nfs/shared.h"
#include "common/base/bytes.h"
#include "common/base/hash.h"

#define VERSION 1
#define BYTES 28

project_t handle_project(const struct nfs *n, const struct nfs_call *origin)
{
	return origin->project ? origin->project : vol_project(n->v);
}

struct nfs3_fh handle_make(const struct nfs *n, uint64_t ino, uint32_t era)
{
	struct nfs3_fh fh = {.len = BYTES, .data = {VERSION}};

	put_u32le(fh.data + 4, era);
	put_u64le(fh.data + 8, n->config.cluster);
	put_u64le(fh.data + 16, ino);
	put_u32le(fh.data + 24, (uint32_t)hash64(fh.data, BYTES - 4));
	return fh;
}

struct nfs3_fh handle_with_generation(struct nfs3_fh fh, uint16_t generation)
{
	put_u16le(fh.data + 2, generation);
	put_u32le(fh.data + 24, (uint32_t)hash64(fh.data, BYTES - 4));
	return fh;
}

uint16_t handle_generation(const struct nfs3_fh *fh)
{
	return get_u16le(fh->data + 2);
}

enum nfs3_status handle_read(const struct nfs *n, const struct nfs3_fh *fh, uint64_t *ino, uint32_t *era)
{
	if (fh->len != BYTES || fh->data[0] != VERSION ||
	    get_u32le(fh->data + 24) != (uint32_t)hash64(fh->data, BYTES - 4))
		return NFS3_BADHANDLE;
	if (get_u64le(fh->data + 8) != n->config.cluster)
		return NFS3_STALE;
	*era = get_u32le(fh->data + 4);
	*ino = get_u64le(fh->data + 16);
	return NFS3_OK;
}
