#include "access-server/fuse/size/kernel_size.h"

void kernel_size_introduced(struct kernel_size *k, uint64_t size)
{
	*k = (struct kernel_size){.size = size, .known = true};
}

void kernel_size_told(struct kernel_size *k, uint64_t size)
{
	if (k->size != size)
		k->known = false;
}

void kernel_size_set(struct kernel_size *k, uint64_t size)
{
	k->size = k->set = size;
	k->known = k->sets = true;
	k->callers++;
}

void kernel_size_written(struct kernel_size *k, uint64_t end, bool grows)
{
	if (end > k->size) {
		k->size = end;
		k->known &= grows;
	}
	k->end = MAX(k->end, end);
	k->callers++;
}

void kernel_size_short(struct kernel_size *k, uint64_t end)
{
	if (end < k->size)
		k->known = false;
}

void kernel_size_awake(struct kernel_size *k, uint32_t callers)
{
	if (k->callers != callers)
		return;
	k->known &= k->end <= k->size && !(k->sets && k->set != k->size);
	k->end = 0;
	k->sets = false;
}

void kernel_size_seen(struct kernel_size *k, uint64_t size)
{
	k->size = size;
	k->known = true;
}

bool kernel_size_stays(const struct kernel_size *k, uint64_t size)
{
	return k->end <= size && !k->sets;
}

bool kernel_size_is(const struct kernel_size *k, uint64_t size)
{
	return k->known && k->size == size && kernel_size_stays(k, size);
}
