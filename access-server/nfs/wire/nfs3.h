/* NFS version 3 (RFC 1813): the arguments and results of its 22 procedures, described once.
 *
 * The lists below generate the structs, and both directions of coding (nfs3.c): a server decodes arguments and
 * encodes results, a client encodes arguments and decodes results. Spans that were decoded point into the
 * message. Names and paths may be of any length and hold any bytes: the server judges them. */
#pragma once

#include "access-server/nfs/wire/xdr.h"

#define NFS3_PROGRAM 100003
#define NFS3_VERSION 3
#define NFS3_PORT 2049
#define NFS3_FH_BYTES_MAX 64

#define NFS3_STATUS_LIST(X) \
	X(OK, 0) X(PERM, 1) X(NOENT, 2) X(IO, 5) X(NXIO, 6) X(ACCES, 13) X(EXIST, 17) X(XDEV, 18) \
	X(NODEV, 19) X(NOTDIR, 20) X(ISDIR, 21) X(INVAL, 22) X(FBIG, 27) X(NOSPC, 28) X(ROFS, 30) \
	X(MLINK, 31) X(NAMETOOLONG, 63) X(NOTEMPTY, 66) X(DQUOT, 69) X(STALE, 70) X(REMOTE, 71) \
	X(BADHANDLE, 10001) X(NOT_SYNC, 10002) X(BAD_COOKIE, 10003) X(NOTSUPP, 10004) \
	X(TOOSMALL, 10005) X(SERVERFAULT, 10006) X(BADTYPE, 10007) X(JUKEBOX, 10008)

enum nfs3_status {
#define X(name, number) NFS3_##name = (number),
	NFS3_STATUS_LIST(X)
#undef X
};

enum nfs3_type { NFS3_REG = 1, NFS3_DIR, NFS3_BLK, NFS3_CHR, NFS3_LNK, NFS3_SOCK, NFS3_FIFO };
enum nfs3_access { /* ACCESS: asked for, and granted */
	NFS3_ACCESS_READ = 1, NFS3_ACCESS_LOOKUP = 2, NFS3_ACCESS_MODIFY = 4, NFS3_ACCESS_EXTEND = 8,
	NFS3_ACCESS_DELETE = 16, NFS3_ACCESS_EXECUTE = 32,
};
enum nfs3_stable { NFS3_UNSTABLE, NFS3_DATA_SYNC, NFS3_FILE_SYNC };
enum nfs3_create { NFS3_UNCHECKED, NFS3_GUARDED, NFS3_EXCLUSIVE };
enum nfs3_set_time { NFS3_TIME_KEEP, NFS3_TIME_SERVER, NFS3_TIME_CLIENT };
enum nfs3_properties { /* FSINFO */
	NFS3_FSF_LINK = 1, NFS3_FSF_SYMLINK = 2, NFS3_FSF_HOMOGENEOUS = 8, NFS3_FSF_CANSETTIME = 16,
};

struct nfs3_fh {
	uint32_t len;
	uint8_t data[NFS3_FH_BYTES_MAX];
};

struct nfs3_time {
	uint32_t sec, nsec;
};

struct nfs3_attr {
	uint32_t type, mode, nlink, uid, gid; /* type: enum nfs3_type */
	uint64_t size, used;
	uint32_t rdev_major, rdev_minor;
	uint64_t fsid, fileid;
	struct nfs3_time atime, mtime, ctime;
};

struct nfs3_post_attr { /* attributes after an operation, if they are known */
	bool known;
	struct nfs3_attr attr;
};

struct nfs3_post_fh {
	bool known;
	struct nfs3_fh fh;
};

struct nfs3_wcc { /* attributes before and after an operation, if they are known */
	bool before_known;
	uint64_t size;
	struct nfs3_time mtime, ctime;
	struct nfs3_post_attr after;
};

struct nfs3_sattr {
	bool set_mode, set_uid, set_gid, set_size;
	uint32_t mode, uid, gid;
	uint64_t size;
	enum nfs3_set_time set_atime, set_mtime;
	struct nfs3_time atime, mtime; /* NFS3_TIME_CLIENT */
	int64_t atime_sec, mtime_sec;  /* added to them; from version 4, whose seconds have 64 bits */
};

struct nfs3_guard { /* SETATTR: change nothing unless this is still the ctime */
	bool check;
	struct nfs3_time ctime;
};

struct nfs3_how { /* CREATE */
	enum nfs3_create mode;
	struct nfs3_sattr attr;  /* for EXCLUSIVE the mode alone, which only version 4 brings */
	uint64_t verifier;       /* only for EXCLUSIVE */
};

struct nfs3_node { /* MKNOD */
	uint32_t type;           /* enum nfs3_type; `attr` is used with BLK, CHR, SOCK, FIFO */
	struct nfs3_sattr attr;
	uint32_t major, minor;   /* BLK, CHR */
};

/* Fields X(kind, name). Kinds beside the structs above: u32 u64; flag: bool; name: a span; data: a span that is
 * not copied; list, list_plus: encoded entries (nfs3_put_entry(), nfs3_get_entry()). Eight opaque bytes, as
 * verifiers are, are a u64. */
#define NFS3_NONE(X)
#define NFS3_A_FILE(X) X(fh, file)
#define NFS3_A_NAME(X) X(fh, dir) X(name, name)
#define NFS3_A_SETATTR(X) X(fh, file) X(sattr, attr) X(guard, guard)
#define NFS3_A_ACCESS(X) X(fh, file) X(u32, access)
#define NFS3_A_READ(X) X(fh, file) X(u64, offset) X(u32, count)
#define NFS3_A_WRITE(X) X(fh, file) X(u64, offset) X(u32, count) X(stable, stable) X(data, data)
#define NFS3_A_CREATE(X) X(fh, dir) X(name, name) X(how, how)
#define NFS3_A_MKDIR(X) X(fh, dir) X(name, name) X(sattr, attr)
#define NFS3_A_SYMLINK(X) X(fh, dir) X(name, name) X(sattr, attr) X(name, target)
#define NFS3_A_MKNOD(X) X(fh, dir) X(name, name) X(node, node)
#define NFS3_A_RENAME(X) X(fh, from_dir) X(name, from_name) X(fh, to_dir) X(name, to_name)
#define NFS3_A_LINK(X) X(fh, file) X(fh, dir) X(name, name)
/* count limits the whole result, dir_count the part without attributes; verifier belongs to the cookie. */
#define NFS3_A_READDIR(X) X(fh, dir) X(u64, cookie) X(u64, verifier) X(u32, count)
#define NFS3_A_READDIRPLUS(X) X(fh, dir) X(u64, cookie) X(u64, verifier) X(u32, dir_count) X(u32, count)
#define NFS3_A_COMMIT(X) X(fh, file) X(u64, offset) X(u32, count)

#define NFS3_R_ATTR(X) X(attr, attr)
#define NFS3_R_POST(X) X(post_attr, attr)
#define NFS3_R_WCC(X) X(wcc, wcc)
#define NFS3_R_LOOKUP(X) X(fh, file) X(post_attr, attr) X(post_attr, dir_attr)
#define NFS3_R_LOOKUP_NO(X) X(post_attr, dir_attr)
#define NFS3_R_ACCESS(X) X(post_attr, attr) X(u32, access)
#define NFS3_R_READLINK(X) X(post_attr, attr) X(name, target)
#define NFS3_R_READ(X) X(post_attr, attr) X(u32, count) X(flag, eof) X(data, data)
#define NFS3_R_WRITE(X) X(wcc, wcc) X(u32, count) X(stable, committed) X(u64, verifier)
#define NFS3_R_MADE(X) X(post_fh, file) X(post_attr, attr) X(wcc, wcc) /* wcc describes the directory. */
#define NFS3_R_RENAME(X) X(wcc, from_wcc) X(wcc, to_wcc)
#define NFS3_R_LINK(X) X(post_attr, attr) X(wcc, wcc)
#define NFS3_R_READDIR(X) X(post_attr, attr) X(u64, verifier) X(list, entries) X(flag, eof)
#define NFS3_R_READDIRPLUS(X) X(post_attr, attr) X(u64, verifier) X(list_plus, entries) X(flag, eof)
#define NFS3_R_FSSTAT(X) \
	X(post_attr, attr) X(u64, total_bytes) X(u64, free_bytes) X(u64, avail_bytes) X(u64, total_files) \
	X(u64, free_files) X(u64, avail_files) X(u32, constant_sec)
#define NFS3_R_FSINFO(X) \
	X(post_attr, attr) X(u32, read_max) X(u32, read_best) X(u32, read_multiple) X(u32, write_max) \
	X(u32, write_best) X(u32, write_multiple) X(u32, readdir_best) X(u64, file_bytes_max) \
	X(time, time_delta) X(u32, properties)
#define NFS3_R_PATHCONF(X) \
	X(post_attr, attr) X(u32, link_max) X(u32, name_max) X(flag, no_trunc) X(flag, chown_restricted) \
	X(flag, case_insensitive) X(flag, case_preserving)
#define NFS3_R_COMMIT(X) X(wcc, wcc) X(u64, verifier)

/* P(name, number, arguments, results of OK, results of any other status). NULL has no status. */
#define NFS3_PROCS(P) \
	P(getattr, 1, NFS3_A_FILE, NFS3_R_ATTR, NFS3_NONE) \
	P(setattr, 2, NFS3_A_SETATTR, NFS3_R_WCC, NFS3_R_WCC) \
	P(lookup, 3, NFS3_A_NAME, NFS3_R_LOOKUP, NFS3_R_LOOKUP_NO) \
	P(access, 4, NFS3_A_ACCESS, NFS3_R_ACCESS, NFS3_R_POST) \
	P(readlink, 5, NFS3_A_FILE, NFS3_R_READLINK, NFS3_R_POST) \
	P(read, 6, NFS3_A_READ, NFS3_R_READ, NFS3_R_POST) \
	P(write, 7, NFS3_A_WRITE, NFS3_R_WRITE, NFS3_R_WCC) \
	P(create, 8, NFS3_A_CREATE, NFS3_R_MADE, NFS3_R_WCC) \
	P(mkdir, 9, NFS3_A_MKDIR, NFS3_R_MADE, NFS3_R_WCC) \
	P(symlink, 10, NFS3_A_SYMLINK, NFS3_R_MADE, NFS3_R_WCC) \
	P(mknod, 11, NFS3_A_MKNOD, NFS3_R_MADE, NFS3_R_WCC) \
	P(remove, 12, NFS3_A_NAME, NFS3_R_WCC, NFS3_R_WCC) \
	P(rmdir, 13, NFS3_A_NAME, NFS3_R_WCC, NFS3_R_WCC) \
	P(rename, 14, NFS3_A_RENAME, NFS3_R_RENAME, NFS3_R_RENAME) \
	P(link, 15, NFS3_A_LINK, NFS3_R_LINK, NFS3_R_LINK) \
	P(readdir, 16, NFS3_A_READDIR, NFS3_R_READDIR, NFS3_R_POST) \
	P(readdirplus, 17, NFS3_A_READDIRPLUS, NFS3_R_READDIRPLUS, NFS3_R_POST) \
	P(fsstat, 18, NFS3_A_FILE, NFS3_R_FSSTAT, NFS3_R_POST) \
	P(fsinfo, 19, NFS3_A_FILE, NFS3_R_FSINFO, NFS3_R_POST) \
	P(pathconf, 20, NFS3_A_FILE, NFS3_R_PATHCONF, NFS3_R_POST) \
	P(commit, 21, NFS3_A_COMMIT, NFS3_R_COMMIT, NFS3_R_WCC)

enum nfs3_proc {
	NFS3_PROC_null,
#define P(name, number, args, ok, no) NFS3_PROC_##name = (number),
	NFS3_PROCS(P)
#undef P
	NFS3_PROC_MAX,
};

#define NFS3_FIELD_u32(name) uint32_t name;
#define NFS3_FIELD_u64(name) uint64_t name;
#define NFS3_FIELD_flag(name) bool name;
#define NFS3_FIELD_stable(name) enum nfs3_stable name;
#define NFS3_FIELD_name(name) struct span name;
#define NFS3_FIELD_data(name) struct span name;
#define NFS3_FIELD_list(name) struct span name;
#define NFS3_FIELD_list_plus(name) struct span name;
#define NFS3_FIELD_fh(name) struct nfs3_fh name;
#define NFS3_FIELD_time(name) struct nfs3_time name;
#define NFS3_FIELD_attr(name) struct nfs3_attr name;
#define NFS3_FIELD_post_attr(name) struct nfs3_post_attr name;
#define NFS3_FIELD_post_fh(name) struct nfs3_post_fh name;
#define NFS3_FIELD_wcc(name) struct nfs3_wcc name;
#define NFS3_FIELD_sattr(name) struct nfs3_sattr name;
#define NFS3_FIELD_guard(name) struct nfs3_guard name;
#define NFS3_FIELD_how(name) struct nfs3_how name;
#define NFS3_FIELD_node(name) struct nfs3_node name;
#define NFS3_FIELD(kind, name) NFS3_FIELD_##kind(name)

/* args.lookup.name, res.lookup.attr ... */
union nfs3_args {
#define P(name, number, args, ok, no) struct { args(NFS3_FIELD) } name;
	NFS3_PROCS(P)
#undef P
};

struct nfs3_res {
	enum nfs3_status status;
	union {
#define P(name, number, args, ok, no) struct { ok(NFS3_FIELD) } name;
		NFS3_PROCS(P)
#undef P
	};
};

const char *nfs3_proc_name(uint32_t proc); /* such as "getattr"; NULL: no such procedure */

/* False: the message does not have these arguments (GARBAGE_ARGS). */
MUST_CHECK bool nfs3_get_args(struct xdr_in *x, enum nfs3_proc proc, union nfs3_args *a);
void nfs3_put_res(struct xdr_out *x, enum nfs3_proc proc, const struct nfs3_res *r);

/* A directory entry. READDIR has no attributes and no handle. */
struct nfs3_entry {
	uint64_t fileid;
	struct span name;
	uint64_t cookie;             /* READDIR continues after this entry if it gets this cookie */
	struct nfs3_post_attr attr;  /* READDIRPLUS */
	struct nfs3_post_fh fh;
};
/* Appends an entry to `entries`. False: there is not enough room, and x did not change. */
bool nfs3_put_entry(struct xdr_out *x, const struct nfs3_entry *e, bool plus);
/* Takes the next entry from `entries`. False: there are no more. */
bool nfs3_get_entry(struct xdr_in *x, struct nfs3_entry *e, bool plus);

/* For record_rx_init(): finds the data of a WRITE in calls. */
bool nfs3_look_call(void *ctx, struct span start, uint32_t *at, uint32_t *len);
