/* The server's side of the keeper (keeper/keeper.h): what it is given, what it has kept, and the keeper's
 * words. */
#include "access-server/access.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/program.h"
#include "common/server/serving.h"

#define CONFIG_BYTES_MAX (2u << 20)
/* A verdict between two sites comes about a second after the cut, and only a running server hears it. */
#define VERDICT_MISSED_FOR NSEC_SEC

void access_meet_keeper(struct access *a, int socket)
{
	struct access_kept *k = &a->kept;

	k->socket = socket;
	memset(k->fd, -1, sizeof(k->fd));
	if (socket < 0)
		return;
	CHECK(fcntl(socket, F_SETFD, FD_CLOEXEC) == 0 && keeper_hear(socket, &k->word, k->fd));
	k->successor = k->fd[KEPT_MEMORY] >= 0;
	a->server.config_copy = MAX(k->fd[KEPT_CONFIG], 0);
	a->server.dir.inherited_lock = MAX(k->fd[KEPT_LOCK], 0);
}

/* After a crash the file may be in the middle of an edit, or meant for the next program. */
static int copy_config(const char *path)
{
	const int from = open(path, O_RDONLY | O_CLOEXEC);
	int to = memfd_create("distcloud-config", MFD_CLOEXEC);

	if (to >= 0 && (from < 0 || sendfile(to, from, NULL, CONFIG_BYTES_MAX) <= 0)) {
		close(to);
		to = -1;
	}
	if (from >= 0)
		close(from);
	return to;
}

static void inherit_self(struct server *s, struct access_kept *k)
{
	if (!k->successor || !kept_self_read(k->fd[KEPT_MEMORY], &k->self))
		return;
	s->dir.inherited_identity = k->self.identity;
	s->inherited_keys = &k->self.ring;
}

/* The running server is ended only after this. One of release 0.2.0 passes on neither identity nor keys. */
static int check_files(const struct server *s)
{
	char why[WHY_BYTES];

	if (s->inherited_keys ||
	    (state_dir_check(&s->config, why, sizeof(why)) == 0 && server_keys_check(s, why, sizeof(why)) == 0))
		return EXIT_STOPPED;
	log_error("keeper.refused", "the next server could not start: %s", why);
	return EXIT_FAILED;
}

int access_configured(struct server *s)
{
	struct access_kept *k = &((struct access *)s)->kept;
	const char *refusal = k->successor ? kept_memory_refuses(k->fd[KEPT_MEMORY], &s->config) : NULL;

	if (k->word.level > this_release.level) {
		log_error("keeper.refused", "this program is older than the cluster, which cannot go back");
		return EXIT_FAILED;
	}
	if (refusal) {
		log_warn("keeper.remount",
		         "the mount cannot be taken over: %s; move the guests, then stop and start this server",
		         refusal);
		return KEEPER_EXIT_REMOUNT;
	}
	inherit_self(s, k);
	if (k->word.says == KEEPER_CHECK)
		return check_files(s);
	if (k->socket >= 0 && k->fd[KEPT_CONFIG] < 0)
		k->fd[KEPT_CONFIG] = copy_config(s->config_path);
	return -1;
}

int access_open_memory(struct access *a, char *why, size_t why_size)
{
	struct access_kept *k = &a->kept;
	int rc;

	k->memory.fd = k->fd[KEPT_MEMORY];
	rc = kept_memory_open(&k->memory, &a->server.config, why, why_size);
	if (rc < 0)
		return rc;
	k->fd[KEPT_MEMORY] = k->memory.fd;
	a->server.ledger = k->memory.ledger;
	if (session_inherited_boot(k->memory.ledger))
		a->server.boot = session_inherited_boot(k->memory.ledger);
	return 0;
}

void access_keep_keys(struct server *s, const struct keyring *ring)
{
	const int rc = kept_self_write(((struct access *)s)->kept.memory.fd, s->identity, ring);

	if (rc < 0)
		log_warn("tls.inherited", "the next server will need the files in %s: %s", s->config.directory,
		         err_text(rc));
}

static void say(struct access *a, enum keeper_says what, const int fd[KEPT_KINDS])
{
	const struct levels levels = a->server.env.levels;
	const struct keeper_word word = {.says = what,
	                                 .server = a->server.config.id,
	                                 .level = levels.cluster,
	                                 .level_known = levels.known};

	CHECK(keeper_say(a->kept.socket, word, fd) == 0);
}

static void on_word(uv_poll_t *poll, int status UNUSED, int events UNUSED)
{
	struct access *a = container_of(container_of(poll, struct access_kept, poll), struct access, kept);
	struct keeper_word word;
	int fd[KEPT_KINDS];

	if (!keeper_hear(a->kept.socket, &word, fd)) {
		uv_poll_stop(poll); /* the keeper's death kills this process */
		return;
	}
	kept_close(fd);
	if (word.says == KEEPER_STOP || word.says == KEEPER_STOP_NOW)
		server_stop_relayed(&a->server, word.says == KEEPER_STOP_NOW);
	else if (word.says == KEEPER_REFUSES)
		a->kept.word.flags |= KEEPER_REFUSED;
	else if (word.says == KEEPER_ASKS)
		say(a, SERVER_ANSWERS, NULL);
}

void access_tell_ready(struct access *a)
{
	struct access_kept *k = &a->kept;
	int fd[KEPT_KINDS];

	if (k->socket < 0) {
		service_tell("READY=1");
		return;
	}
	memcpy(fd, k->fd, sizeof(fd));
	fd[KEPT_LOCK] = a->server.dir.lock_fd;
	FOR_EACH_FRONT(a, f, keep)
		f->row->keep(f->self, fd);
	say(a, SERVER_READY, fd);
	CHECK(uv_poll_init(&a->server.loop, &k->poll, k->socket) == 0);
	CHECK(uv_poll_start(&k->poll, UV_READABLE, on_word) == 0);
	k->listens = true;
	say(a, SERVER_ANSWERS, NULL);
}

void access_inherit(struct access *a)
{
	const struct keeper_word *w = &a->kept.word;
	const bool blame = w->flags & KEEPER_BLAME;
	const struct started_front *heir = NULL;
	bool blamed;

	FOR_EACH_FRONT(a, f, inherit) {
		CHECK(!heir);
		heir = f;
	}
	blamed = vol_inherit(a->volume, heir ? heir->row->handle_owner(heir->self) : NULL, w->died_at, blame);
	if (heir)
		blamed |= heir->row->inherit(heir->self, blame && !blamed);
	iobuf_adopted();
	if (blamed)
		say(a, SERVER_BLAMED, NULL);
	if (!heir)
		vol_resubmit_done(a->volume);
}

static bool may_get_verdict(const struct map *map)
{
	unsigned data_sites = 0;

	for (unsigned i = 0; i < map->sites; i++)
		data_sites += map_site_servers(map, map->site[i].id) > 0;
	return data_sites == 2;
}

/* Until a heartbeat is answered and the map is known, the predecessor's word stands: a crash loop extends
 * nothing. */
static void tell_serving(struct access *a, nsec_t now)
{
	const struct session *session = a->server.session;
	const bool ended = !session_id(session) || session_outvoted(session) || session_refusal(session);
	const struct map *map = vol_map(a->volume);
	nsec_t until = session_valid_until(session);
	struct access_kept *k = &a->kept;

	if (ended && !k->told_end)
		serving_tell(a->server.dir.lock_fd, 0);
	k->told_end = ended;
	if (ended || until <= k->valid_until)
		return;
	k->valid_until = until;
	if (map && may_get_verdict(map))
		until = MIN(until, now + VERDICT_MISSED_FOR);
	if (map)
		serving_tell(a->server.dir.lock_fd, until);
}

void access_tell_standing(struct access *a, nsec_t now)
{
	const enum keeper_says touch =
		now < session_valid_until(a->server.session) ? SERVER_IN_TOUCH : SERVER_CUT_OFF;
	struct access_kept *k = &a->kept;

	tell_serving(a, now);
	if (!k->listens)
		return;
	if (k->word.level < a->server.env.levels.cluster) {
		k->word.level = a->server.env.levels.cluster;
		say(a, SERVER_LEVEL, NULL);
	}
	if (k->touch != touch) {
		k->touch = touch;
		say(a, touch, NULL);
	}
}

void access_leave_keeper(struct access *a)
{
	if (!a->kept.listens)
		return;
	say(a, SERVER_LEAVES, NULL);
	uv_close((uv_handle_t *)&a->kept.poll, NULL);
	a->kept.listens = false;
}
