#include <criterion/criterion.h>

#include "access-server/fuse/inodes/kernel_names.h"

/* Debian 12's own kernel takes the flag and forgets the name all the same. */
Test(kernel_names, only_newer_kernels_have_names_expire)
{
	cr_assert_not(kernel_names(34, "5.15.0-89-generic").expires);
	cr_assert_not(kernel_names(37, "6.1.0-18-amd64").expires);
	cr_assert(kernel_names(38, "6.2.0").expires);
	cr_assert(kernel_names(45, "6.18.44").expires);
}

Test(kernel_names, some_kernels_keep_names_that_were_absent)
{
	cr_assert_not(kernel_names(45, "6.18.44").keeps_absent);
	cr_assert(kernel_names(45, "6.19.3-arch1-1").keeps_absent);
	cr_assert(kernel_names(45, "7.0.0-rc1").keeps_absent);
	cr_assert_not(kernel_names(45, "7.1.0").keeps_absent);
	cr_assert_not(kernel_names(45, "unknown").keeps_absent);
}
