/* Criterion forks each test while another of its threads allocates, and the child calls malloc before its
 * exec. So the address sanitizer has to lock its allocator around a fork, which that of GCC 12 does not. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__

#define FORKS 100
#define BYTES 60000 /* few of these fit into a thread's cache, so the allocator often takes its lock */

static atomic_bool ended;

static void allocate(void)
{
	void *volatile p = malloc(BYTES);

	free(p);
}

static void *keep_allocating(void *unused)
{
	while (!ended)
		allocate();
	return unused;
}

Test(fork_guard, a_child_allocates_although_another_thread_did_at_the_fork)
{
	pthread_t other;

	cr_assert_eq(pthread_create(&other, NULL, keep_allocating, NULL), 0);
	for (unsigned i = 0; i < FORKS; i++) {
		const pid_t child = fork();
		int status;

		if (child == 0) {
			alarm(60);
			allocate();
			_exit(0);
		}
		cr_assert_eq(waitpid(child, &status, 0), child);
		cr_assert_eq(status, 0, "child %u hangs in the allocator", i);
	}
	ended = true;
	pthread_join(other, NULL);
}

#endif
