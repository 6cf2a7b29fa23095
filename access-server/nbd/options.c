/* The handshake. An option that names an export becomes a question, and no further input is taken until that is
 * answered. */
#include "access-server/nbd/state.h"

#include <stdio.h>

#define OLD_STYLE_ZEROS 124

static void reply(struct nbd_conn *c, uint32_t option, uint32_t type, struct span payload)
{
	uint8_t bytes[NBD_OPTION_REPLY_BYTES + WHY_MAX], *p = nbd_put(bytes, 8, NBD_OPTION_REPLY_MAGIC);

	CHECK(payload.len <= WHY_MAX);
	p = nbd_put(nbd_put(nbd_put(p, 4, option), 4, type), 4, payload.len);
	if (payload.len > 0)
		memcpy(p, payload.p, payload.len);
	conn_reply(c, (struct span){bytes, NBD_OPTION_REPLY_BYTES + payload.len}, (struct slice){0}, 0);
}

/* --- the end of a question --- */

void question_free(struct question *q)
{
	if (q->walk.step.then)
		iobuf_put(q->walk.step.req.out.buf);
	q->c->question = NULL;
	if (!q->c->client && q->c->due == NSEC_NEVER) { /* its time ran out while the server looked */
		conn_set_due(q->c, nbd_now(q->c->n) + (q->c->overdue ? 0 : HANDSHAKE_WITHIN));
		q->c->overdue = true;
	}
	conn_wake(q->c);
	walk_fini(&q->walk);
	mem_free(q);
}

static void acknowledge(struct question *q, struct span payload)
{
	reply(q->c, q->code, NBD_REP_ACK, payload);
	question_free(q);
}

void question_refuse(struct question *q, uint32_t code, const char *fmt, ...)
{
	struct nbd_conn *c = q->c;
	char why[WHY_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(why, sizeof(why), fmt, args);
	va_end(args);
	if (c->phase != CONN_ENDING) {
		c->n->stats.refused++;
		nbd_log(c->n, "nbd.refused", "process %" PRIu64 " of user %" PRIu32 " asks for %.400s: %s",
		        c->peer.process.pid, c->peer.who.uid, q->name, why);
	}
	if (q->code == NBD_OPT_EXPORT_NAME) /* which has no way to tell */
		conn_break(c);
	reply(c, q->code, code, span_of(why));
	question_free(q);
}

static void tell_export(struct question *q, uint64_t size)
{
	const unsigned writable =
		NBD_SEND_FUA | NBD_SEND_TRIM | NBD_SEND_WRITE_ZEROES | NBD_SEND_FAST_ZERO;
	const unsigned flags = (NBD_HAS_FLAGS | NBD_SEND_FLUSH | NBD_CAN_MULTI_CONN) |
	                       (q->export.read_only ? NBD_READ_ONLY : writable);
	struct nbd_conn *c = q->c;
	uint8_t export[12], sizes[14], *p;

	nbd_put(nbd_put(nbd_put(export, 2, NBD_INFO_EXPORT), 8, size), 2, flags);
	if (q->code == NBD_OPT_EXPORT_NAME) {
		conn_reply(c, (struct span){export + 2, sizeof(export) - 2}, (struct slice){0},
		           c->no_zeroes ? 0 : OLD_STYLE_ZEROS);
		question_free(q);
		return;
	}
	p = nbd_put(nbd_put(nbd_put(sizes, 2, NBD_INFO_BLOCK_SIZE), 4, 1), 4, PAGE_BYTES);
	nbd_put(p, 4, c->structured ? NBD_PAYLOAD_MAX : PIECE_MAX);
	reply(c, q->code, NBD_REP_INFO, (struct span){export, sizeof(export)});
	reply(c, q->code, NBD_REP_INFO, (struct span){sizes, sizeof(sizes)});
	acknowledge(q, (struct span){0});
}

void question_announced(struct question *q, int rc)
{
	const uint8_t has_writer = q->writer[0] || q->writer[1];

	if (rc < 0)
		question_refuse(q, NBD_REP_ERR_POLICY, "the announcement cannot be stored: %s", err_text(rc));
	else
		acknowledge(q, (struct span){&has_writer, 1});
}

/* --- with the file --- */

static void refuse_path(struct question *q, int rc)
{
	if (rc == -EACCES)
		question_refuse(q, NBD_REP_ERR_POLICY,
		                "user %" PRIu32 " may not %s it, or not search a directory above it: change "
		                "owner, mode or ACL", q->c->peer.who.uid,
		                q->export.read_only ? "read" : "read and write");
	else if (rc == -EXDEV)
		question_refuse(q, NBD_REP_ERR_POLICY, "its path leaves the root, by .. or by a symbolic link");
	else if (rc == -EINVAL)
		question_refuse(q, NBD_REP_ERR_UNKNOWN, "that is no regular file: name the path of an image");
	else
		question_refuse(q, NBD_REP_ERR_UNKNOWN, "%s; a path begins at the root of the datastore, or of "
		                "this server's project", err_text(rc));
}

static void on_header(struct step *s)
{
	struct question *q = container_of(s, struct question, walk.step);

	tell_export(q, size_by_header(&s->req, q->walk.attr.size));
}

static void on_size(struct step *s)
{
	struct question *q = container_of(s, struct question, walk.step);
	const uint64_t size = q->walk.attr.size = s->req.attr.size;

	if (s->req.rc < 0)
		refuse_path(q, s->req.rc);
	else if (q->c->phase != CONN_ENDING && size_needs_header(q->export, size))
		step_begin(s, size_header_req(q->walk.attr.ino), on_header);
	else
		tell_export(q, size_without_header(q->export, size));
}

static void make_socket(struct question *q)
{
	const struct nbd *n = q->c->n;
	char path[NBD_SOCKET_PATH_BYTES];
	const int rc = n->ops->make_socket(n->ctx, q->name, path);

	if (rc < 0)
		question_refuse(q, NBD_REP_ERR_POLICY, "its socket cannot be made: %s", err_text(rc));
	else
		acknowledge(q, span_of(path));
}

static void open_found(struct question *q)
{
	const struct nbd *n = q->c->n;

	if (!client_for(n, q->c->peer.process, q->name)) {
		if (!clients_have_room(q)) {
			question_refuse(q, NBD_REP_ERR_POLICY,
			                "too many opens: the limits are %d, %d a process and %d an export",
			                NBD_CLIENTS_MAX, NBD_PER_PROCESS_MAX, NBD_PER_IMAGE_MAX);
			return;
		}
		client_open(q);
	}
	question_go_on(q);
}

static void on_found(struct walk *w, int rc)
{
	struct question *q = container_of(w, struct question, walk);

	if (q->c->phase == CONN_ENDING)
		question_free(q);
	else if (rc < 0)
		refuse_path(q, rc);
	else if (q->c->n->env->levels.cluster < LEVEL_NBD)
		question_refuse(q, NBD_REP_ERR_POLICY,
		                "NBD needs the upgrade to be finished: see distcloud upgrade");
	else if (q->ino && q->ino != w->attr.ino)
		question_refuse(q, NBD_REP_ERR_UNKNOWN,
		                "this server has another file under that path: name the configuration of the "
		                "access server that mounts it");
	else if (q->code == NBD_OPT_INFO)
		step_begin(&w->step, (struct vol_req){.op = VOL_GETATTR, .ino = w->attr.ino}, on_size);
	else if (q->code == NBD_OPT_SOCKET)
		make_socket(q);
	else if (q->code == NBD_OPT_ANNOUNCE)
		writer_announce(q);
	else
		open_found(q);
}

/* --- opening --- */

static void refuse_lost(struct question *q)
{
	struct nbd *n = q->c->n;

	n->stats.lost_writers++;
	n->stats.lost_at = nbd_now(n);
	mem_free(n->lost_path);
	n->lost_path = mem_printf("%s", q->export.path);
	question_refuse(q, NBD_REP_ERR_POLICY,
	                "this process had it open for writing when the access server stopped. It has lost its "
	                "lock, and perhaps writes that it had not flushed: restart it");
}

/* A process that has the image open goes on with that, whatever has become of the path and its rights. */
void question_go_on(struct question *q)
{
	struct nbd_conn *c = q->c;
	struct nbd *n = c->n;
	struct client *cl = client_for(n, c->peer.process, q->name);

	q->waits = cl && (cl->is->state != ROW_NBD_OPEN || client_has_dying_conn(cl));
	if (q->waits)
		return;
	if (cl) {
		client_attach(cl, c);
		tell_export(q, cl->is->size);
	} else if (n->ops->is_noted(n->ctx, c->peer.process, q->name)) {
		refuse_lost(q);
	} else {
		walk_begin(&q->walk, q->export.path, on_found);
	}
}

static void ask(struct nbd_conn *c, const struct nbd_option *o)
{
	struct question *q = c->question = mem_new(sizeof(*q));
	const bool ours = o->code == NBD_OPT_SOCKET || o->code == NBD_OPT_ANNOUNCE;
	const struct nbd *n = c->n;

	q->c = c;
	q->code = o->code;
	q->ino = o->ino;
	memcpy(q->name, o->name.p, o->name.len);
	if (o->host.len > 0)
		memcpy(q->host, o->host.p, o->host.len);
	q->export = nbd_export_of(q->name);
	q->export.read_only &= o->code != NBD_OPT_ANNOUNCE;
	q->walk.step.n = c->n;
	q->walk.who = &c->peer.who;
	q->walk.want = q->export.read_only ? RIGHT_READ : RIGHT_READ | RIGHT_WRITE;
	if (c->peer.confined && (ours || !n->ops->socket_opens(n->ctx, c->socket, q->name)))
		question_refuse(q, NBD_REP_ERR_POLICY,
		                "this socket opens only the export that it was made for");
	else if (o->code == NBD_OPT_GO || o->code == NBD_OPT_EXPORT_NAME)
		question_go_on(q);
	else
		walk_begin(&q->walk, q->export.path, on_found);
}

/* --- the other options --- */

static void meta_context(struct nbd_conn *c, const struct nbd_option *o)
{
	uint8_t context[4 + sizeof(NBD_ALLOCATION) - 1];
	const bool sets = o->code == NBD_OPT_SET_META_CONTEXT;

	if (!c->structured) {
		reply(c, o->code, NBD_REP_ERR_INVALID, span_of("ask for structured replies first"));
		return;
	}
	if (sets)
		c->allocation = o->allocation;
	memcpy(nbd_put(context, 4, sets ? ALLOCATION_ID : 0), NBD_ALLOCATION, sizeof(context) - 4);
	if (o->allocation)
		reply(c, o->code, NBD_REP_META_CONTEXT, (struct span){context, sizeof(context)});
	reply(c, o->code, NBD_REP_ACK, (struct span){0});
}

void option_begin(struct nbd_conn *c, const struct nbd_option *o)
{
	if (o->invalid) {
		conn_malformed(c, "an option has a wrong length, or a name that is too long or has a NUL");
		return;
	}
	switch (o->code) {
	case NBD_OPT_EXPORT_NAME:
	case NBD_OPT_INFO:
	case NBD_OPT_GO:
	case NBD_OPT_SOCKET:
	case NBD_OPT_ANNOUNCE:
		ask(c, o);
		break;
	case NBD_OPT_LIST_META_CONTEXT:
	case NBD_OPT_SET_META_CONTEXT:
		meta_context(c, o);
		break;
	case NBD_OPT_STRUCTURED_REPLY:
	case NBD_OPT_ABORT:
	case NBD_OPT_LIST: /* every file is an export, and none is listed */
		c->structured |= o->code == NBD_OPT_STRUCTURED_REPLY;
		c->phase = o->code == NBD_OPT_ABORT ? CONN_ENDING : c->phase;
		reply(c, o->code, NBD_REP_ACK, (struct span){0});
		break;
	default:
		reply(c, o->code, NBD_REP_ERR_UNSUP, span_of("this server does not have that option"));
	}
}
