/* The guest's random calls: mostly small commits to one disk, in few places. */
#include "tests/sim/clients/vm_internal.h"

static uint32_t draw(uint32_t below)
{
	return (uint32_t)random_below(&vm.c->w.stream[STREAM_CLIENT], below);
}

static bool has_name(uint32_t name)
{
	return cut_newest(&vm_history, NAME_CELLS + name) != 0;
}

/* Names have no handles, so only the guest itself can stop when it has lost a disk. */
static bool lost_a_disk(const struct boot *b)
{
	for (uint32_t file = 0; file < VM_DISKS; file++)
		if (vol_handle_lost(b->host->volume, b->handle[file]))
			return true;
	return false;
}

static struct vm_op draw_name_op(const struct boot *b)
{
	const uint32_t name = draw(VM_LINKS), disk = VM_LINKS + has_name(VM_LINKS + 1);

	if (draw(4) == 0 || lost_a_disk(b) || vm_history.cell[NAME_CELLS].unknown)
		return (struct vm_op){.call = VM_SYNC_NAMES};
	if (draw(4) == 0)
		return (struct vm_op){VM_RENAME, 0, disk, 2 * VM_LINKS + 1 - disk};
	if (!has_name(name))
		return (struct vm_op){.call = VM_CREATE, .unit = name};
	return (struct vm_op){draw(3) ? VM_RENAME : VM_UNLINK, 0, name,
	                      (name + 1 + draw(VM_LINKS - 1)) % VM_LINKS};
}

static struct vm_op draw_op(const struct boot *b)
{
	static const uint32_t hot[] = {0, 1, 2, 9, 30, 31, 33, 47, 62};
	const uint32_t dice = draw(1000), file = draw(5) ? vm.hot : draw(VM_FILES);
	const uint32_t tail = VM_UNITS_LEAST + draw(VM_UNITS - VM_UNITS_LEAST - 3);
	struct vm_op op = {VM_COMMIT, file, hot[draw(ARRAY_LEN(hot))], 1 + draw(3)};

	if (draw(100) == 0)
		vm.hot = draw(VM_DISKS);
	if (dice < 400)
		return op;
	if (dice < 870)
		op.call = dice < 630 ? VM_WRITE : dice < 790 ? VM_FSYNC : dice < 845 ? VM_READ : VM_PUNCH;
	else if (dice < 890)
		op = (struct vm_op){VM_WRITE, file, draw(40), 10 + draw(16)}; /* too much for a log record */
	else if (dice < 925)
		op = (struct vm_op){dice < 900 ? VM_TRUNCATE : dice < 915 ? VM_WRITE : VM_COMMIT, file, tail,
		                    op.units};
	else
		op = draw_name_op(b);
	return op;
}

static bool meets_another(const struct boot *b, struct vm_op op)
{
	bool mine[CUT_CELLS] = {0}, others[CUT_CELLS] = {0};

	vm_cells(op, mine);
	for (const struct vm_thread *t = b->thread; t < b->thread + VM_THREADS; t++)
		if (t->calls)
			vm_cells(t->op, others);
	for (uint32_t i = 0; i < CUT_CELLS; i++)
		if (mine[i] && others[i])
			return true;
	return false;
}

static bool works(const struct boot *b)
{
	return vm.think && b == vm.now && b->state == VM_RUNS &&
	       vm_history.changes + FILE_CELLS < CUT_CHANGES_MAX;
}

static void wake(void *ctx)
{
	struct vm_thread *t = ctx;
	struct vm_op op;

	t->wakes = false;
	if (!works(t->boot) || t->calls)
		return;
	op = draw_op(t->boot);
	if (meets_another(t->boot, op))
		vm_work_on(t->boot);
	else
		vm_call(t, op);
}

void vm_work_on(struct boot *b)
{
	for (struct vm_thread *t = b->thread; t < b->thread + VM_THREADS && works(b); t++) {
		if (t->calls || t->wakes || t->cl->dead)
			continue;
		t->wakes = true;
		vm_later(b->host,
		         world_between(&vm.c->w, STREAM_CLIENT, 1000, draw(3) ? vm.think / 8 : 3 * vm.think),
		         wake, t);
	}
}

void vm_work(nsec_t think)
{
	vm.think = think;
	vm_work_on(vm.now);
}
