#include "cli/host/nbd.h"

#include "cli/host/system.h"
#include "cli/mount/path.h"
#include "common/base/mem.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define URI_BEGINS "nbd+unix:///"
#define URI_SOCKET "?socket="
#define ANSWER_MAX 4096

/* --- URIs --- */

static char *encode(const char *text)
{
	char *out = mem_new(3 * strlen(text) + 1), *at = out;

	for (const uint8_t *p = (const uint8_t *)text; *p; p++)
		at += snprintf(at, 4, (*p < 128 && isalnum(*p)) || strchr("-._~/:", *p) ? "%c" : "%%%02X", *p);
	return out;
}

static char *decode(const char *text, size_t len)
{
	char *out = mem_new(len + 1), *at = out;

	for (size_t i = 0; i < len; i++) {
		const bool coded = text[i] == '%' && i + 2 < len && isxdigit((uint8_t)text[i + 1]) &&
		                   isxdigit((uint8_t)text[i + 2]);

		*at++ = coded ? (char)strtol((char[]){text[i + 1], text[i + 2], 0}, NULL, 16) : text[i];
		i += coded ? 2 : 0;
	}
	return out;
}

char *nbd_image_uri(const struct nbd_image *image, const char *socket)
{
	char *name = encode(image->export), *path = encode(socket);
	char *uri = mem_printf(URI_BEGINS "%s" URI_SOCKET "%s", name, path);

	mem_free(name);
	mem_free(path);
	return uri;
}

static bool from_uri(const char *uri, struct nbd_image *out)
{
	const char *name = uri + strlen(URI_BEGINS), *socket = strstr(name, URI_SOCKET);
	const char *last = socket ? strrchr(socket, '/') : NULL;

	if (!last)
		return fail("%s has no socket: use a URI that distcloud nbd uri has printed", ctl_shown(uri));
	out->export = decode(name, (size_t)(socket - name));
	socket += strlen(URI_SOCKET);
	out->directory = decode(socket, (size_t)(last - socket));
	return true;
}

/* --- which server has a path --- */

struct choice {
	const char *mount; /* of the path; NULL: it is on none */
	unsigned servers;  /* that could be meant */
	server_id_t off;   /* one of them that has no NBD */
	char directory[CONFIG_NBD_DIRECTORY_MAX];
};

static void consider(struct choice *ch, const char *file, const char *name)
{
	struct config *server = mem_new(sizeof(*server));
	char why[512];

	if (config_load_server(server, file, name, SERVER_ACCESS, why, sizeof(why)) == 0 &&
	    (!ch->mount || (server->mount[0] && files_within(server->mount, ch->mount) &&
	                    files_within(ch->mount, server->mount)))) {
		if (!server->nbd)
			ch->off = server->id;
		else if (ch->servers++ == 0 && server->nbd_directory[0])
			memcpy(ch->directory, server->nbd_directory, sizeof(ch->directory));
	}
	mem_free(server);
}

/* A user who cannot read the configuration gets the default. */
static bool choose(const struct ctl *c, const char *given, struct choice *ch)
{
	struct config *config = mem_new(sizeof(*config));
	char file[CONFIG_PATH_MAX], why[512];
	const bool loaded = config_load(config, c->config_path, why, sizeof(why)) == 0;
	unsigned lines = 0;

	for (unsigned i = 0; loaded && i < config->servers; i++) {
		if (config->here[i].kind != SERVER_ACCESS)
			continue;
		config_find_file(c->config_path, config->here[i].name, file);
		consider(ch, file, config->here[i].name);
		lines++;
	}
	config_find_file(c->config_path, "access", file);
	if (lines == 0)
		consider(ch, config->kind == SERVER_ACCESS ? c->config_path : file, NULL);
	mem_free(config);
	if (!loaded && c->config_given)
		return fail("%s", why);
	if (ch->servers == 0 && ch->off)
		return fail("access server %" PRIu32
		            " serves no NBD: write nbd = yes into its section of the "
		            "configuration, and reload it", ch->off);
	if (ch->servers == 0 && access(CONFIG_NBD_DIRECTORY "/" NBD_COMMON_SOCKET, F_OK) < 0 && errno == ENOENT)
		return fail("%s: found no configuration of its access server by %s, and no socket in the "
		            "default directory " CONFIG_NBD_DIRECTORY "; name that server's file with "
		            "--config", ctl_shown(given), ctl_shown(c->config_path));
	if (ch->servers > 1)
		return fail("%s: several access servers here serve NBD; name the image on the mount of one "
		            "that is running",
		            ctl_shown(given));
	return true;
}

/* Leaves errno as it is. */
static bool is_on_a_mount(const char *path)
{
	const int error = errno;
	char *mount = ctl_mount_of(path);
	const bool is = mount;

	mem_free(mount);
	errno = error;
	return is;
}

/* The export of a link would change with the link, and an absolute one leads nowhere. */
bool nbd_image_find(const struct ctl *c, const char *given, const char *format, bool read_only,
                    struct nbd_image *out)
{
	struct choice ch = {.directory = CONFIG_NBD_DIRECTORY};
	char real[PATH_MAX], *mount = NULL;
	const char *path = given;
	struct stat st;
	bool found;

	*out = (struct nbd_image){0};
	if (strncmp(given, URI_BEGINS, strlen(URI_BEGINS)) == 0)
		return from_uri(given, out);
	if (realpath(given, real) && stat(real, &st) == 0) {
		ch.mount = mount = ctl_mount_of(real);
		if (!mount)
			return fail("%s is not on the mount of a datastore", ctl_shown(given));
		path = real + strlen(mount);
		out->ino = st.st_ino;
	} else if (is_on_a_mount(given)) {
		return fail("%s: %s", ctl_shown(given), err_text(-errno));
	}
	found = choose(c, given, &ch);
	mem_free(mount);
	if (!found)
		return false;
	out->export = mem_printf("%s%s:/%s", read_only ? "ro:" : "", format, path + strspn(path, "/"));
	out->directory = mem_printf("%s", ch.directory);
	return true;
}

void nbd_image_free(struct nbd_image *image)
{
	mem_free(image->export);
	mem_free(image->directory);
}

/* --- asking --- */

static int dial(const struct ctl *c, const char *directory)
{
	const struct timeval limit = {c->timeout / NSEC_SEC, c->timeout % NSEC_SEC / 1000};
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	int rc;

	snprintf(a.sun_path, sizeof(a.sun_path), "%s/" NBD_COMMON_SOCKET, directory);
	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
	    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
	    connect(fd, (const struct sockaddr *)&a, sizeof(a)) == 0)
		return fd;
	rc = -errno;
	shut(fd);
	fail("%s: %s; %s", ctl_shown(a.sun_path), err_text(rc),
	     rc == -EACCES
	             ? "only root and the members of nbd_group may connect"
	             : "the access server here has to run, with nbd = yes: see distcloud status");
	return -1;
}

static int receive(int fd, void *bytes, size_t len)
{
	const ssize_t got = len ? recv(fd, bytes, len, MSG_WAITALL) : 0;

	return got < 0 ? -errno : (size_t)got == len ? 0 : -ECONNRESET;
}

static int send_option(int fd, const struct nbd_image *image, uint32_t option, const char *host)
{
	const size_t name = strlen(image->export), payload = 4 + name + 8 + strlen(host);
	uint8_t *bytes = mem_new(4 + NBD_OPTION_BYTES + payload + 1),
		*p = nbd_put(bytes, 4, NBD_FIXED_NEWSTYLE);
	int rc;

	p = nbd_put(nbd_put(nbd_put(nbd_put(p, 8, NBD_OPTION_MAGIC), 4, option), 4, payload), 4, name);
	p = (uint8_t *)stpcpy((char *)nbd_put(mempcpy(p, image->export, name), 8, image->ino), host);
	rc = send(fd, bytes, (size_t)(p - bytes), MSG_NOSIGNAL) < 0 ? -errno : 0;
	mem_free(bytes);
	return rc;
}

/* Returns 0 and the reply's type, or a negative errno. */
static int exchange(int fd, const struct nbd_image *image, uint32_t option, const char *host, uint64_t *type,
                    char answer[ANSWER_MAX])
{
	uint8_t head[NBD_OPTION_REPLY_BYTES];
	struct cursor c = {head, sizeof(head), false};
	uint64_t len;
	int rc = receive(fd, head, NBD_GREETING_BYTES);

	if (rc == 0)
		rc = send_option(fd, image, option, host);
	if (rc == 0)
		rc = receive(fd, head, sizeof(head));
	if (rc < 0)
		return rc;
	if (nbd_take(&c, 8) != NBD_OPTION_REPLY_MAGIC || nbd_take(&c, 4) != option)
		return -EPROTO;
	*type = nbd_take(&c, 4);
	len = nbd_take(&c, 4);
	return len < ANSWER_MAX ? receive(fd, answer, len) : -EPROTO;
}

char *nbd_image_ask(const struct ctl *c, const struct nbd_image *image, uint32_t option, const char *host)
{
	const char *path = nbd_export_of(image->export).path;
	const int fd = dial(c, image->directory);
	uint64_t type = 0;
	char *answer;
	int rc;

	if (fd < 0)
		return NULL;
	answer = mem_new(ANSWER_MAX);
	rc = exchange(fd, image, option, host, &type, answer);
	close(fd);
	if (rc == 0 && type == NBD_REP_ACK)
		return answer;
	if (rc == -EAGAIN)
		fail("%s: the access server has not answered in time; see distcloud why PATH", ctl_shown(path));
	else if (rc < 0)
		fail("%s: the access server has not answered (%s); see its log", ctl_shown(path), err_text(rc));
	else
		fail("%s: %s", ctl_shown(path), ctl_shown(answer));
	mem_free(answer);
	return NULL;
}

/* --- clients --- */

unsigned nbd_client_version(const char *const *programs)
{
	for (; *programs; programs++) {
		char *command = mem_printf("PATH=$PATH:/usr/sbin %s --version 2>/dev/null", *programs);
		FILE *out = popen(command, "re");
		char line[256] = "";
		unsigned major, minor;
		const char *at = line;

		mem_free(command);
		if (!out)
			continue;
		(void)!fgets(line, sizeof(line), out);
		pclose(out);
		while ((at = strchr(at, ' ')))
			if (sscanf(++at, "%u.%u", &major, &minor) == 2)
				return major * 1000 + minor;
	}
	return 0;
}
