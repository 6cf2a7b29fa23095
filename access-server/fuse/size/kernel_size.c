#include "access-server/fuse/size/kernel_size.h"

static void may_take(struct kernel_size *k, uint64_t size)
{
	k->shrinks += size < k->size;
	k->least = MIN(k->least, size);
	k->most = MAX(k->most, size);
}

void kernel_size_introduced(struct kernel_size *k, uint64_t size)
{
	*k = (struct kernel_size){.size = size, .known = true};
	kernel_size_narrow(k);
}

void kernel_size_told(struct kernel_size *k, uint64_t size)
{
	may_take(k, size);
	if (k->size != size)
		k->known = false;
}

void kernel_size_set(struct kernel_size *k, uint64_t size)
{
	may_take(k, size);
	k->size = k->set = size;
	k->known = k->sets = true;
	k->callers++;
}

void kernel_size_written(struct kernel_size *k, uint64_t end, bool grows)
{
	k->most = MAX(k->most, end);
	if (end > k->size) {
		k->size = end;
		k->known &= grows;
	}
	k->end = MAX(k->end, end);
	k->callers++;
}

void kernel_size_short(struct kernel_size *k, uint64_t end)
{
	k->shrinks += end < k->size;
	k->least = MIN(k->least, end);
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
	may_take(k, size);
	k->size = size;
	k->known = true;
}

void kernel_size_doubted(struct kernel_size *k)
{
	k->known = false;
}

uint64_t kernel_size_least(const struct kernel_size *k)
{
	return k->bounded ? k->least : 0;
}

uint64_t kernel_size_most(const struct kernel_size *k)
{
	return k->bounded ? k->most : UINT64_MAX;
}

void kernel_size_narrow(struct kernel_size *k)
{
	if (!kernel_size_is(k, k->size))
		return;
	k->bounded = true;
	k->least = k->most = k->size;
}

bool kernel_size_stays(const struct kernel_size *k, uint64_t size)
{
	return k->end <= size && !k->sets;
}

bool kernel_size_is(const struct kernel_size *k, uint64_t size)
{
	return k->known && k->size == size && kernel_size_stays(k, size);
}
