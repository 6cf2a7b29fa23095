/* NFS 4.1 and 4.2 (RFC 8881, RFC 7862): COMPOUND and its operations, described once, as nfs3.h does it.
 *
 * The operations are those that Linux and ESXi use with a server that has no delegations and no layouts. A
 * server takes one after the other from the call, and answers each before it looks at the next. Spans that
 * were decoded point into the message. Attributes: nfs4_attrs.h. */
#pragma once

#include "access-server/nfs/wire/nfs3.h"
#include "access-server/nfs/wire/nfs4_status.h"

#define NFS4_VERSION 4
#define NFS4_PROC_NULL 0
#define NFS4_PROC_COMPOUND 1
#define NFS4_MINOR_MIN 1
#define NFS4_MINOR_MAX 2
#define NFS4_FH_BYTES_MAX 128
#define NFS4_OPAQUE_BYTES_MAX 1024 /* of owners */
#define NFS4_BITMAP_WORDS 3

struct nfs4_fh {
	uint32_t len;
	uint8_t data[NFS4_FH_BYTES_MAX];
};

struct nfs4_bitmap {
	uint32_t word[NFS4_BITMAP_WORDS]; /* attribute n: bit n % 32 of word n / 32 */
};

struct nfs4_fattr {
	struct nfs4_bitmap mask;
	struct span values;      /* encoded: nfs4_put_attrs(), nfs4_get_attrs() */
};

struct nfs4_stateid {
	uint32_t seqid;
	uint8_t other[12];
};

struct nfs4_session_id {
	uint8_t data[16];
};

struct nfs4_change { /* of a directory */
	bool atomic;
	uint64_t before, after;
};

struct nfs4_owner { /* of an open, or of locks */
	uint64_t client;
	struct span owner;
};

enum nfs4_share { NFS4_SHARE_READ = 1, NFS4_SHARE_WRITE = 2 };

enum nfs4_create_mode {
	NFS4_CREATE_NO, NFS4_CREATE_UNCHECKED, NFS4_CREATE_GUARDED, NFS4_CREATE_EXCLUSIVE, /* verifier alone */
	NFS4_CREATE_EXCLUSIVE_ATTR,
};
struct nfs4_how { /* OPEN */
	enum nfs4_create_mode mode;
	uint64_t verifier;
	struct nfs4_fattr attr;
};

enum nfs4_claim_type {
	NFS4_CLAIM_NULL, NFS4_CLAIM_PREVIOUS, NFS4_CLAIM_DELEGATE_CUR, NFS4_CLAIM_DELEGATE_PREV, NFS4_CLAIM_FH,
	NFS4_CLAIM_DELEG_CUR_FH, NFS4_CLAIM_DELEG_PREV_FH,
};
struct nfs4_claim { /* OPEN: which file, and by what right */
	enum nfs4_claim_type type;
	uint32_t delegation;          /* PREVIOUS */
	struct nfs4_stateid stateid;  /* DELEGATE_CUR, DELEG_CUR_FH */
	struct span name;             /* NULL, DELEGATE_CUR, DELEGATE_PREV: in the current directory */
};

struct nfs4_node { /* CREATE: anything but a file */
	uint32_t type;                /* enum nfs3_type */
	struct span target;           /* LNK */
	uint32_t major, minor;        /* BLK, CHR */
};

enum nfs4_lock_type { NFS4_LOCK_READ = 1, NFS4_LOCK_WRITE, NFS4_LOCK_READ_WAITING, NFS4_LOCK_WRITE_WAITING };
struct nfs4_locker { /* LOCK: the first one of an owner comes with the open that it belongs to */
	bool first;
	uint32_t open_seqid, lock_seqid;
	struct nfs4_stateid stateid;  /* first: of the open; else of the locks */
	struct nfs4_owner owner;      /* first */
};

struct nfs4_denied { /* the lock that is in the way */
	uint64_t offset, length;
	uint32_t type;
	struct nfs4_owner owner;
};

struct nfs4_channel {
	uint32_t header_pad, request_max, response_max, cached_max, ops_max, requests_max;
	bool rdma;
	uint32_t rdma_ird;
};

struct nfs4_program { /* what the other end is, for people */
	bool known;
	struct span domain, name;
	uint64_t sec;
	uint32_t nsec;
};

enum nfs4_protect { NFS4_PROTECT_NONE, NFS4_PROTECT_MACH_CRED, NFS4_PROTECT_SSV };

#define NFS4_FLAVORS_MAX 8
struct nfs4_flavors {
	uint32_t n;
	uint32_t flavor[NFS4_FLAVORS_MAX];
};

/* Fields X(kind, name): kinds of nfs3.h, or a struct above. stateids, words: encoded, 16 and 4 bytes each;
 * sec: what a server would need to call back, encoded; protect: its details are skipped. */
#define NFS4_NONE(X)
#define NFS4_X_STATEID(X) X(stateid, stateid)
#define NFS4_X_NAME(X) X(name, name)
#define NFS4_X_CHANGE(X) X(change, change)
#define NFS4_X_FATTR(X) X(fattr, attr)
#define NFS4_X_FH(X) X(fh4, fh)
#define NFS4_X_CLIENT(X) X(u64, client)
#define NFS4_X_SESSION(X) X(session, session)
#define NFS4_X_FLAVORS(X) X(flavors, flavors)
#define NFS4_X_RANGE(X) X(stateid, stateid) X(u64, offset) X(u64, length)
#define NFS4_X_DENIED(X) X(denied, denied)
#define NFS4_A_ACCESS(X) X(u32, access)
#define NFS4_R_ACCESS(X) X(u32, supported) X(u32, access)
#define NFS4_A_CLOSE(X) X(u32, seqid) X(stateid, stateid)
#define NFS4_A_COMMIT(X) X(u64, offset) X(u32, count)
#define NFS4_R_COMMIT(X) X(u64, verifier)
#define NFS4_A_CREATE(X) X(node4, node) X(name, name) X(fattr, attr)
#define NFS4_R_CREATE(X) X(change, change) X(bitmap, set)
#define NFS4_A_GETATTR(X) X(bitmap, mask)
#define NFS4_A_LOCK(X) X(u32, type) X(flag, reclaim) X(u64, offset) X(u64, length) X(locker, locker)
#define NFS4_A_LOCKT(X) X(u32, type) X(u64, offset) X(u64, length) X(owner, owner)
#define NFS4_A_LOCKU(X) X(u32, type) X(u32, seqid) X(stateid, stateid) X(u64, offset) X(u64, length)
#define NFS4_A_OPEN(X) \
	X(u32, seqid) X(u32, access) X(u32, deny) X(owner, owner) X(how4, how) X(claim, claim)
/* no_delegation: none is given, whatever was wanted. */
#define NFS4_R_OPEN(X) \
	X(stateid, stateid) X(change, change) X(u32, flags) X(bitmap, set) X(no_delegation, delegation)
#define NFS4_A_DOWNGRADE(X) X(stateid, stateid) X(u32, seqid) X(u32, access) X(u32, deny)
#define NFS4_A_READ(X) X(stateid, stateid) X(u64, offset) X(u32, count)
#define NFS4_R_READ(X) X(flag, eof) X(data, data)
/* entries: nfs4_put_entry(), nfs4_get_entry() */
#define NFS4_A_READDIR(X) X(u64, cookie) X(u64, verifier) X(u32, dir_count) X(u32, count) X(bitmap, mask)
#define NFS4_R_READDIR(X) X(u64, verifier) X(list4, entries) X(flag, eof)
#define NFS4_R_READLINK(X) X(name, target)
#define NFS4_A_RENAME(X) X(name, from_name) X(name, to_name) /* saved and current directory */
#define NFS4_R_RENAME(X) X(change, from_change) X(change, to_change)
#define NFS4_A_SETATTR(X) X(stateid, stateid) X(fattr, attr)
#define NFS4_R_SETATTR(X) X(bitmap, set)
#define NFS4_A_WRITE(X) X(stateid, stateid) X(u64, offset) X(stable, stable) X(data, data)
#define NFS4_R_WRITE(X) X(u32, count) X(stable, committed) X(u64, verifier)
#define NFS4_A_BACKCHANNEL(X) X(u32, program) X(sec, sec)
#define NFS4_X_BIND(X) X(session, session) X(u32, direction) X(flag, rdma)
#define NFS4_A_EXCHANGE_ID(X) \
	X(u64, verifier) X(name, owner) X(u32, flags) X(protect, protect) X(program, client)
#define NFS4_R_EXCHANGE_ID(X) \
	X(u64, client) X(u32, sequence) X(u32, flags) X(protect, protect) X(u64, server_minor) \
	X(name, server_major) X(name, scope) X(program, server)
#define NFS4_A_CREATE_SESSION(X) \
	X(u64, client) X(u32, sequence) X(u32, flags) X(channel, fore) X(channel, back) X(u32, program) \
	X(sec, sec)
#define NFS4_R_CREATE_SESSION(X) \
	X(session, session) X(u32, sequence) X(u32, flags) X(channel, fore) X(channel, back)
#define NFS4_A_SECINFO_NO_NAME(X) X(u32, style)
#define NFS4_A_SEQUENCE(X) X(session, session) X(u32, sequence) X(u32, slot) X(u32, slot_max) X(flag, cache)
#define NFS4_R_SEQUENCE(X) \
	X(session, session) X(u32, sequence) X(u32, slot) X(u32, slot_max) X(u32, slot_target) X(u32, flags)
#define NFS4_A_TEST_STATEID(X) X(stateids, stateids)
#define NFS4_R_TEST_STATEID(X) X(words, statuses)
#define NFS4_A_RECLAIM_COMPLETE(X) X(flag, one_fs)
#define NFS4_A_SEEK(X) X(stateid, stateid) X(u64, offset) X(u32, what) /* 0: data, 1: a hole */
#define NFS4_R_SEEK(X) X(flag, eof) X(u64, offset)

/* P(name, number, arguments, results of OK, results of some other status) */
#define NFS4_OPS(P) \
	P(access, 3, NFS4_A_ACCESS, NFS4_R_ACCESS, NFS4_NONE) \
	P(close, 4, NFS4_A_CLOSE, NFS4_X_STATEID, NFS4_NONE) \
	P(commit, 5, NFS4_A_COMMIT, NFS4_R_COMMIT, NFS4_NONE) \
	P(create, 6, NFS4_A_CREATE, NFS4_R_CREATE, NFS4_NONE) \
	P(delegreturn, 8, NFS4_X_STATEID, NFS4_NONE, NFS4_NONE) \
	P(getattr, 9, NFS4_A_GETATTR, NFS4_X_FATTR, NFS4_NONE) \
	P(getfh, 10, NFS4_NONE, NFS4_X_FH, NFS4_NONE) \
	P(link, 11, NFS4_X_NAME, NFS4_X_CHANGE, NFS4_NONE) \
	P(lock, 12, NFS4_A_LOCK, NFS4_X_STATEID, NFS4_X_DENIED) \
	P(lockt, 13, NFS4_A_LOCKT, NFS4_NONE, NFS4_X_DENIED) \
	P(locku, 14, NFS4_A_LOCKU, NFS4_X_STATEID, NFS4_NONE) \
	P(lookup, 15, NFS4_X_NAME, NFS4_NONE, NFS4_NONE) \
	P(lookupp, 16, NFS4_NONE, NFS4_NONE, NFS4_NONE) \
	P(nverify, 17, NFS4_X_FATTR, NFS4_NONE, NFS4_NONE) \
	P(open, 18, NFS4_A_OPEN, NFS4_R_OPEN, NFS4_NONE) \
	P(open_downgrade, 21, NFS4_A_DOWNGRADE, NFS4_X_STATEID, NFS4_NONE) \
	P(putfh, 22, NFS4_X_FH, NFS4_NONE, NFS4_NONE) \
	P(putpubfh, 23, NFS4_NONE, NFS4_NONE, NFS4_NONE) \
	P(putrootfh, 24, NFS4_NONE, NFS4_NONE, NFS4_NONE) \
	P(read, 25, NFS4_A_READ, NFS4_R_READ, NFS4_NONE) \
	P(readdir, 26, NFS4_A_READDIR, NFS4_R_READDIR, NFS4_NONE) \
	P(readlink, 27, NFS4_NONE, NFS4_R_READLINK, NFS4_NONE) \
	P(remove, 28, NFS4_X_NAME, NFS4_X_CHANGE, NFS4_NONE) \
	P(rename, 29, NFS4_A_RENAME, NFS4_R_RENAME, NFS4_NONE) \
	P(restorefh, 31, NFS4_NONE, NFS4_NONE, NFS4_NONE) \
	P(savefh, 32, NFS4_NONE, NFS4_NONE, NFS4_NONE) \
	P(secinfo, 33, NFS4_X_NAME, NFS4_X_FLAVORS, NFS4_NONE) \
	P(setattr, 34, NFS4_A_SETATTR, NFS4_NONE, NFS4_R_SETATTR) \
	P(verify, 37, NFS4_X_FATTR, NFS4_NONE, NFS4_NONE) \
	P(write, 38, NFS4_A_WRITE, NFS4_R_WRITE, NFS4_NONE) \
	P(backchannel_ctl, 40, NFS4_A_BACKCHANNEL, NFS4_NONE, NFS4_NONE) \
	P(bind_conn_to_session, 41, NFS4_X_BIND, NFS4_X_BIND, NFS4_NONE) \
	P(exchange_id, 42, NFS4_A_EXCHANGE_ID, NFS4_R_EXCHANGE_ID, NFS4_NONE) \
	P(create_session, 43, NFS4_A_CREATE_SESSION, NFS4_R_CREATE_SESSION, NFS4_NONE) \
	P(destroy_session, 44, NFS4_X_SESSION, NFS4_NONE, NFS4_NONE) \
	P(free_stateid, 45, NFS4_X_STATEID, NFS4_NONE, NFS4_NONE) \
	P(secinfo_no_name, 52, NFS4_A_SECINFO_NO_NAME, NFS4_X_FLAVORS, NFS4_NONE) \
	P(sequence, 53, NFS4_A_SEQUENCE, NFS4_R_SEQUENCE, NFS4_NONE) \
	P(test_stateid, 55, NFS4_A_TEST_STATEID, NFS4_R_TEST_STATEID, NFS4_NONE) \
	P(destroy_clientid, 57, NFS4_X_CLIENT, NFS4_NONE, NFS4_NONE) \
	P(reclaim_complete, 58, NFS4_A_RECLAIM_COMPLETE, NFS4_NONE, NFS4_NONE) \
	P(allocate, 59, NFS4_X_RANGE, NFS4_NONE, NFS4_NONE) \
	P(deallocate, 62, NFS4_X_RANGE, NFS4_NONE, NFS4_NONE) \
	P(seek, 69, NFS4_A_SEEK, NFS4_R_SEEK, NFS4_NONE)

enum nfs4_op {
#define P(name, number, args, ok, no) NFS4_OP_##name = (number),
	NFS4_OPS(P)
#undef P
	NFS4_OP_ILLEGAL = 10044,
};

#define NFS4_FIELD_fh4(name) struct nfs4_fh name;
#define NFS4_FIELD_u32(name) uint32_t name;
#define NFS4_FIELD_u64(name) uint64_t name;
#define NFS4_FIELD_flag(name) bool name;
#define NFS4_FIELD_stable(name) enum nfs3_stable name;
#define NFS4_FIELD_name(name) struct span name;
#define NFS4_FIELD_data(name) struct span name;
#define NFS4_FIELD_list4(name) struct span name;
#define NFS4_FIELD_stateids(name) struct span name;
#define NFS4_FIELD_words(name) struct span name;
#define NFS4_FIELD_sec(name) struct span name;
#define NFS4_FIELD_bitmap(name) struct nfs4_bitmap name;
#define NFS4_FIELD_fattr(name) struct nfs4_fattr name;
#define NFS4_FIELD_stateid(name) struct nfs4_stateid name;
#define NFS4_FIELD_session(name) struct nfs4_session_id name;
#define NFS4_FIELD_change(name) struct nfs4_change name;
#define NFS4_FIELD_owner(name) struct nfs4_owner name;
#define NFS4_FIELD_how4(name) struct nfs4_how name;
#define NFS4_FIELD_claim(name) struct nfs4_claim name;
#define NFS4_FIELD_no_delegation(name) uint32_t name;
#define NFS4_FIELD_node4(name) struct nfs4_node name;
#define NFS4_FIELD_locker(name) struct nfs4_locker name;
#define NFS4_FIELD_denied(name) struct nfs4_denied name;
#define NFS4_FIELD_channel(name) struct nfs4_channel name;
#define NFS4_FIELD_program(name) struct nfs4_program name;
#define NFS4_FIELD_protect(name) enum nfs4_protect name;
#define NFS4_FIELD_flavors(name) struct nfs4_flavors name;
#define NFS4_FIELD(kind, name) NFS4_FIELD_##kind(name)

union nfs4_args {
#define P(name, number, args, ok, no) struct { args(NFS4_FIELD) } name;
	NFS4_OPS(P)
#undef P
};

struct nfs4_res {
	enum nfs4_status status;
	union {
#define P(name, number, args, ok, no) struct { ok(NFS4_FIELD) no(NFS4_FIELD) } name;
		NFS4_OPS(P)
#undef P
	};
};

/* Whether a result has the fields of its list `no`. Most have none unless they are OK. */
static inline bool nfs4_has_no(uint32_t op, enum nfs4_status status)
{
	return op == NFS4_OP_setattr || ((op == NFS4_OP_lock || op == NFS4_OP_lockt) && status == NFS4_DENIED);
}

#define NFS4_TAG_BYTES_MAX 1024

struct nfs4_compound {
	struct span tag;          /* comes back in the answer */
	uint32_t minor, ops;      /* ops: how many follow */
};

MUST_CHECK bool nfs4_get_compound(struct xdr_in *x, struct nfs4_compound *c);
/* The next operation. Not OK: the compound ends with this status as the operation's, and its number is *op:
 * ILLEGAL, NOTSUPP, BADXDR. */
MUST_CHECK enum nfs4_status nfs4_get_op(struct xdr_in *x, uint32_t minor, uint32_t *op, union nfs4_args *a);

struct nfs4_answer {
	size_t status_at, ops_at; /* filled in at the end */
	uint32_t ops;
};
void nfs4_answer_begin(struct xdr_out *x, struct nfs4_answer *a, struct span tag);
void nfs4_put_res(struct xdr_out *x, struct nfs4_answer *a, uint32_t op, const struct nfs4_res *r);
void nfs4_answer_end(struct xdr_out *x, const struct nfs4_answer *a, enum nfs4_status last);

struct nfs4_entry {
	uint64_t cookie;
	struct span name;
	struct nfs4_fattr attr;
};
/* Adds one to what becomes `entries`. False: it has no room, and x is as before. */
bool nfs4_put_entry(struct xdr_out *x, const struct nfs4_entry *e);
bool nfs4_get_entry(struct xdr_in *x, struct nfs4_entry *e); /* of `entries`; false: no more */

/* record_look function: the data of the first WRITE of a call. */
bool nfs4_look_call(void *ctx, struct span start, uint32_t *at, uint32_t *len);
