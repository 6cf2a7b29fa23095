/* Arguments and results of NFS procedures with drawn values. */
#pragma once

#include "access-server/nfs/wire/nfs3.h"
#include "common/base/random.h"

/* Their spans are good until the next call. */
void draw_args(struct random *r, enum nfs3_proc proc, union nfs3_args *a);
void draw_res(struct random *r, enum nfs3_proc proc, struct nfs3_res *res);
