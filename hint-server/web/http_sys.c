/* The HTTP thread, on libmicrohttpd with non-blocking sockets.
 *
 * A connection carries one request, and is cut after CONNECTION_SECONDS however it trickles. When there are
 * many, the oldest makes way for a new one, so slow readers lock nobody out. An answer is made once per view,
 * and shared by all who ask for it. */
#include "hint-server/web/web.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>
#include <utlist.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "hint-server/web/assets.h"
#include "hint-server/web/history.h"
#include "hint-server/web/metrics.h"

#define CONNECTIONS_KEPT 32
#define CONNECTIONS_MAX 64
#define CONNECTION_SECONDS 20
#define IDLE_SECONDS 5
#define REQUEST_BYTES_MAX 16384
#define ROWS 10
#define PLOTTER "/usr/share/javascript/dygraphs/dygraph.min.js"
#define PLOTTER_BYTES_MAX (1 << 20)
#define TEXT "text/plain; charset=utf-8"
#define SCRIPT "text/javascript; charset=utf-8"
#define JSON "application/json"

struct client {
	struct client *prev, *next;
	int fd;          /* -1: it has been cut */
	nsec_t since;
};

struct cached {
	uint64_t number; /* of the view */
	struct MHD_Response *response;
};

struct web {
	const struct config *config;
	struct board *board;
	struct history *history;
	struct MHD_Daemon *daemon;
	pthread_t thread;
	int stop_fd;
	struct client *clients; /* the oldest first */
	struct cached metrics, overview;
	struct MHD_Response *plotter; /* NULL: it is not installed */
};

/* --- answers --- */

static struct MHD_Response *response_new(const char *type, const void *bytes, size_t len)
{
	struct MHD_Response *r =
		MHD_create_response_from_buffer(len, (void *)(uintptr_t)bytes, MHD_RESPMEM_MUST_COPY);

	CHECK(r);
	MHD_add_response_header(r, "Content-Type", type);
	MHD_add_response_header(r, "Connection", "close");
	MHD_add_response_header(r, "Cache-Control", "no-store");
	MHD_add_response_header(r, "X-Content-Type-Options", "nosniff");
	MHD_add_response_header(r, "Content-Security-Policy", /* dygraphs has inline styles */
	                        "default-src 'self'; style-src 'self' 'unsafe-inline'");
	return r;
}

static enum MHD_Result answer(struct MHD_Connection *c, unsigned code, const char *type, const void *bytes,
                              size_t len)
{
	struct MHD_Response *r = response_new(type, bytes, len);
	enum MHD_Result result;

	if (code == MHD_HTTP_METHOD_NOT_ALLOWED)
		MHD_add_response_header(r, "Allow", "GET, HEAD");
	result = MHD_queue_response(c, code, r);
	MHD_destroy_response(r);
	return result;
}

static enum MHD_Result refuse(struct MHD_Connection *c, unsigned code, const char *why)
{
	return answer(c, code, TEXT, why, strlen(why));
}

static struct MHD_Response *make_metrics(const struct view *v)
{
	char *text = metrics_text(v);
	struct MHD_Response *r = response_new("text/plain; version=0.0.4; charset=utf-8", text, strlen(text));

	mem_free(text);
	return r;
}

static struct MHD_Response *make_overview(const struct view *v)
{
	LOCAL_ARENA(arena);
	const struct overview overview = view_overview(v, ROWS, &arena);
	const char *text = TO_JSON_TEXT(overview, &arena, &overview, JSON_COMPACT);

	return response_new(JSON, text, strlen(text));
}

/* Old figures must not pass for those of now. */
static bool is_fresh(const struct view *v)
{
	return clock_boottime() - v->made < 10 * NSEC_SEC;
}

static enum MHD_Result answer_view(struct web *w, struct MHD_Connection *c, struct cached *cached,
                                   struct MHD_Response *(*make)(const struct view *v))
{
	struct posted *p = board_take(w->board);
	const bool fresh = p && is_fresh(p->view);

	if (fresh && cached->number != p->number) {
		if (cached->response)
			MHD_destroy_response(cached->response);
		*cached = (struct cached){p->number, make(p->view)};
	}
	if (p)
		board_release(w->board, p);
	if (!fresh)
		return refuse(c, MHD_HTTP_SERVICE_UNAVAILABLE, "This hint server starts, stops or hangs.\n");
	return MHD_queue_response(c, MHD_HTTP_OK, cached->response);
}

static enum MHD_Result answer_history(struct web *w, struct MHD_Connection *c)
{
	const char *span = MHD_lookup_connection_value(c, MHD_GET_ARGUMENT_KIND, "span");
	char *text = history_json(w->history, span ? span : "hour");
	const enum MHD_Result result = text ? answer(c, MHD_HTTP_OK, JSON, text, strlen(text))
	                                    : refuse(c, MHD_HTTP_BAD_REQUEST, "span is hour, day or month.\n");

	mem_free(text);
	return result;
}

static enum MHD_Result answer_asset(struct MHD_Connection *c, const char *name)
{
	for (const struct asset *a = page_assets; a->name; a++) {
		const char *type = strstr(a->name, ".js") ? SCRIPT : strstr(a->name, ".css") ? "text/css" :
		                   strstr(a->name, ".svg") ? "image/svg+xml" : "text/html; charset=utf-8";

		if (strcmp(a->name, name) == 0)
			return answer(c, MHD_HTTP_OK, type, a->bytes, a->len);
	}
	return refuse(c, MHD_HTTP_NOT_FOUND, "There are / and /metrics.\n");
}

static bool is_allowed(const struct config *config, const struct sockaddr *from)
{
	const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)from)->sin6_addr;
	uint8_t addr[16] = {0}, family = 4;

	if (from->sa_family == AF_INET) {
		memcpy(addr, &((const struct sockaddr_in *)(const void *)from)->sin_addr, 4);
	} else if (IN6_IS_ADDR_V4MAPPED(v6)) {
		memcpy(addr, v6->s6_addr + 12, 4);
	} else {
		memcpy(addr, v6, 16);
		family = 6;
	}
	for (unsigned i = 0; i < config->http_clients; i++)
		if (prefix_holds(&config->http_client[i], family, addr))
			return true;
	return config->http_clients == 0; /* then it listens on loopback */
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *c, const char *url, const char *method,
                                  const char *version UNUSED, const char *body UNUSED, size_t *len UNUSED,
                                  void **state UNUSED)
{
	struct web *w = ctx;

	if (!is_allowed(w->config, MHD_get_connection_info(c, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr))
		return refuse(c, MHD_HTTP_FORBIDDEN,
		              "Your address is not in http_clients of this hint server.\n");
	if (!config_answers_to(w->config, MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Host")))
		return refuse(c, MHD_HTTP_MISDIRECTED_REQUEST,
		              "This host name is not in http_names of this hint server: add it there and "
		              "restart the server, or use its IP address.\n");
	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		return refuse(c, MHD_HTTP_METHOD_NOT_ALLOWED, "Everything here is read-only.\n");
	if (strcmp(url, "/metrics") == 0)
		return answer_view(w, c, &w->metrics, make_metrics);
	if (strcmp(url, "/overview.json") == 0)
		return answer_view(w, c, &w->overview, make_overview);
	if (strcmp(url, "/history.json") == 0)
		return answer_history(w, c);
	if (strcmp(url, "/dygraph.js") == 0 && w->plotter)
		return MHD_queue_response(c, MHD_HTTP_OK, w->plotter);
	return answer_asset(c, strcmp(url, "/") == 0 ? "/index.html" : url);
}

/* --- connections --- */

static void cut_surplus(struct web *w)
{
	const nsec_t now = clock_boottime();
	struct client *c;
	unsigned open = 0;

	DL_FOREACH(w->clients, c)
		open += c->fd >= 0;
	DL_FOREACH(w->clients, c) {
		if (c->fd < 0 || (open <= CONNECTIONS_KEPT && now - c->since < CONNECTION_SECONDS * NSEC_SEC))
			continue;
		shutdown(c->fd, SHUT_RDWR);
		c->fd = -1;
		open--;
	}
}

static void on_connection(void *ctx, struct MHD_Connection *connection, void **state,
                          enum MHD_ConnectionNotificationCode what)
{
	struct web *w = ctx;
	struct client *c = *state;

	if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
		DL_DELETE(w->clients, c);
		mem_free(c);
		return;
	}
	*state = c = mem_new(sizeof(*c));
	c->fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
	c->since = clock_boottime();
	if (is_allowed(w->config,
	               MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr))
		DL_APPEND(w->clients, c);
	else
		DL_PREPEND(w->clients, c); /* strangers make way first */
}

static void *serve(void *ctx)
{
	struct web *w = ctx;
	struct pollfd fds[] = {{w->stop_fd, POLLIN, 0},
	                       {MHD_get_daemon_info(w->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, POLLIN, 0}};

	(void)setpriority(PRIO_PROCESS, (id_t)gettid(), 5); /* of this thread: the event loop goes first */
	while (!fds[0].revents) {
		MHD_UNSIGNED_LONG_LONG ms;

		MHD_run(w->daemon);
		cut_surplus(w);
		(void)poll(fds, ARRAY_LEN(fds),
		           MHD_get_timeout(w->daemon, &ms) == MHD_YES ? (int)MIN(ms, 1000u) : -1);
	}
	return NULL;
}

/* --- start and end --- */

/* The machine need not have the address yet. */
static int listen_at(const char *address)
{
	const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
	const int on = 1;
	char host[ADDR_TEXT_MAX];
	struct addrinfo *at;
	uint16_t port;
	int fd, rc = 0;

	if (config_split_address(address, host, sizeof(host), &port) < 0 ||
	    getaddrinfo(host, strrchr(address, ':') + 1, &hints, &at) != 0)
		return -EINVAL;
	fd = socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
	    setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on)) < 0 ||
	    bind(fd, at->ai_addr, at->ai_addrlen) < 0 || listen(fd, 2 * CONNECTIONS_MAX) < 0)
		rc = -errno;
	freeaddrinfo(at);
	if (rc < 0 && fd >= 0)
		close(fd);
	return rc < 0 ? rc : fd;
}

static struct MHD_Response *load_plotter(void)
{
	FILE *f = fopen(PLOTTER, "re");
	struct MHD_Response *r;
	char *bytes;

	if (!f)
		return NULL;
	bytes = mem_new(PLOTTER_BYTES_MAX);
	r = response_new(SCRIPT, bytes, fread(bytes, 1, PLOTTER_BYTES_MAX, f));
	mem_free(bytes);
	fclose(f);
	return r;
}

struct web *web_start(const struct config *c, const char *directory, char *why, size_t why_size)
{
	const int fd = listen_at(c->http);
	struct web *w = mem_new(sizeof(*w));
	sigset_t all, before;

	if (fd >= 0)
		w->daemon = MHD_start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, on_request, w,
		                             MHD_OPTION_LISTEN_SOCKET, fd,
		                             MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTIONS_MAX,
		                             MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_SECONDS,
		                             MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)REQUEST_BYTES_MAX,
		                             MHD_OPTION_NOTIFY_CONNECTION, on_connection, w, MHD_OPTION_END);
	if (!w->daemon) {
		snprintf(why, why_size, "cannot serve HTTP at %s: %s", c->http,
		         fd < 0 ? err_text(fd) : "libmicrohttpd does not start");
		mem_free(w);
		return NULL;
	}
	w->config = c;
	w->board = board_new();
	w->plotter = load_plotter();
	w->stop_fd = eventfd(0, EFD_CLOEXEC);
	CHECK(w->stop_fd >= 0);
	json_object_seed(0); /* before several threads use jansson */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	w->history = history_start(w->board, directory);
	CHECK(pthread_create(&w->thread, NULL, serve, w) == 0);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return w;
}

void web_publish(struct web *w, struct view *v)
{
	board_post(w->board, v);
}

static void response_free(struct MHD_Response *r)
{
	if (r)
		MHD_destroy_response(r);
}

void web_stop(struct web *w)
{
	if (!w)
		return;
	CHECK(eventfd_write(w->stop_fd, 1) == 0);
	pthread_join(w->thread, NULL);
	MHD_stop_daemon(w->daemon);
	history_stop(w->history);
	response_free(w->metrics.response);
	response_free(w->overview.response);
	response_free(w->plotter);
	board_free(w->board);
	close(w->stop_fd);
	mem_free(w);
}
