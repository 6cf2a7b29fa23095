#include "access-server/nfs/wire/wire.h"
#include "common/base/mem.h"
#include "tests/support/nfs_codec.h"
#include "tests/unit/nfs/draw.h"

#include <criterion/criterion.h>

#define W(n) 0, 0, 0, (n)
#define MESSAGE_BYTES 16384

/* --- RFC 1813, byte by byte --- */

static void same(const struct xdr_out *x, const uint8_t *want, size_t len)
{
	cr_assert(!x->bad);
	cr_assert_eq(x->len, len);
	cr_assert_arr_eq(x->p, want, len);
}

Test(nfs3, lookup_has_the_form_of_the_standard)
{
	static const uint8_t args[] = {W(4), 0xde, 0xad, 0xbe, 0xef, W(5), 'v', 'm', '.', 'q', 'c', 0, 0, 0};
	static const uint8_t res[] = {
		W(0),                                            /* NFS3_OK */
		W(2), 7, 8, 0, 0,                                /* handle */
		W(1), W(1), 0, 0, 1, 0xa4, W(1), W(36), W(37),   /* attributes: REG, 0644, nlink, uid, gid */
		W(0), 0, 0, 0x10, 0, W(0), 0, 0, 0x20, 0,        /* size, used */
		W(0), W(0), W(0), W(9), W(0), W(77),             /* rdev, fsid, fileid */
		W(1), W(2), W(3), W(4), W(5), W(6),              /* times */
		W(0),                                            /* the directory's are not known */
	};
	uint8_t buf[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	union nfs3_args a = {.lookup = {{4, {0xde, 0xad, 0xbe, 0xef}}, {(const uint8_t *)"vm.qc", 5}}};
	struct nfs3_res r = {.status = NFS3_OK};

	nfs3_put_args(&x, NFS3_PROC_lookup, &a);
	same(&x, args, sizeof(args));
	r.lookup.file = (struct nfs3_fh){2, {7, 8}};
	r.lookup.attr.known = true;
	r.lookup.attr.attr = (struct nfs3_attr){
		.type = NFS3_REG, .mode = 0644, .nlink = 1, .uid = 36, .gid = 37, .size = 4096, .used = 8192,
		.fsid = 9, .fileid = 77, .atime = {1, 2}, .mtime = {3, 4}, .ctime = {5, 6}};
	x = xdr_out(buf, sizeof(buf));
	nfs3_put_res(&x, NFS3_PROC_lookup, &r);
	same(&x, res, sizeof(res));
}

Test(nfs3, write_has_the_form_of_the_standard)
{
	static const uint8_t args[] = {W(1), 5, 0, 0, 0, W(1), W(2), W(3), W(2), W(3), 'a', 'b', 'c', 0};
	static const uint8_t res[] = {
		W(0), W(1), W(0), W(9), W(1), W(2), W(3), W(4), /* before: size, mtime, ctime */
		W(0), W(3), W(2), 1, 2, 3, 4, 5, 6, 7, 8,       /* none after; count, committed, verifier */
	};
	struct xdr_in x = xdr_in(args, sizeof(args));
	uint8_t buf[256];
	struct xdr_out out = xdr_out(buf, sizeof(buf));
	union nfs3_args a;
	struct nfs3_res r = {.status = NFS3_OK};

	cr_assert(nfs3_get_args(&x, NFS3_PROC_write, &a));
	cr_assert(xdr_in_done(&x));
	cr_assert_eq(a.write.offset, 0x100000002);
	cr_assert_eq(a.write.count, 3);
	cr_assert_eq(a.write.stable, NFS3_FILE_SYNC);
	cr_assert_arr_eq(a.write.data.p, "abc", 3);
	r.write.wcc = (struct nfs3_wcc){true, 9, {1, 2}, {3, 4}, {0}};
	r.write.count = 3;
	r.write.committed = NFS3_FILE_SYNC;
	r.write.verifier = 0x0102030405060708;
	nfs3_put_res(&out, NFS3_PROC_write, &r);
	same(&out, res, sizeof(res));
}

Test(nfs3, directories_have_the_form_of_the_standard)
{
	static const uint8_t res[] = {
		W(0), W(0), W(0), W(8),                             /* OK, no attributes, verifier */
		W(1), W(0), W(1), W(1), '.', 0, 0, 0, W(0), W(3),   /* fileid 1, ".", cookie 3 */
		W(1), W(0), W(2), W(2), 'v', 'm', 0, 0, W(0), W(4),
		W(0), W(1),                                         /* no more entries, end */
	};
	uint8_t buf[256], entries[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf)), list = xdr_out(entries, sizeof(entries));
	struct nfs3_entry e = {.fileid = 1, .name = {(const uint8_t *)".", 1}, .cookie = 3}, back;
	struct nfs3_res r = {.status = NFS3_OK}, got;
	struct xdr_in in;

	cr_assert(nfs3_put_entry(&list, &e, false));
	e = (struct nfs3_entry){.fileid = 2, .name = {(const uint8_t *)"vm", 2}, .cookie = 4};
	cr_assert(nfs3_put_entry(&list, &e, false));
	r.readdir.verifier = 8;
	r.readdir.entries = (struct span){entries, (uint32_t)list.len};
	r.readdir.eof = true;
	nfs3_put_res(&x, NFS3_PROC_readdir, &r);
	same(&x, res, sizeof(res));

	in = xdr_in(res, sizeof(res));
	cr_assert(nfs3_get_res(&in, NFS3_PROC_readdir, &got));
	in = xdr_in(got.readdir.entries.p, got.readdir.entries.len);
	cr_assert(nfs3_get_entry(&in, &back, false));
	cr_assert_eq(back.cookie, 3);
	cr_assert(nfs3_get_entry(&in, &back, false));
	cr_assert_eq(back.fileid, 2);
	cr_assert_arr_eq(back.name.p, "vm", 2);
	cr_assert(!nfs3_get_entry(&in, &back, false));
}

/* An entry that does not fit leaves the list as it was. */
Test(nfs3, a_full_list_takes_no_part_of_an_entry)
{
	struct nfs3_entry e = {.fileid = 1, .name = {(const uint8_t *)"image.raw", 9}, .cookie = 3};
	uint8_t buf[100];
	struct xdr_out x = xdr_out(buf, sizeof(buf));

	cr_assert(nfs3_put_entry(&x, &e, false));
	cr_assert(nfs3_put_entry(&x, &e, false));
	cr_assert_eq(x.len, 72);
	cr_assert(!nfs3_put_entry(&x, &e, false));
	cr_assert(!x.bad);
	cr_assert_eq(x.len, 72);
}

/* --- drawn values --- */

struct message {
	uint8_t bytes[MESSAGE_BYTES];
	size_t len;
};

static void encode(struct message *m, enum nfs3_proc proc, const union nfs3_args *a, const struct nfs3_res *r)
{
	static uint8_t head[MESSAGE_BYTES];
	struct xdr_out x = xdr_out(head, sizeof(head));

	if (a)
		nfs3_put_args(&x, proc, a);
	else
		nfs3_put_res(&x, proc, r);
	cr_assert(!x.bad);
	m->len = xdr_out_bytes(&x);
	xdr_out_copy(&x, m->bytes);
}

/* Exactly its size on the heap: the sanitizer sees a read behind it. */
static bool decodes(const struct message *m, size_t len, enum nfs3_proc proc, bool args)
{
	uint8_t *exact = mem_dup(m->bytes, MAX(len, 1));
	struct xdr_in x = xdr_in(exact, len);
	union nfs3_args a;
	struct nfs3_res r;
	bool good = args ? nfs3_get_args(&x, proc, &a) : nfs3_get_res(&x, proc, &r);

	mem_free(exact);
	return good;
}

static void round_trip(struct random *rnd, enum nfs3_proc proc)
{
	static struct message m, again;
	union nfs3_args a, a2;
	struct nfs3_res r, r2;
	struct xdr_in x;

	draw_args(rnd, proc, &a);
	encode(&m, proc, &a, NULL);
	x = xdr_in(m.bytes, m.len);
	cr_assert(nfs3_get_args(&x, proc, &a2), "%s", nfs3_proc_name(proc));
	cr_assert(xdr_in_done(&x));
	encode(&again, proc, &a2, NULL);
	cr_assert_eq(m.len, again.len);
	cr_assert_arr_eq(m.bytes, again.bytes, m.len);
	for (size_t len = 0; len < m.len; len += 1 + m.len / 200)
		cr_assert(!decodes(&m, len, proc, true), "%s: %zu bytes", nfs3_proc_name(proc), len);

	draw_res(rnd, proc, &r);
	encode(&m, proc, NULL, &r);
	x = xdr_in(m.bytes, m.len);
	cr_assert(nfs3_get_res(&x, proc, &r2), "%s", nfs3_proc_name(proc));
	cr_assert(xdr_in_done(&x));
	encode(&again, proc, NULL, &r2);
	cr_assert_eq(m.len, again.len);
	cr_assert_arr_eq(m.bytes, again.bytes, m.len);
	for (size_t len = 0; len < m.len; len += 1 + m.len / 200)
		cr_assert(!decodes(&m, len, proc, false), "%s: %zu bytes", nfs3_proc_name(proc), len);
}

Test(nfs3, everything_comes_back_and_nothing_decodes_when_cut_off)
{
	struct random rnd;

	random_seed(&rnd, 5);
	for (unsigned i = 0; i < 150; i++)
		for (enum nfs3_proc proc = 0; proc < NFS3_PROC_MAX; proc++)
			round_trip(&rnd, proc);
}

/* Values that a field cannot have are errors, not values. */
Test(nfs3, refuses_values_out_of_range)
{
	static const uint8_t write[] = {W(0), W(0), W(0), W(0), W(3), W(0)}; /* stable_how */
	static const uint8_t fh[80] = {W(65)};
	static const uint8_t create[] = {W(0), W(0), W(3), W(0), W(0)};
	static const uint8_t flag[] = {W(0), W(0), W(0), W(2), W(0), W(0), W(0), W(0), W(0)};
	union nfs3_args a;
	struct xdr_in x = xdr_in(write, sizeof(write));

	cr_assert(!nfs3_get_args(&x, NFS3_PROC_write, &a));
	x = xdr_in(fh, sizeof(fh));
	cr_assert(!nfs3_get_args(&x, NFS3_PROC_getattr, &a));
	x = xdr_in(create, sizeof(create));
	cr_assert(!nfs3_get_args(&x, NFS3_PROC_create, &a));
	x = xdr_in(flag, sizeof(flag));
	cr_assert(!nfs3_get_args(&x, NFS3_PROC_mkdir, &a));
}

/* --- calls --- */

static struct nfs_call *make_call(uint32_t prog, uint32_t vers, uint32_t proc, size_t args)
{
	struct nfs_call *c = mem_new(sizeof(*c));
	struct xdr_out x = xdr_out(mem_new(256), 256);
	struct rpc_call rpc = {.xid = 5, .prog = prog, .vers = vers, .proc = proc};

	rpc_put_call(&x, &rpc);
	c->record = (struct record){.head = x.p, .head_bytes = (uint32_t)(x.len + args)};
	return c;
}

static void free_call(struct nfs_call *c)
{
	record_free(&c->record);
	mem_free(c);
}

static enum rpc_status status_of(uint32_t prog, uint32_t vers, uint32_t proc, size_t args)
{
	struct nfs_call *c = make_call(prog, vers, proc, args);
	struct rpc_reply r;
	enum rpc_status status = nfs_call_read(c, &r);

	cr_assert_eq(r.xid, 5);
	cr_assert_eq(r.status, status);
	if (status == RPC_PROG_MISMATCH)
		cr_assert(r.low == 3 && r.high == (prog == NFS3_PROGRAM ? 4 : 3));
	free_call(c);
	return status;
}

Test(nfs3, calls_to_what_is_not_there_have_their_answer)
{
	cr_assert_eq(status_of(NFS3_PROGRAM, 3, 0, 0), RPC_SUCCESS);
	cr_assert_eq(status_of(NFS3_PROGRAM, 3, 1, 4), RPC_SUCCESS, "an empty handle is one");
	cr_assert_eq(status_of(NFS3_PROGRAM, 3, 1, 3), RPC_GARBAGE_ARGS);
	cr_assert_eq(status_of(NFS3_PROGRAM, 3, 22, 0), RPC_PROC_UNAVAIL);
	cr_assert_eq(status_of(NFS3_PROGRAM, 2, 1, 0), RPC_PROG_MISMATCH);
	cr_assert_eq(status_of(NFS3_PROGRAM, 4, 0, 0), RPC_SUCCESS);
	cr_assert_eq(status_of(NFS3_PROGRAM, 4, 1, 12), RPC_SUCCESS, "an empty compound is one");
	cr_assert_eq(status_of(NFS3_PROGRAM, 4, 1, 8), RPC_GARBAGE_ARGS);
	cr_assert_eq(status_of(NFS3_PROGRAM, 4, 2, 0), RPC_PROC_UNAVAIL);
	cr_assert_eq(status_of(MOUNT3_PROGRAM, 3, 5, 0), RPC_SUCCESS);
	cr_assert_eq(status_of(MOUNT3_PROGRAM, 3, 1, 0), RPC_GARBAGE_ARGS);
	cr_assert_eq(status_of(MOUNT3_PROGRAM, 1, 1, 0), RPC_PROG_MISMATCH);
	cr_assert_eq(status_of(MOUNT3_PROGRAM, 3, 6, 0), RPC_PROC_UNAVAIL);
	cr_assert_eq(status_of(100021, 4, 1, 0), RPC_PROG_UNAVAIL);
}

/* The answer is one record: mark, header, results, the data from where it lies. */
Test(nfs3, an_answer_is_a_record)
{
	static uint8_t data[4096], all[8192];
	struct nfs_call *c = make_call(NFS3_PROGRAM, 3, NFS3_PROC_read, 16);
	uint8_t buf[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	struct xdr_in in;
	struct rpc_reply r;
	struct nfs3_res res;

	cr_assert_eq(nfs_call_read(c, &r), RPC_SUCCESS);
	memset(data, 7, sizeof(data));
	c->res.nfs3.read.count = sizeof(data);
	c->res.nfs3.read.data = (struct span){data, sizeof(data)};
	cr_assert(nfs_call_write(c, &x));
	cr_assert_eq(x.pieces_n, 1);
	cr_assert_eq(x.pieces[0].data.p, data);
	xdr_out_copy(&x, all);
	in = xdr_in(all, xdr_out_bytes(&x));
	cr_assert_eq(xdr_get_u32(&in), 0x80000000u + in.left);
	cr_assert(rpc_get_reply(&in, &r));
	cr_assert(nfs3_get_res(&in, NFS3_PROC_read, &res));
	cr_assert_eq(res.read.data.len, sizeof(data));
	cr_assert(xdr_in_done(&in));

	x = xdr_out(buf, sizeof(buf));
	c->status = RPC_SYSTEM_ERR;
	cr_assert(nfs_call_write(c, &x));
	cr_assert_eq(x.len, 28);
	free_call(c);
}
