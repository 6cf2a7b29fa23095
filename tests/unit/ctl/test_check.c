/* What distcloud check says of a configuration. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/commands/commands.h"

/* @ in `message` stands for the file's path. */
static void check_says(const char *text, enum ctl_exit code, const char *message)
{
	char path[] = "/tmp/check-XXXXXX", said[600], *end = said;
	int fd = mkstemp(path);

	cr_assert_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
	close(fd);
	for (const char *c = message; *c && end + sizeof(path) < said + sizeof(said); c++)
		end = *c == '@' ? stpcpy(end, path) : (*end = *c, end + 1);
	*end = '\0';
	cr_redirect_stderr();
	cr_assert_eq(ctl_check(path, false), code);
	fflush(stderr);
	unlink(path);
	cr_assert_stderr_eq_str(said);
}

/* The address is one of RFC 5737, which no machine has. */
Test(check, says_each_mistake_once)
{
	check_says("[cluster]\nid = 7\n[site nara]\nid = 3\nprefixes = 192.0.2.0/24\n"
	           "[hint 38]\naddress = 192.0.2.8:7200\n[machine]\nhint = 38\naccess = 39\n", CTL_FAILED,
	           "distcloud: @:10: access does not say where to mount the datastore: write access = 39 "
	           "/datastore\n");
}

Test(check, asks_whether_the_file_is_for_another_machine)
{
	check_says("[cluster]\nid = 7\n[site nara]\nid = 3\nprefixes = 192.0.2.0/24\n"
	           "[hint 38]\naddress = 192.0.2.8:7200\n[machine]\nhint = 38\n", CTL_OK,
	           "distcloud: @: this machine does not have the address 192.0.2.8: is [machine] that of "
	           "another one?\n");
}

Test(check, names_a_site_that_may_not_fail)
{
	check_says("[cluster]\nid = 7\n[site nara]\nid = 3\nprefixes = 127.3.0.0/16\n"
	           "[site kanazawa]\nid = 2\nprefixes = 127.2.0.0/16\n[hint 28]\naddress = 127.2.0.8:7200\n"
	           "[hint 38]\naddress = 127.3.0.8:7200\n[hint 39]\naddress = 127.3.0.9:7200\n", CTL_OK,
	           "distcloud: site nara holds 2 of 3 votes: without it nobody decides; three sites with a "
	           "vote each can do without any one\n");
}
