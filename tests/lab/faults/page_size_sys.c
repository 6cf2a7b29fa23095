/* For LD_PRELOAD: the program is told that memory pages have PAGE_KIB. */
#include <stdlib.h>
#include <unistd.h>

long __sysconf(int name); /* glibc's. dlsym() would need the heap, which is just being made */

long sysconf(int name)
{
	const char *kib = getenv("PAGE_KIB");

	return name == _SC_PAGESIZE && kib ? strtol(kib, NULL, 10) << 10 : __sysconf(name);
}
