/* Arguments and results of NFS procedures and operations with drawn values. */
#pragma once

#include "access-server/nfs/wire/nfs3.h"
#include "access-server/nfs/wire/nfs4_attrs.h"
#include "common/base/random.h"

/* Their spans are good until the next call. */
void draw_args(struct random *r, enum nfs3_proc proc, union nfs3_args *a);
void draw_res(struct random *r, enum nfs3_proc proc, struct nfs3_res *res);
void draw4_args(struct random *r, enum nfs4_op op, union nfs4_args *a);
void draw4_res(struct random *r, enum nfs4_op op, struct nfs4_res *res);
void draw4_attrs(struct random *r, struct nfs4_attrs *a);
