#include "common/net/pace_sys.h"

#include <linux/tcp.h> /* the C library's struct tcp_info ends too early, and uv.h includes that one */
#include <netinet/in.h>
#include <sys/socket.h>

void pace_socket(struct pace *p, int fd, bool busy, nsec_t now)
{
	struct tcp_info info = {0};
	socklen_t len = sizeof(info);
	struct pace_sample s = {0};
	uint32_t limit;

	if (busy && getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 && info.tcpi_delivered > 0)
		s = (struct pace_sample){now, info.tcpi_delivered, info.tcpi_total_retrans, info.tcpi_snd_mss,
		                         info.tcpi_unacked};
	if (!pace_tick(p, &s, now))
		return;
	limit = p->limit ? p->limit : UINT32_MAX;
	(void)setsockopt(fd, SOL_SOCKET, SO_MAX_PACING_RATE, &limit, sizeof(limit)); /* only an aid */
}
