/* The guest's starts, at which it reads all that it has, and other sites that read its disks. */
#include "tests/sim/clients/vm_internal.h"
#include "tests/sim/scenarios/stage.h"

#define LANDS_WITHIN (10 * NSEC_SEC) /* a change of names that a dead host has sent */
#define DRIFT_PERCENT 3

/* --- the last guest --- */

static void close_next(struct client *cl)
{
	struct boot *b = vm.now;

	while (b->closer != cl)
		b--;
	for (uint32_t file = 0; file < VM_FILES; file++)
		if (b->handle[file]) {
			(void)vm_request(cl, VOL_CLOSE, vm.ino[file], b->handle[file]);
			b->handle[file] = 0;
			client_submit(cl, close_next);
			return;
		}
}

static void close_all(void *ctx)
{
	struct boot *b = ctx;

	for (unsigned i = 0; i < VM_THREADS; i++)
		if (b->thread[i].cl->busy)
			return;
	b->closer = b->thread[0].cl;
	close_next(b->closer);
}

void vm_close(struct boot *b)
{
	if (!b->thread[0].cl->dead)
		vm_later(b->host, 0, close_all, b);
}

/* A call that a guest has left behind may take effect at any time. */
static void note_unknown(struct boot *b)
{
	const nsec_t now = vm.c->w.now;

	if (b->thread[0].cl->dead && !b->died_at)
		b->died_at = now;
	for (const struct vm_thread *t = b->thread; t < b->thread + VM_THREADS; t++) {
		const bool of_names = t->op.call >= VM_CREATE;

		if (!t->calls || t->op.call == VM_READ || t->op.call == VM_FSYNC ||
		    (b->died_at && (!of_names || now > b->died_at + LANDS_WITHIN)))
			continue;
		vm_cells(t->op, vm.unknown);
		vm.unknown[size_cell(t->op.file)] |= !of_names;
	}
}

/* --- a start: it opens each file, syncs, reads each with its size, and looks up each name --- */

enum {
	STEP_SYNC = VM_FILES,
	STEP_READ,
	STEP_STAT = STEP_READ + VM_FILES,
	STEP_LOOKUP = STEP_STAT + VM_FILES,
	STEPS = STEP_LOOKUP + VM_NAMES,
};

static void started(struct boot *b)
{
	const bool taken_over = vm.generation_found != vm.generation || vm.untold;
	char why[CUT_WHY_BYTES];
	const int dropped =
		cut_check(&vm_history, vm.found, taken_over, vm.lag / 100 * (100 + DRIFT_PERCENT), why);

	world_trace(&vm.c->w, "the guest has started on %u: takeover %d, dropped %d", b->host->id, taken_over,
	            dropped);
	if (dropped < 0)
		world_fail(&vm.c->w, "P14: %s", why);
	vm.counts.dropped += (unsigned)MAX(dropped, 0);
	vm.counts.takeovers += taken_over;
	vm.generation = vm.generation_found;
	vm.untold = false;
	cut_start(&vm_history, vm.found);
	for (uint32_t i = 0; i < CUT_CELLS; i++) {
		vm_history.cell[i].unknown = vm.unknown[i];
		vm_history.cell[i].strict = i / FILE_CELLS == VM_PLAIN;
	}
	b->state = VM_RUNS;
	vm.ran = b;
	vm_work_on(b);
}

static void note_found(const struct boot *b, const struct client *cl)
{
	if (b->step >= STEP_LOOKUP) {
		vm.found[NAME_CELLS + b->step - STEP_LOOKUP] = cl->rc == 0 ? cl->req.attr.uid : 0;
	} else if (b->step >= STEP_STAT) {
		vm.found[size_cell(b->step - STEP_STAT)] = cl->req.attr.size / VM_UNIT_BYTES;
		vm.generation_found += cl->req.attr.generation;
	} else if (b->step >= STEP_READ) {
		for (uint32_t file = b->step - STEP_READ, unit = 0; unit < VM_UNITS; unit++)
			vm.found[file * FILE_CELLS + unit] = vm_unit_read(cl, file, unit);
	}
}

static void start_step(void *ctx);

static void on_step(struct client *cl)
{
	struct boot *b = vm.now;

	while (b->thread[0].cl != cl)
		b--;
	if (b->step < STEP_SYNC && cl->rc == 0)
		b->handle[b->step] = cl->req.out_handle;
	if (b != vm.now) {
		vm_close(b);
	} else if (cl->rc < 0 && (cl->rc != -ENOENT || b->step < STEP_LOOKUP)) {
		vm.counts.errors++;
		b->state = VM_DOWN;
	} else {
		note_found(b, cl);
		if (++b->step == STEPS)
			started(b);
		else
			vm_later(b->host, 0, start_step, b);
	}
}

static void start_step(void *ctx)
{
	struct boot *b = ctx;
	struct client *cl = b->thread[0].cl;
	const uint32_t file = (b->step - (b->step < STEP_SYNC ? 0 : STEP_READ)) % VM_FILES;

	if (b != vm.now)
		return;
	if (b->step >= STEP_LOOKUP)
		vm_request(cl, VOL_LOOKUP, vm.dir, 0)->name = vm_name(b->step - STEP_LOOKUP);
	else if (b->step >= STEP_STAT)
		(void)vm_request(cl, VOL_GETATTR, vm.ino[file], b->handle[file]);
	else if (b->step >= STEP_READ)
		vm_request(cl, VOL_READ, vm.ino[file], b->handle[file])->len = FILE_BYTES;
	else if (b->step == STEP_SYNC)
		(void)vm_request(cl, VOL_SYNC, vm.c->root, 0);
	else
		(void)vm_request(cl, VOL_OPEN, vm.ino[file], 0);
	client_submit(cl, on_step);
}

static struct boot *next_boot(unsigned site)
{
	struct boot *b = &vm.boot[vm.counts.boots++];

	CHECK(vm.counts.boots <= VM_BOOTS_MAX);
	*b = (struct boot){.host = stage_access(vm.c, site)};
	for (unsigned i = 0; i < VM_THREADS; i++)
		b->thread[i] = (struct vm_thread){.boot = b, .cl = stage_client(vm.c, site)};
	return b;
}

void vm_boot(unsigned site)
{
	CHECK(stage_access(vm.c, site)->alive);
	world_trace(&vm.c->w, "the guest starts in site %u", site);
	memset(vm.unknown, 0, sizeof(vm.unknown));
	for (unsigned i = 0; i < vm.counts.boots; i++)
		note_unknown(&vm.boot[i]);
	if (vm.now)
		vm_close(vm.now);
	vm.generation_found = 0;
	vm.now = next_boot(site);
	vm_later(vm.now->host, NSEC_MSEC, start_step, vm.now);
}

static bool has_tried(struct cluster *c UNUSED)
{
	return vm_state() != VM_STARTS;
}

bool vm_await(nsec_t limit)
{
	return cluster_wait(vm.c, limit, has_tried) && vm_state() == VM_RUNS;
}

void vm_halt(void)
{
	vm.now->state = VM_DOWN;
	vm_close(vm.now);
}

void vm_note_generations(unsigned generations)
{
	vm.untold |= generations > vm.generation;
}

void vm_restored(bool accepted)
{
	vm.untold |= accepted;
	for (uint32_t i = 0; i < VM_NAMES; i++)
		vm_history.cell[NAME_CELLS + i].unknown = true;
}

void vm_size_guessed(uint32_t file)
{
	vm_history.cell[size_cell(file)].unknown = true;
}

/* --- readers --- */

static void peek_step(void *ctx);

/* It may see a call of the last guest that took effect after the next one had read the cell. */
static void on_peeked(struct client *cl)
{
	struct vm_reader *r = &vm.reader[cl->n->site];
	const uint32_t file = r->op.file, cell = file * FILE_CELLS + r->op.unit;

	if (cl->req.op == VOL_OPEN)
		r->handle[file] = cl->rc == 0 ? cl->req.out_handle : 0;
	r->reads = cl->rc == 0 && cl->req.op != VOL_READ;
	if (r->reads)
		peek_step(r);
	else if (cl->rc == 0 && r->of == vm.ran && !vm.unknown[cell])
		cut_read(&vm_history, cell, vm_unit_read(cl, file, r->op.unit), r->begun);
}

static void peek_step(void *ctx)
{
	struct vm_reader *r = ctx;
	struct vol_req *req = vm_request(r->cl, VOL_READ, vm.ino[r->op.file], r->handle[r->op.file]);

	if (!req->handle) {
		req->op = VOL_OPEN;
		req->flags = VOL_F_READ_ONLY;
	} else if (r->asks) {
		req->op = VOL_GETATTR;
		r->asks = false;
	} else {
		req->off = (uint64_t)r->op.unit * VM_UNIT_BYTES;
		req->len = VM_UNIT_BYTES;
	}
	client_submit(r->cl, on_peeked);
}

struct client *vm_peek(unsigned site, uint32_t file, uint32_t unit, bool asks)
{
	struct vm_reader *r = &vm.reader[site];
	struct node *n = stage_access(vm.c, site);

	if (n == vm.ran->host || !n->alive || (r->cl && !r->cl->dead && r->reads))
		return NULL;
	if (!r->cl || r->cl->dead)
		*r = (struct vm_reader){.cl = stage_client(vm.c, site)};
	if (vm.c->shape.upgrade && r->handle[file] && n->volume && vol_handle_lost(n->volume, r->handle[file]))
		r->handle[file] = 0; /* below LEVEL_USES, readers lose a file with their host */
	r->op = (struct vm_op){VM_READ, file, unit, 1};
	r->asks = asks;
	r->reads = true;
	r->of = vm.ran;
	r->begun = cut_stamp(&vm_history);
	vm_later(n, 0, peek_step, r);
	stage_wait(vm.c, 1);
	return r->cl;
}
