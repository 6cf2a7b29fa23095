/* MOUNT version 3 (RFC 1813, appendix I): gives clients the file handle for a path, and answers showmount. */
#pragma once

#include "access-server/nfs/wire/nfs3.h"

#define MOUNT3_PROGRAM 100005
#define MOUNT3_VERSION 3
#define MOUNT3_PATH_BYTES_MAX 1024
#define MOUNT3_NAME_BYTES_MAX 255
#define MOUNT3_FLAVORS_MAX 8

enum mount3_proc {
	MOUNT3_PROC_null, MOUNT3_PROC_mnt, MOUNT3_PROC_dump, MOUNT3_PROC_umnt, MOUNT3_PROC_umntall,
	MOUNT3_PROC_export, MOUNT3_PROC_MAX,
};

enum mount3_status {
	MOUNT3_OK = 0, MOUNT3_PERM = 1, MOUNT3_NOENT = 2, MOUNT3_IO = 5, MOUNT3_ACCES = 13, MOUNT3_NOTDIR = 20,
	MOUNT3_INVAL = 22, MOUNT3_NAMETOOLONG = 63, MOUNT3_NOTSUPP = 10004, MOUNT3_SERVERFAULT = 10006,
};

struct mount3_args {
	struct span path;  /* MNT, UMNT */
};

struct mount3_res {
	enum mount3_status status;    /* MNT */
	struct nfs3_fh fh;
	uint32_t flavors_n;           /* enum rpc_flavor: how calls may be authenticated */
	uint32_t flavors[MOUNT3_FLAVORS_MAX];
	struct span list;             /* DUMP, EXPORT: encoded entries */
};

MUST_CHECK bool mount3_get_args(struct xdr_in *x, enum mount3_proc proc, struct mount3_args *a);
void mount3_put_res(struct xdr_out *x, enum mount3_proc proc, const struct mount3_res *r);

/* Appends an entry to the `list` of EXPORT: a directory and who may mount it: `groups`, each a host or a
 * prefix; without any, everybody may. */
void mount3_put_export(struct xdr_out *x, struct span dir, const struct span *groups, unsigned n);
