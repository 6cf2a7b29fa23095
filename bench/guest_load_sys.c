/* Runs in a guest: several kinds of I/O at once on one disk, each at depth 1 and with O_DIRECT. Prints "rates",
 * and the operations a second of each.
 *
 * usage: guest_load DISK MILLISECONDS JOBS     a letter for each job: r reads a random page, w writes one,
 *                                              c commits one, and k copies in pieces of 1 MiB
 *
 * The job a takes a file as DISK. It appends a page without O_DIRECT, and calls fsync. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PAGE 4096
#define MIB (1 << 20)

static double seconds(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static double append(const char *file, double duration)
{
	static const char page[PAGE] = "a";
	const int fd = open(file, O_WRONLY | O_CREAT | O_APPEND, 0600);
	const double began = seconds();
	long done = 0;

	for (; seconds() < began + duration; done++)
		if (write(fd, page, PAGE) != PAGE || fsync(fd) < 0)
			return -1;
	return (double)done / (seconds() - began);
}

/* Returns its rate, or -1. */
static double work(const char *disk, char job, double duration)
{
	const int fd = open(disk, O_RDWR | O_DIRECT);
	const long bytes = job == 'k' ? MIB : PAGE, places = lseek(fd, 0, SEEK_END) / bytes;
	void *data = memset(aligned_alloc(PAGE, (size_t)bytes), job, (size_t)bytes);
	const double began = seconds();
	long done = 0;

	srandom((unsigned)getpid());
	for (; places > 0 && seconds() < began + duration; done++) {
		const off_t at = (job == 'k' ? done : random()) % places * bytes;
		const ssize_t n =
			job == 'r' ? pread(fd, data, (size_t)bytes, at) : pwrite(fd, data, (size_t)bytes, at);

		if (n != bytes || (job == 'c' && fdatasync(fd) < 0))
			return -1;
	}
	duration = seconds() - began;
	return done > 0 && fdatasync(fd) == 0 ? (double)done / duration : -1;
}

int main(int argc, char **argv)
{
	double *rate = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	const size_t jobs = argc == 4 ? strnlen(argv[3], PAGE / sizeof(*rate)) : 0;
	int failed = jobs == 0;

	for (size_t i = 0; i < jobs; i++) {
		if (fork() == 0) {
			const double duration = strtod(argv[2], NULL) / 1000;
			const char job = argv[3][i];

			rate[i] = job == 'a' ? append(argv[1], duration) : work(argv[1], job, duration);
			_exit(0);
		}
	}
	while (wait(NULL) > 0)
		continue;
	printf("rates");
	for (size_t i = 0; i < jobs; i++) {
		printf(" %.1f", rate[i]);
		failed |= rate[i] <= 0;
	}
	printf("\n");
	return failed;
}
