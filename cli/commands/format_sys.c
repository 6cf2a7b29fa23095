#include "cli/host/system.h"

#include "common/base/mem.h"
#include "common/tls/keyring.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

int ctl_beside_program(char *out, size_t size, const char *name)
{
	char self[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	char *slash;

	if (n < 0)
		return -errno;
	self[n] = '\0';
	slash = strrchr(self, '/');
	*slash = '\0';
	return snprintf(out, size, "%s/%s", self, name) < (int)size ? 0 : -ENAMETOOLONG;
}

static int program_path(char *out, size_t size, const char *kind)
{
	char name[32];

	snprintf(name, sizeof(name), "distcloud-%s", kind);
	return ctl_beside_program(out, size, name);
}

/* Whether env(1) would find it. */
static bool has_program(const char *name)
{
	const char *at = getenv("PATH");
	char path[PATH_MAX];

	for (at = at ? at : "/bin:/usr/bin";; at++) {
		int len = (int)strcspn(at, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", len, at, len ? "/" : "", name);
		if (access(path, X_OK) == 0)
			return true;
		at += len;
		if (!*at)
			return false;
	}
}

enum ctl_exit ctl_drill(char **argv)
{
	char program[PATH_MAX];

	if (program_path(program, sizeof(program), "drill") < 0)
		return CTL_FAILED;
	if (!has_program("python3")) {
		fprintf(stderr, "distcloud: the drills need the package python3: apt install python3\n");
		return CTL_FAILED;
	}
	execv(program, argv);
	fprintf(stderr, "distcloud: cannot run %s: %s; it is installed beside distcloud\n", program,
	        err_text(-errno));
	return CTL_FAILED;
}

/* `name` NULL: `file` is the server's own. */
static enum ctl_exit run_program(const char *file, const char *name, enum server_kind kind, bool confined)
{
	char program[PATH_MAX];
	int state;
	pid_t pid;

	if (program_path(program, sizeof(program), config_kind_name(kind)) < 0)
		return CTL_FAILED;
	pid = fork();
	if (pid == 0) {
		if (!confined || user_become())
			execl(program, program, "--format", "--config", file, name ? "--name" : NULL, name,
			      (char *)NULL);
		fprintf(stderr, "distcloud: cannot run %s: %s; it is installed beside distcloud\n", program,
		        err_text(-errno));
		_exit(127);
	}
	if (pid < 0 || waitpid(pid, &state, 0) < 0 || !WIFEXITED(state) || WEXITSTATUS(state) != 0)
		return CTL_FAILED;
	return CTL_OK;
}

enum ctl_exit ctl_format_server(const char *file, const char *name, bool new_machine)
{
	static struct config c;
	char why[512];

	if (config_load_server(&c, file, name, 0, why, sizeof(why)) < 0) {
		fprintf(stderr, "distcloud: %s\n", why);
		return CTL_FAILED;
	}
	if (c.kind != SERVER_ACCESS)
		return run_program(file, name, c.kind, user_confine(file, name, &c, new_machine));
	fprintf(stderr, "distcloud: %s: an access server stores nothing and needs no format; start "
	        "distcloud-access\n", file);
	return CTL_FAILED;
}

/* True if the server has no data yet. A disk that is not mounted looks the same, so all servers are formatted
 * only if none has data. */
static bool is_new(const char *file, const char *name)
{
	static struct config c;
	char why[512], identity[CONFIG_PATH_MAX + 16];

	if (config_load_server(&c, file, name, 0, why, sizeof(why)) < 0) {
		fprintf(stderr, "distcloud: %s\n", why);
		return false;
	}
	snprintf(identity, sizeof(identity), "%s/identity", c.directory);
	if (access(identity, F_OK) < 0)
		return true;
	fprintf(stderr, "distcloud: %s has its directory already, %s: name the server that is new, such as "
	        "distcloud format core2\n", name, c.directory);
	return false;
}

/* --- what a formatted server still lacks --- */

static bool demands_tls(const char *dir, const char *below, struct keyring *ring)
{
	char *path = mem_printf("%s/%s", dir, below), why[CONFIG_PATH_MAX + 128];
	const bool demands =
		keyring_load(ring, path, why, sizeof(why)) == 0 && ring->trust.mode == TLS_DEMANDED;

	mem_free(path);
	return demands;
}

/* By the keys of this command and of the other servers here, since the cluster need not run. */
static bool cluster_demands_tls(const char *path, const struct config *c, struct keyring *ring)
{
	static struct config other;
	char *copy = mem_printf("%s", path), *admin = mem_printf("admin-%" PRIu64, c->cluster);
	bool demands = demands_tls(dirname(copy), admin, ring);
	char file[CONFIG_PATH_MAX], why[512];

	for (const struct config_here *here = c->here; !demands && here < c->here + c->servers; here++) {
		config_find_file(path, here->name, file);
		demands = config_load_server(&other, file, here->name, 0, why, sizeof(why)) == 0 &&
		          demands_tls(other.directory, KEYRING_BELOW, ring);
	}
	mem_free(admin);
	mem_free(copy);
	return demands;
}

/* `name` NULL: `file` is the server's own, and nothing is said unless it needs a certificate. */
static void say_formatted(const char *file, const char *name)
{
	static struct config c;
	static struct keyring ring;
	const char *which = name ? name : file;
	char why[512];
	bool certified;

	if (config_load_server(&c, file, name, 0, why, sizeof(why)) < 0)
		return;
	certified = demands_tls(c.directory, KEYRING_BELOW, &ring) && keyring_has_valid_cert(&ring);
	if (!certified && cluster_demands_tls(file, &c, &ring))
		printf("%s is formatted, but has no certificate, which the cluster demands: run distcloud cert "
		       "issue %s, and then start it\n", which, which);
	else if (name && certified)
		printf("%s is ready to start\n", name);
	else if (name)
		printf("%s is ready to start, unless its cluster demands TLS: then run distcloud cert issue %s "
		       "first\n", name, name);
}

/* --- the command --- */

static enum ctl_exit format_machine(const char *path, const struct config *machine)
{
	char file[CONFIG_PATH_MAX];
	unsigned n = 0;

	for (unsigned pass = 0; pass < 2; pass++) {
		for (unsigned i = 0; i < machine->servers; i++) {
			const struct config_here *here = &machine->here[i];

			if (here->kind == SERVER_ACCESS)
				continue;
			config_find_file(path, here->name, file);
			if (pass == 0 ? !is_new(file, here->name)
			              : ctl_format_server(file, here->name, true) != CTL_OK)
				return CTL_FAILED;
			n += pass;
			if (pass == 1)
				say_formatted(file, here->name);
		}
	}
	if (n == 0)
		fprintf(stderr, "distcloud: %s: [machine] has no core or hint server\n", path);
	return n ? CTL_OK : CTL_FAILED;
}

/* A third site may be a witness: no file says which sites have core servers. */
static bool may_have_two_sites(const struct config *c)
{
	bool hint = c->kind == SERVER_HINT;

	for (unsigned i = 0; i < c->servers; i++)
		hint |= c->here[i].kind == SERVER_HINT;
	return hint && (c->sites == 2 || c->sites == 3);
}

enum ctl_exit ctl_format(const char *path, const char *server)
{
	static struct config machine;
	char why[512], file[CONFIG_PATH_MAX];
	enum server_kind kind;
	unsigned number;

	if (server && access(server, F_OK) < 0 && config_parse_name(server, &kind, &number) == 0) {
		config_find_file(path, server, file);
		if (ctl_format_server(file, server, false) != CTL_OK)
			return CTL_FAILED;
		say_formatted(file, server);
		return CTL_OK;
	}
	if (server && !strchr(server, '/') && access(server, F_OK) < 0) {
		fprintf(stderr, "distcloud: %s is neither a server, such as core2, nor a configuration file\n",
		        server);
		return CTL_FAILED;
	}
	if (server)
		path = server;
	if (config_load(&machine, path, why, sizeof(why)) < 0) {
		fprintf(stderr, "distcloud: %s\n", why);
		return CTL_FAILED;
	}
	if (machine.kind != 0 || machine.servers > 0) {
		const enum ctl_exit code = machine.kind != 0 ? ctl_format_server(path, NULL, false)
		                                             : format_machine(path, &machine);

		if (code == CTL_OK && machine.kind != 0)
			say_formatted(path, NULL);
		if (code == CTL_OK && may_have_two_sites(&machine))
			ctl_warn_of_two_sites();
		return code;
	}
	fprintf(stderr,
	        "distcloud: %s: has no [machine] section, and no [server] section: say in [machine] which "
	        "servers run here, or name the file of the server whose directory is to be made\n",
	        path);
	return CTL_FAILED;
}
