/* Options, configuration, signals, exit status: the same for all servers. */
#include "common/server/server_uv.h"

#include <getopt.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/iobuf.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/program.h"
#include "common/disk/mounts.h"
#include "common/server/data_dir.h"
#include "common/server/platform_sys.h"

struct options {
	const char *config;
	const char *name;            /* the server's name in [machine], or NULL */
	bool format, move_index;
};

static int wrong_usage(const struct server_ops *ops, const char *what)
{
	fprintf(stderr, "%s: %s\n\n%s", ops->program, what, ops->usage);
	return EXIT_USAGE;
}

/* -1: go on; otherwise the exit status. */
static int parse_options(const struct server_ops *ops, int argc, char **argv, struct options *o)
{
	struct option longs[] = {
		{"config", required_argument, NULL, 'c'},
		{"name", required_argument, NULL, 'n'},
		{"help", no_argument, NULL, 'h'},
		{"version", no_argument, NULL, 'V'},
		{"format", no_argument, NULL, 'F'},
		{"move-index", no_argument, NULL, 'M'},
		{0},
	};
	int option;

	if (!ops->format)
		longs[ARRAY_LEN(longs) - 3] = (struct option){0};
	if (!ops->move_index)
		longs[ARRAY_LEN(longs) - 2] = (struct option){0};
	while ((option = getopt_long(argc, argv, "c:n:hV", longs, NULL)) != -1) {
		switch (option) {
		case 'c':
			o->config = optarg;
			break;
		case 'n':
			o->name = optarg;
			break;
		case 'F':
			o->format = true;
			break;
		case 'M':
			o->move_index = true;
			break;
		case 'h':
			fputs(ops->usage, stdout);
			return EXIT_STOPPED;
		case 'V':
			printf("%s %s (%s)\n", ops->program, this_release.version, this_release.commit);
			return EXIT_STOPPED;
		default: /* getopt has printed why */
			fputs(ops->usage, stderr);
			return EXIT_USAGE;
		}
	}
	if (optind < argc)
		return wrong_usage(ops, "an argument too many");
	if (o->format && o->move_index)
		return wrong_usage(ops, "give either --format or --move-index");
	return o->config || o->name ? -1 : wrong_usage(ops, "say which --config FILE to use");
}

static int fail(const struct server *s, enum exit_status status, const char *why)
{
	log_plain(LOG_ERROR, "%s: %s", s->ops->program, why);
	return (int)status;
}

/* `file`: where the server's configuration comes from. */
static int load_config(struct server *s, const struct options *o, char file[CONFIG_PATH_MAX], char *why,
                       size_t why_size)
{
	const char *given = o->config ? o->config : MACHINE_FILE;
	char copy[32];

	if (o->name)
		config_find_file(given, o->name, file);
	s->config_path = o->name ? file : given;
	snprintf(copy, sizeof(copy), "/proc/self/fd/%d", s->config_copy);
	return config_load_server(&s->config, s->config_copy ? copy : s->config_path, o->name, s->ops->kind,
	                          why, why_size);
}

static void say_doubts(const struct config *c)
{
	for (unsigned i = 0; i < c->doubts; i++)
		log_warn("config.doubt", "%s", c->doubt[i]);
	if (c->name_before[0])
		log_info("config.name", "the cluster's name is \"%s\"; earlier releases took all of \"%s\" for "
		         "it", c->name, c->name_before);
}

/* A core server's two directories are checked first, so that nothing is made in one if the other is wrong. */
static int take_directory(struct server *s, bool format, char *why, size_t why_size)
{
	const int rc = s->ops->kind == SERVER_CORE ? data_dir_check(&s->config, format, why, why_size) : 0;

	return rc < 0 ? rc : state_dir_take(&s->dir, &s->config, s->ops->below, format, why, why_size);
}

static int format(struct server *s)
{
	char why[WHY_BYTES];
	int rc;

	say_doubts(&s->config);
	if (!mounts_allow_format(s->config.directory, s->config.data_directory, why, sizeof(why)))
		return fail(s, EXIT_FAILED, why);
	rc = take_directory(s, true, why, sizeof(why));

	if (rc == 0) {
		rc = s->ops->format(s, why, sizeof(why));
		state_dir_leave(&s->dir);
	}
	return rc < 0 ? fail(s, EXIT_FAILED, why) : EXIT_STOPPED;
}

static int run(struct server *s)
{
	char why[WHY_BYTES];
	int status;

	say_doubts(&s->config);
	if (take_directory(s, false, why, sizeof(why)) < 0)
		return fail(s, EXIT_FAILED, why);
	s->identity = s->dir.identity;
	status = server_run(s);
	state_dir_leave(&s->dir);
	return status;
}

/* As many open files as the system allows: connections come and go (net_uv.c). */
static void raise_files_limit(void)
{
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < files.rlim_max) {
		files.rlim_cur = files.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &files);
	}
}

int server_main(struct server *s, const struct server_ops *ops, int argc, char **argv)
{
	struct options options = {0};
	int status = parse_options(ops, argc, argv, &options);
	char why[WHY_BYTES], name[32], file[CONFIG_PATH_MAX];

	if (status >= 0)
		return status;
	s->ops = ops;
	if (platform_check_pages(why, sizeof(why)) < 0)
		return fail(s, EXIT_FAILED, why);
	log_never_block();
	if (load_config(s, &options, file, why, sizeof(why)) < 0)
		return fail(s, EXIT_USAGE, why);
	snprintf(name, sizeof(name), "%s %" PRIu32, config_kind_name(ops->kind), s->config.id);
	log_init(name, s->config.log);
	status = ops->configured ? ops->configured(s) : -1;
	if (status >= 0)
		return status;
	if (options.move_index && ops->move_index(&s->config, why, sizeof(why)) < 0)
		return fail(s, EXIT_FAILED, why);
	if (options.move_index)
		return EXIT_STOPPED;
	if (ops->kind != SERVER_ACCESS && platform_check_io_uring(why, sizeof(why)) < 0)
		return fail(s, EXIT_FAILED, why);
	raise_files_limit();
	iobuf_budget_set(s->config.memory);
	if (uv_random(NULL, NULL, &s->boot, sizeof(s->boot), 0, NULL) < 0 ||
	    uv_random(NULL, NULL, &s->receipt_key, sizeof(s->receipt_key), 0, NULL) < 0)
		return fail(s, EXIT_FAILED, "the system gives no random numbers");
	random_seed(&s->random, s->boot);
	return options.format ? format(s) : run(s);
}
