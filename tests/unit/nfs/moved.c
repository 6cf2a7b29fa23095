/* An address that moves to another server takes its clients with it: in a network of the test's own. */
#include "access-server/nfs/listen/listen.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "tests/support/nfs_codec.h"
#include "tests/unit/run_until.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define HOST "192.0.2.1" /* RFC 5737: nobody's */

static uv_loop_t loop;
static uv_timer_t alarm_timer;
static struct nfs_listen *l;
static struct nfs_call *held, *left;
static bool stopped;

void nfs_call(struct nfs *n, struct nfs_call *c)
{
	(void)n;
	held = c;
}

bool nfs_cut_off(struct nfs *n UNUSED, const struct nfs_client_addr *client UNUSED)
{
	cr_assert_fail("all answer");
	return false;
}

void nfs_answers(struct nfs *n UNUSED, const struct nfs_client_addr *client UNUSED)
{
	cr_assert_fail("nobody was missed");
}

void nfs_left(struct nfs *n, struct nfs_call *c)
{
	(void)n;
	left = c;
}

static void on_alarm(uv_timer_t *t)
{
	(void)t;
}

static void set_link(unsigned long what, struct ifreq *link)
{
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	cr_assert_eq(ioctl(fd, what, link), 0);
	close(fd);
}

static void bring_address(void)
{
	struct ifreq link = {.ifr_name = "lo:1"};
	struct sockaddr_in at = {.sin_family = AF_INET};

	inet_pton(AF_INET, HOST, &at.sin_addr);
	memcpy(&link.ifr_addr, &at, sizeof(at));
	set_link(SIOCSIFADDR, &link);
}

static int dial(const char *host)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(NFS3_PORT)};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	inet_pton(AF_INET, host, &to.sin_addr);
	cr_assert_eq(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
	return fd;
}

static void ask(int fd)
{
	const struct rpc_call call = {.prog = NFS3_PROGRAM, .vers = 3, .proc = NFS3_PROC_getattr};
	const union nfs3_args a = {0};
	uint8_t buf[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf));

	rpc_begin(&x);
	rpc_put_call(&x, &call);
	nfs3_put_args(&x, NFS3_PROC_getattr, &a);
	cr_assert(rpc_end(&x));
	cr_assert_eq(write(fd, buf, x.len), (ssize_t)x.len);
}

static void on_stopped(void *ctx)
{
	(void)ctx;
	stopped = true;
}

static unsigned conns(void)
{
	struct nfs_listen_stats s;

	nfs_listen_get_stats(l, &s);
	return (unsigned)s.conns;
}

Test(nfs_moved, an_address_that_leaves_takes_its_connections_along)
{
	struct nfs_listen_config config = {.clients_n = 1};
	struct prefix all;
	int moved, stays;

	if (unshare(CLONE_NEWNET) < 0 && unshare(CLONE_NEWUSER | CLONE_NEWNET) < 0)
		cr_skip_test("no network of its own for this user");
	log_init("test", LOG_ERROR);
	set_link(SIOCSIFFLAGS, &(struct ifreq){.ifr_name = "lo", .ifr_flags = IFF_UP});
	cr_assert_eq(uv_loop_init(&loop), 0);
	uv_timer_init(&loop, &alarm_timer);
	uv_timer_start(&alarm_timer, on_alarm, 5, 5);
	cr_assert_eq(prefix_parse("0.0.0.0/0", &all), 0);
	config.clients = &all;
	l = nfs_listen_new(&loop, NULL, &config);
	cr_assert_eq(nfs_listen_at(l, NULL, NFS3_PORT), 0);

	bring_address();
	stays = dial("127.0.0.1");
	moved = dial(HOST);
	ask(moved);
	RUN_UNTIL(held && conns() == 2);
	set_link(SIOCSIFFLAGS, &(struct ifreq){.ifr_name = "lo:1"}); /* down: the address is gone */
	RUN_UNTIL(conns() == 1);
	cr_assert_eq(left, held, "what it had asked must not happen any more");
	held->done(held);
	held = NULL;
	ask(stays);
	RUN_UNTIL(held);
	held->done(held);

	nfs_listen_stop(l, on_stopped, NULL);
	RUN_UNTIL(stopped);
	uv_close((uv_handle_t *)&alarm_timer, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0, "a handle was left open");
	close(moved);
	close(stays);
}
