/* All that a peer without a certificate can send, to a real listener that demands TLS. It must never become a
 * peer. The first byte chooses how the others are used. */
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/net/net.h"
#include "common/tls/keyring.h"
#include "common/tls/link.h"
#include "tests/fuzz/fuzz.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

enum way {
	RAW,             /* they are the stream */
	FRAME,           /* the body of a frame in the clear */
	INSIDE,          /* the stream after a handshake */
	FRAME_INSIDE,
	SPOILT,          /* they are added to the bytes of a handshake */
	AS_CERTIFICATE,  /* no connection: a certificate, and a trust */
	WAYS,
};

static uv_loop_t loop;
static struct net *net;
static struct keyring ring;
static struct tls_context *stranger;
static struct sockaddr_in listener;
static struct span spoil;

static void on_recv(void *ctx UNUSED, const struct msg *m UNUSED)
{
	CHECK(!"a stranger's message is handed on");
}

static void on_up(void *ctx UNUSED, server_id_t peer UNUSED)
{
	CHECK(!"a stranger has become a peer");
}

static void on_stranger(void *ctx UNUSED, const char *addr UNUSED, const struct msg_join *m,
                        struct msg_join_reply *reply)
{
	reply->bytes = m->bytes;
}

static void start(void)
{
	const struct net_config config = {.server = 1, .kind = SERVER_HINT, .cluster = 1};
	const struct net_ops ops = {.recv = on_recv, .peer_up = on_up, .stranger = on_stranger};
	const struct tls_name name = {.cluster = 1, .id = 1, .kind = SERVER_HINT, .generation = 1};
	const unsigned pid = (unsigned)getpid();
	uint8_t fingerprint[TLS_FINGERPRINT_BYTES];
	char host[32], addr[48];

	log_init("fuzz", LOG_ERROR);
	snprintf(host, sizeof(host), "127.%u.%u.%u", 100 + (pid >> 16) % 100, pid >> 8 & 255, pid & 255);
	snprintf(addr, sizeof(addr), "%s:7001", host);
	CHECK(uv_ip4_addr(host, 7001, &listener) == 0 && uv_loop_init(&loop) == 0);
	CHECK(keyring_found(&ring, 1, TLS_DEMANDED, 0) == 0 && keyring_issue(&ring, name, 0, &ring) == 0);
	CHECK(net_new(&net, &loop, &config, &ops, NULL) == 0);
	CHECK(net_set_keys(net, &ring) == 0 && net_listen(net, addr) == 0);
	tls_fingerprint(&ring.trust.ca, fingerprint);
	stranger = tls_context_of_stranger(fingerprint);
}

/* Each one from another address, or the rate limit would soon take them all. */
static int connect_anew(void)
{
	static uint32_t turn;
	const struct sockaddr_in from = {.sin_family = AF_INET,
	                                 .sin_addr = {htonl(0x7f630001u + turn++ % 60000)}};
	const struct linger reset = {1, 0};
	const int fd = socket(AF_INET, SOCK_STREAM, 0);

	CHECK(fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) == 0);
	CHECK(bind(fd, (const struct sockaddr *)&from, sizeof(from)) == 0);
	CHECK(connect(fd, (const struct sockaddr *)&listener, sizeof(listener)) == 0);
	return fd;
}

static void put(void *ctx, const uint8_t *p, size_t len)
{
	uint8_t *bytes = mem_dup(p, len);

	for (size_t i = 0; i < len && spoil.len > 0; i++, spoil.p++, spoil.len--)
		bytes[i] ^= *spoil.p;
	(void)send(*(int *)ctx, bytes, len, MSG_DONTWAIT | MSG_NOSIGNAL); /* it may have closed already */
	mem_free(bytes);
}

/* Runs the listener until it has said something; 0: it has closed. */
static size_t get(int fd, uint8_t *p, size_t len)
{
	ssize_t n;

	while ((n = recv(fd, p, len, MSG_DONTWAIT)) < 0 && errno == EAGAIN)
		uv_run(&loop, UV_RUN_NOWAIT);
	return n > 0 ? (size_t)n : 0;
}

static bool shake(struct tls_link *l, int fd, bool spoilt)
{
	size_t len = 1;
	uint8_t *p;
	int rc = 0;

	while (len > 0 && (rc = tls_handshake(l)) == 0) {
		if (spoilt && spoil.len == 0) /* after a wrong length the listener may wait for more */
			return false;
		tls_space(l, &p, &len);
		len = get(fd, p, len);
		tls_filled(l, len);
	}
	return rc == 1;
}

static void talk(enum way way, const uint8_t *data, size_t size)
{
	int fd = connect_anew();
	struct tls_link *l = way >= INSIDE ? tls_link_new(stranger, true, put, &fd) : NULL;
	uint8_t sink[4096];

	spoil = (struct span){data, way == SPOILT ? (uint32_t)size : 0};
	if (!l && size > 0)
		put(&fd, data, size);
	else if (l && shake(l, fd, way == SPOILT) && size > 0)
		CHECK(tls_write(l, data, size, UINT64_MAX) == 0);
	shutdown(fd, SHUT_WR);
	while (get(fd, sink, sizeof(sink)) > 0)
		;
	tls_link_free(l);
	close(fd);
}

static void as_certificate(struct span bytes)
{
	static struct trust trust;
	struct tls_cert cert = ring.cert;
	struct tls_name name;

	for (uint32_t i = 0; i < MIN(bytes.len, cert.len); i++)
		cert.der[i] ^= bytes.p[i];
	CHECK(tls_cert_read(&cert, &ring.trust.ca, &name) < 0 || (name.id == 1 && name.kind == SERVER_HINT));
	CHECK(trust_decode(bytes, &trust) < 0 || trust.floors <= TRUST_IDS_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const enum way way = size > 0 ? data[0] % WAYS : WAYS;
	uint8_t *frame;
	struct msg m;

	if (!net)
		start();
	if (way == AS_CERTIFICATE) {
		as_certificate((struct span){data + 1, (uint32_t)size - 1});
	} else if ((way == FRAME || way == FRAME_INSIDE) && msg_decode_body(data + 1, size - 1, &m) == 0) {
		frame = mem_new(msg_head_bytes(&m));
		msg_encode(&m, frame);
		talk(way, frame, msg_head_bytes(&m));
		mem_free(frame);
	} else if (way < WAYS) {
		talk(way, data + 1, size - 1);
	}
	return 0;
}
