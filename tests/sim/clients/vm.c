/* The guest's calls, and what they add to its history. */
#include <sys/stat.h>

#include "common/base/mem.h"
#include "tests/sim/clients/content.h"
#include "tests/sim/clients/vm_internal.h"
#include "tests/sim/scenarios/stage.h"

#define CONTENT_FILE(file) (FILES_MAX + (file))

struct vm vm;
struct cut_history vm_history;

uint64_t vm_group(void)
{
	return vm.dir;
}

uint64_t vm_ino(uint32_t file)
{
	return vm.ino[file];
}

struct vm_counts vm_counts(void)
{
	return vm.counts;
}

enum vm_state vm_state(void)
{
	return vm.now->thread[0].cl->dead ? VM_DOWN : vm.now->state;
}

unsigned vm_site(void)
{
	return vm.now->host->site;
}

struct later {
	struct node_event ev;
	void (*run)(void *ctx);
	void *ctx;
};

static void run_later(struct node *n UNUSED, struct node_event *ev)
{
	((struct later *)ev)->run(((struct later *)ev)->ctx);
}

void vm_later(struct node *n, nsec_t delay, void (*run)(void *ctx), void *ctx)
{
	struct later *l = mem_new(sizeof(*l));

	*l = (struct later){.ev.run = run_later, .run = run, .ctx = ctx};
	node_event_at(n, n->c->w.now + delay, &l->ev);
}

/* --- requests --- */

struct vol_req *vm_request(struct client *cl, enum vol_op op, uint64_t ino, uint64_t handle)
{
	cl->req = (struct vol_req){.op = op, .ino = ino, .handle = handle};
	return &cl->req;
}

struct span vm_name(unsigned name)
{
	return (struct span){(const uint8_t *)"abcdef" + name, 1};
}

uint64_t vm_unit_read(const struct client *cl, uint32_t file, uint32_t unit)
{
	const uint64_t off = (uint64_t)unit * VM_UNIT_BYTES;
	uint64_t value = 0;

	for (uint64_t at = off; at < off + VM_UNIT_BYTES && at < cl->req.off + cl->req.out_len;
	     at += CHUNK_BYTES) {
		const uint64_t chunk =
			content_read(slice_data(cl->req.out) + (at - cl->req.off), CONTENT_FILE(file),
		                                    at / CHUNK_BYTES);

		if (chunk == CONTENT_GARBAGE || (at > off && chunk != value))
			world_fail(&cl->c->w, "P7: unit %u of the guest's file %u is of no write", unit, file);
		value = chunk;
	}
	return value;
}

static void fill(struct client *cl, struct vm_op op, uint64_t value)
{
	const uint32_t len = op.units * VM_UNIT_BYTES;

	cl->data = iobuf_new_reserve(ALIGN_UP(len, PAGE_BYTES));
	for (uint32_t at = 0; at < len; at += CHUNK_BYTES)
		content_fill(cl->data->data + at, value, CONTENT_FILE(op.file),
		             (cl->req.off + at) / CHUNK_BYTES);
	cl->req.data = (struct slice){cl->data, 0, len};
}

static void request_data(struct vm_thread *t, uint64_t value)
{
	static const enum vol_op ops[] =
		{VOL_WRITE, VOL_WRITE, VOL_FSYNC, VOL_READ, VOL_FALLOCATE, VOL_SETATTR};
	const struct vm_op op = t->op;
	struct vol_req *req = vm_request(t->cl, ops[op.call], vm.ino[op.file], t->boot->handle[op.file]);

	if (op.call == VM_TRUNCATE) {
		req->valid = VOL_ATTR_SIZE;
		req->size = (uint64_t)op.unit * VM_UNIT_BYTES;
		return;
	}
	if (op.call == VM_FSYNC) {
		req->flags = value % 2 ? VOL_F_DSYNC : 0;
		return;
	}
	req->off = (uint64_t)op.unit * VM_UNIT_BYTES;
	req->len = (uint64_t)op.units * VM_UNIT_BYTES;
	req->flags = op.call == VM_COMMIT ? VOL_F_DSYNC :
		op.call == VM_PUNCH ? VOL_F_PUNCH | VOL_F_KEEP_SIZE : 0;
	if (req->op == VOL_WRITE)
		fill(t->cl, op, value);
}

/* A name's value is the owner of its inode. */
static void request_name(struct vm_thread *t, uint64_t value)
{
	static const enum vol_op ops[] = {VOL_CREATE, VOL_UNLINK, VOL_RENAME, VOL_FSYNC};
	struct vol_req *req = vm_request(t->cl, ops[t->op.call - VM_CREATE], vm.dir, 0);

	if (t->op.call != VM_SYNC_NAMES)
		req->name = vm_name(t->op.unit);
	if (t->op.call == VM_CREATE) {
		req->mode = S_IFLNK | 0777;
		req->uid = (uint32_t)value;
		req->value = vm_name(0);
	} else if (t->op.call == VM_RENAME) {
		req->new_ino = vm.dir;
		req->new_name = vm_name(t->op.units);
	}
}

/* --- the history --- */

void vm_cells(struct vm_op op, bool cells[CUT_CELLS])
{
	const uint32_t end = op.call == VM_TRUNCATE ? VM_UNITS : op.unit + op.units;

	if (op.call == VM_FSYNC || op.call == VM_SYNC_NAMES)
		return;
	if (op.call >= VM_CREATE) {
		memset(cells + NAME_CELLS, true, VM_NAMES);
		return;
	}
	memset(cells + op.file * FILE_CELLS + op.unit, true, end - op.unit);
	cells[size_cell(op.file)] |= end > VM_UNITS_LEAST;
}

static void note_changes(struct vm_op op, uint64_t value)
{
	struct cut_history *h = &vm_history;
	const uint32_t end = op.call == VM_TRUNCATE ? VM_UNITS : op.unit + op.units;
	const bool writes = op.call == VM_WRITE || op.call == VM_COMMIT;
	const nsec_t now = vm.c->w.now;

	if (op.call == VM_RENAME)
		cut_change(h, NAME_CELLS + op.units, cut_newest(h, NAME_CELLS + op.unit), now);
	if (op.call >= VM_CREATE && op.call != VM_SYNC_NAMES)
		cut_change(h, NAME_CELLS + op.unit, op.call == VM_CREATE ? value : 0, now);
	if (!writes && op.call != VM_PUNCH && op.call != VM_TRUNCATE)
		return;
	for (uint32_t unit = op.unit; unit < end; unit++)
		cut_change(h, op.file * FILE_CELLS + unit, writes ? value : 0, now);
	if (op.call == VM_TRUNCATE || (writes && end > cut_newest(h, size_cell(op.file))))
		cut_change(h, size_cell(op.file), writes ? end : op.unit, now);
}

/* Trap L6: a guest that goes on has all that it wrote. */
static void check_read(const struct vm_thread *t)
{
	for (uint32_t unit = t->op.unit; unit < t->op.unit + t->op.units; unit++) {
		const uint32_t cell = t->op.file * FILE_CELLS + unit, last = vm_history.cell[cell].last;
		const uint64_t value = vm_unit_read(t->cl, t->op.file, unit);

		if (vm_history.cell[cell].unknown ||
		    (last != CUT_NEVER && vm_history.change[last].returned == CUT_NEVER))
			continue;
		if (value != cut_newest(&vm_history, cell))
			world_fail(&vm.c->w,
			           "P14: the guest reads %" PRIu64 " in cell %u, and has written %" PRIu64,
			           value, cell, cut_newest(&vm_history, cell));
	}
}

static void note_return(const struct vm_thread *t)
{
	const nsec_t now = vm.c->w.now;

	if (t->op.call == VM_READ)
		check_read(t);
	else if (t->op.call == VM_FSYNC)
		cut_flush(&vm_history, t->op.file * FILE_CELLS, FILE_CELLS, t->begun, now);
	else if (t->op.call == VM_SYNC_NAMES)
		cut_flush(&vm_history, NAME_CELLS, VM_NAMES, t->begun, now);
	else
		cut_return(&vm_history, t->first, t->changes, t->op.call == VM_COMMIT, now);
}

static struct vm_thread *thread_of(const struct client *cl)
{
	for (struct boot *b = vm.now;; b--)
		for (struct vm_thread *t = b->thread; t < b->thread + VM_THREADS; t++)
			if (t->cl == cl)
				return t;
}

/* What returns after the next guest has begun to read promises that one nothing. */
static void on_return(struct client *cl)
{
	struct vm_thread *t = thread_of(cl);

	t->calls = false;
	if (t->boot != vm.now) {
		vm_close(t->boot);
	} else if (cl->rc < 0) {
		vm.counts.errors++;
		t->boot->state = VM_DOWN;
	} else {
		vm.counts.calls++;
		note_return(t);
		vm_work_on(t->boot);
	}
}

void vm_call(struct vm_thread *t, struct vm_op op)
{
	const uint64_t value = ++vm.c->last_value;

	CHECK(t->boot == vm.ran && t->boot == vm.now);
	world_trace(&vm.c->w, "the guest's call %d, file %u, %u+%u, value %" PRIu64, (int)op.call, op.file,
	            op.unit, op.units, value);
	t->op = op;
	t->calls = true;
	t->begun = cut_stamp(&vm_history);
	t->first = vm_history.changes;
	note_changes(op, value);
	t->changes = vm_history.changes - t->first;
	(op.call < VM_CREATE ? request_data : request_name)(t, value);
	client_submit(t->cl, on_return);
}

/* --- for scenarios --- */

struct client *vm_begin(struct vm_op op)
{
	struct vm_thread *t = vm.now->thread;

	while (t < vm.now->thread + VM_THREADS - 1 && t->calls)
		t++;
	stage_expect(vm.c, vm.now == vm.ran && !t->calls && !t->cl->dead, "the guest can make a call");
	stage_stop_if_failed(vm.c);
	vm_call(t, op);
	node_after(t->cl->n);
	return t->cl;
}

int vm_do(struct vm_op op)
{
	return stage_finish(vm_begin(op), STAGE_OP_MAX);
}

static void nothing(struct client *cl UNUSED)
{
}

static void install_step(struct client *cl)
{
	client_submit(cl, nothing);
	node_after(cl->n);
	stage_expect(vm.c, stage_finish(cl, STAGE_OP_MAX) == 0, "the guest's files are made");
	stage_stop_if_failed(vm.c);
}

static void make_file(struct client *cl, uint32_t file)
{
	struct vol_req *req = vm_request(cl, VOL_CREATE, file == VM_PLAIN ? cluster_depot(vm.c) : vm.dir, 0);

	req->name = file == VM_DISKS - 1 ? vm_name(VM_LINKS) : (struct span){(const uint8_t *)"wxyz" + file, 1};
	req->mode = S_IFREG | 0644;
	req->uid = (uint32_t)++vm.c->last_value;
	if (file == VM_DISKS - 1)
		vm.found[NAME_CELLS + VM_LINKS] = req->uid;
	install_step(cl);
	vm.ino[file] = req->attr.ino;
	(void)vm_request(cl, VOL_CLOSE, vm.ino[file], req->out_handle);
	install_step(cl);
}

void vm_install(struct cluster *c, nsec_t lag)
{
	struct client *cl = stage_client(c, 1);

	vm = (struct vm){.c = c, .lag = lag};
	stage_expect(c, stage_call(cl, VOL_CREATE, c->root, &VM_PATH[1]) == 0,
	             "the guest's directory is made");
	vm.dir = cl->req.attr.ino;
	for (uint32_t file = 0; file < VM_FILES; file++)
		make_file(cl, file);
	cut_start(&vm_history, vm.found);
	vm_boot(1);
	stage_expect(c, vm_await(STAGE_OP_MAX), "the guest starts");
	for (uint32_t file = 0; file < VM_FILES; file++)
		stage_expect(c, vm_do((struct vm_op){VM_COMMIT, file, 0, VM_UNITS_FIRST}) == 0,
		             "it fills a file");
	stage_stop_if_failed(c);
}
