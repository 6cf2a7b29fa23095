/* Attributes of NFSv4 (RFC 8881, section 5), described once: the struct and its coding follow.
 *
 * On the wire they are a bitmap and the values of its bits, in order, without lengths: one that is not known
 * here ends what can be read. */
#pragma once

#include "access-server/nfs/wire/nfs4.h"

struct nfs4_time {
	int64_t sec;
	uint32_t nsec;
};

struct nfs4_set_time {
	bool client;             /* else the server's time */
	struct nfs4_time time;
};

struct nfs4_pair { /* fsid, rawdev */
	uint64_t major, minor;
};

struct nfs4_mode_umask {
	uint32_t mode, umask;
};

/* A(name, number, kind). layouts: a list that is always empty. */
#define NFS4_ATTRS(A) \
	A(supported, 0, bitmap) A(type, 1, u32) A(fh_expire_type, 2, u32) A(change, 3, u64) A(size, 4, u64) \
	A(link_support, 5, flag) A(symlink_support, 6, flag) A(named_attr, 7, flag) A(fsid, 8, fsid) \
	A(unique_handles, 9, flag) A(lease_time, 10, u32) A(rdattr_error, 11, u32) A(aclsupport, 13, u32) \
	A(cansettime, 15, flag) A(case_insensitive, 16, flag) A(case_preserving, 17, flag) \
	A(chown_restricted, 18, flag) A(filehandle, 19, fh4) A(fileid, 20, u64) A(files_avail, 21, u64) \
	A(files_free, 22, u64) A(files_total, 23, u64) A(homogeneous, 26, flag) A(maxfilesize, 27, u64) \
	A(maxlink, 28, u32) A(maxname, 29, u32) A(maxread, 30, u64) A(maxwrite, 31, u64) A(mode, 33, u32) \
	A(no_trunc, 34, flag) A(numlinks, 35, u32) A(owner, 36, name) A(owner_group, 37, name) \
	A(rawdev, 41, device) A(space_avail, 42, u64) A(space_free, 43, u64) A(space_total, 44, u64) \
	A(space_used, 45, u64) A(time_access, 47, time4) A(time_access_set, 48, set_time) \
	A(time_delta, 51, time4) A(time_metadata, 52, time4) A(time_modify, 53, time4) \
	A(time_modify_set, 54, set_time) A(mounted_on_fileid, 55, u64) A(fs_layout_types, 62, layouts) \
	A(suppattr_exclcreat, 75, bitmap) A(fs_charset_cap, 76, u32) A(clone_blksize, 77, u32) \
	A(change_attr_type, 79, u32) A(mode_umask, 81, mode_umask) A(xattr_support, 82, flag)

enum nfs4_attr_number {
#define A(name, number, kind) NFS4_ATTR_##name = (number),
	NFS4_ATTRS(A)
#undef A
};

#define NFS4_FIELD_fsid(name) struct nfs4_pair name;
#define NFS4_FIELD_device(name) struct nfs4_pair name;
#define NFS4_FIELD_time4(name) struct nfs4_time name;
#define NFS4_FIELD_set_time(name) struct nfs4_set_time name;
#define NFS4_FIELD_layouts(name) uint8_t name;
#define NFS4_FIELD_mode_umask(name) struct nfs4_mode_umask name;

struct nfs4_attrs {
	struct nfs4_bitmap mask; /* which of the fields are set */
#define A(name, number, kind) NFS4_FIELD_##kind(name)
	NFS4_ATTRS(A)
#undef A
};

static inline bool nfs4_has(const struct nfs4_bitmap *b, enum nfs4_attr_number n)
{
	return b->word[n / 32] >> n % 32 & 1;
}

static inline void nfs4_add(struct nfs4_bitmap *b, enum nfs4_attr_number n)
{
	b->word[n / 32] |= 1u << n % 32;
}

/* Those of a->mask that `want` has too and that are known here; x gets the values, and out->values points to
 * them. Without room x is bad. */
void nfs4_put_attrs(struct xdr_out *x, const struct nfs4_attrs *a, const struct nfs4_bitmap *want,
                    struct nfs4_fattr *out);
/* NFS4_OK; NFS4_ATTRNOTSUPP: one that is not known here; NFS4_BADXDR. */
MUST_CHECK enum nfs4_status nfs4_get_attrs(const struct nfs4_fattr *f, struct nfs4_attrs *a);
