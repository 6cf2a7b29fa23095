/* The client that lists directories: that of the names, which come and go meanwhile, and the root, where the
 * files are that others write. It asks for small pieces, with attributes or without, throws some of an answer
 * away as a program does that seeks, and looks at what came, as `ls -l` does. */

#include "tests/sim/clients/client.h"

#include <sys/stat.h>

#include "tests/sim/clients/vm.h"

#define LISTINGS_MAX 8u     /* of names at the same time: check_names.c judges no more */
#define ROOM_MIN 560u       /* for one entry with attributes and a long name, also over NFS */
#define FILES_IN_ROOT 4u    /* the first of its names, and of the history's files */
#define NAME(s) {(const uint8_t *)(s), sizeof(s) - 1}

enum { ROOT_DIR = FILES_IN_ROOT, ROOT_DEPOT, ROOT_GUEST, ROOT_FOUND };
static const struct span root_names[NAMES_MAX] = {NAME("f0"),  NAME("f1"),  NAME("f2"),  NAME("f3"),
                                                  NAME("dir"), NAME(DEPOT), NAME("dvm"), NAME("lost+found")};

static uint64_t draw(struct client *cl, uint64_t below)
{
	return random_below(&cl->c->w.stream[STREAM_CLIENT], below);
}

static bool of_names(const struct client *cl)
{
	return cl->list.names && cl->list.names != root_names;
}

void client_list(struct client *cl)
{
	const struct name_op op = {.type = NAME_LIST, .mount = cl->n->index, .life = cl->n->life};
	struct cluster *c = cl->c;

	cl->list = (struct listing){.self = c->root, .parent = cl->nfs ? c->root : project_root(cl->n->project),
	                            .names = root_names, .dotless = cl->nfs && cl->nfs->v4};
	if (c->listings == LISTINGS_MAX || draw(cl, 3) == 0)
		return;
	cl->list.self = c->dir;
	cl->list.parent = c->root;
	cl->list.names = client_names(c);
	cl->list.type = c->shape.name_dirs ? S_IFDIR : S_IFREG;
	c->listings++;
	client_standing(c);
	cl->list_op = history_name_begin(&c->hist, &op);
}

void client_list_given_up(struct client *cl)
{
	if (of_names(cl)) {
		cl->c->listings--;
		history_name_event(&cl->c->hist, NAME_UNKNOWN, cl->list_op);
	}
	cl->list.names = NULL;
}

/* Nothing comes to the root or leaves it, but for a file that the operator gives up after a restore. */
static void check_root(struct client *cl)
{
	const struct listing *l = &cl->list;
	const struct cluster *c = cl->c;
	bool whole = l->again == 0 && l->ino[ROOT_DIR] == c->dir && l->ino[ROOT_DEPOT] == c->depot &&
	             l->ino[ROOT_GUEST] == (c->shape.guest ? vm_group() : 0) &&
	             (c->restored || !l->ino[ROOT_FOUND]);

	for (unsigned i = 0; i < FILES_IN_ROOT; i++)
		whole &= l->ino[i] == c->hist.file[i].ino ||
		         (!l->ino[i] && c->restored && c->hist.file[i].gone);
	if (!whole)
		world_fail(&cl->c->w, "P3: client %u on %u lists the root without all that is there, or twice",
		           cl->id, cl->n->id);
}

static void end(struct client *cl)
{
	struct history *h = &cl->c->hist;
	const char *wrong = listing_end(&cl->list);

	if (wrong)
		world_fail(&cl->c->w, "P3: client %u on %u lists %" PRIu64 ": %s", cl->id, cl->n->id,
		           cl->list.self, wrong);
	if (of_names(cl)) {
		client_standing(cl->c);
		memcpy(h->name_op[cl->list_op].listed, cl->list.ino, sizeof(cl->list.ino));
		h->name_op[cl->list_op].again = cl->list.again;
		history_name_event(h, NAME_RETURN, cl->list_op);
		cl->c->listings--;
	} else {
		check_root(cl);
	}
	cl->c->met.features |= FEATURE(LISTS);
	cl->list.names = NULL;
}

/* --- attributes: what is told of a file's size is a stat of it --- */

static void begin_stat(struct client *cl, uint32_t file)
{
	const struct hist_op op = {.type = HIST_STAT, .client = cl->id, .mount = cl->mount, .file = file,
	                           .begun = cl->c->w.now};

	(void)history_begin(&cl->c->hist, &op);
}

static void told(struct client *cl, uint32_t op, uint64_t size)
{
	struct hist_op *o = &cl->c->hist.op[op];

	world_trace(&cl->c->w, "client %u: stat %u of file %u, begun at %" PRId64 " us: %" PRIu64 " bytes",
	            cl->id, op, o->file, o->begun / 1000, size);
	o->value = size;
	history_end(&cl->c->hist, op, 0, cl->c->w.now);
}

/* Without a validity the kernel asks once more before it tells anybody. With one it does not ask until then,
 * unless it is told to; but it takes nothing that a change here has overtaken. */
static void end_stat(struct client *cl, uint32_t op, const struct msg_r_inode *attr, nsec_t valid)
{
	const uint32_t file = cl->c->hist.op[op].file;

	if (valid <= 0)
		return;
	told(cl, op, attr->size);
	if (cl->nfs || cl->changed >> file & 1)
		return;
	cl->believed[file].size = attr->size;
	cl->believed[file].until = cl->c->w.now + valid;
}

void client_lists_forget(struct cluster *c, const struct node *n, uint64_t ino)
{
	uint32_t file = 0;

	while (file < FILES_IN_ROOT && c->hist.file[file].ino != ino)
		file++;
	for (unsigned i = 0; i < c->clients && c->shape.lists && file < FILES_IN_ROOT; i++) {
		struct client *cl = c->client[i];

		if (cl->n != n || cl->kind != CLIENT_LIST)
			continue;
		cl->believed[file].until = 0;
		cl->changed |= (uint8_t)(1u << file);
	}
}

/* Others here may see already what a program is writing there. The kernel is told before that call ends. */
static bool is_changing(const struct client *cl, uint32_t file)
{
	for (unsigned i = 0; i < cl->c->clients; i++) {
		const struct client *w = cl->c->client[i];

		if (w->n == cl->n && (w->dead ? w->nfs_calls > 0 : w->busy) && client_changes(w) &&
		    w->req.ino == cl->c->hist.file[file].ino)
			return true;
	}
	return false;
}

/* A stat that nobody hears of. */
static void stat_cached(struct client *cl)
{
	const uint32_t file = (uint32_t)draw(cl, FILES_IN_ROOT), op = cl->c->hist.ops;

	if (cl->believed[file].until <= cl->c->w.now || is_changing(cl, file))
		return;
	begin_stat(cl, file);
	told(cl, op, cl->believed[file].size);
}

/* --- one answer --- */

static void take_one(struct client *cl, const struct listing_entry *e, const struct vol_dirent_plus *plus)
{
	const char *wrong = listing_add(&cl->list, e);
	const unsigned name = cl->list.last;

	if (!wrong && plus->attr_valid > 0 && plus->attr.ino != e->ino)
		wrong = "attributes of another inode";
	if (wrong)
		world_fail(&cl->c->w, "P3: client %u on %u lists %" PRIu64 ", %.*s at %" PRIu64 ": %s", cl->id,
		           cl->n->id, cl->list.self, (int)MIN(e->name.len, 4u), e->name.p, e->cookie, wrong);
	else if (name < FILES_IN_ROOT && !of_names(cl) && cl->req.flags & VOL_F_PLUS)
		end_stat(cl, cl->op + name, &plus->attr, plus->attr_valid);
	if (!wrong && name < NAMES_MAX && !cl->nfs && cl->step % 2)
		cl->looks |= (uint8_t)(1u << name);
}

/* True if that was all. */
static bool take(struct client *cl)
{
	const struct slice out = cl->req.out;
	struct cursor in = {out.len ? slice_data(out) : NULL, out.len, false};
	unsigned most = draw(cl, 4) ? UINT32_MAX : 1 + (unsigned)draw(cl, 3);

	while (in.left && most-- > 0 && !cl->c->w.failed) {
		struct vol_dirent_plus plus = {0};
		struct listing_entry e;

		e.ino = cursor_u64(&in);
		e.cookie = cursor_u64(&in);
		e.type = cursor_u32(&in);
		e.name.len = cursor_u16(&in);
		e.name.p = cursor_take(&in, e.name.len);
		if (cl->req.flags & VOL_F_PLUS)
			memcpy(&plus, cursor_take(&in, sizeof(plus)), sizeof(plus));
		CHECK(!in.bad);
		take_one(cl, &e, &plus);
	}
	return out.len == 0 || (cl->nfs && in.left == 0 && cl->req.out_len);
}

static void go_on(struct client *cl)
{
	if (draw(cl, 4))
		client_wake(cl, world_between(&cl->c->w, STREAM_CLIENT, 10 * 1000, NSEC_MSEC));
	else
		client_rest(cl);
}

static void came(struct client *cl)
{
	if (cl->rc < 0) {
		client_failed(cl, "listing");
		client_rest(cl);
		return;
	}
	cl->errors = 0;
	if (take(cl))
		end(cl);
	go_on(cl);
}

static void ask(struct client *cl)
{
	const struct vol_req req = {.op = VOL_READDIR, .ino = cl->list.self, .off = cl->list.cookie,
	                            .len = ROOM_MIN + draw(cl, 3) * draw(cl, 1000),
	                            .flags = draw(cl, 2) ? VOL_F_PLUS : 0};

	cl->req = req;
	cl->changed = 0;
	cl->op = cl->c->hist.ops;
	for (uint32_t i = 0; i < FILES_IN_ROOT && !of_names(cl) && req.flags; i++)
		begin_stat(cl, i);
	client_submit(cl, came);
}

/* --- looks --- */

static void looked(struct client *cl)
{
	if (cl->rc == 0 && cl->file < FILES_IN_ROOT)
		end_stat(cl, cl->op, &cl->req.attr, cl->req.attr_valid);
	else if (cl->rc < 0)
		client_failed(cl, "look at a file");
	go_on(cl);
}

static void look(struct client *cl)
{
	const struct vol_req req = {.op = VOL_LOOKUP, .ino = cl->c->root};
	unsigned name = 0;

	while (!(cl->looks >> name & 1))
		name++;
	cl->looks &= (uint8_t)(cl->looks - 1);
	if (cl->looks_at_names) {
		client_name(cl, NAME_LOOKUP, name, 0, go_on);
		return;
	}
	cl->req = req;
	cl->req.name = root_names[name];
	cl->file = name;
	cl->changed = 0;
	cl->op = cl->c->hist.ops;
	if (name < FILES_IN_ROOT)
		begin_stat(cl, name);
	client_submit(cl, looked);
}

void client_step_list(struct client *cl)
{
	stat_cached(cl);
	if (cl->looks) {
		look(cl);
		return;
	}
	if (!cl->list.names) {
		cl->step++;
		client_list(cl);
		cl->looks_at_names = of_names(cl);
	}
	ask(cl);
}
