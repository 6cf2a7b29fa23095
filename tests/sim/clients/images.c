#include "tests/sim/clients/images.h"

#include <stdio.h>

#include "access-server/volume/rights.h"
#include "common/base/mem.h"
#include "tests/sim/checks/check_images.h"

struct images *images_of(struct cluster *c)
{
	if (!c->images)
		c->images = mem_new(sizeof(*c->images));
	return c->images;
}

void images_free(struct images *all)
{
	for (unsigned i = 0; all && i < all->n; i++)
		mem_free(all->image[i].bytes);
	for (unsigned i = 0; all && i < CLIENTS_MAX; i++) {
		if (all->job[i])
			mem_free(all->job[i]->bytes);
		mem_free(all->job[i]);
	}
	mem_free(all);
}

struct image_job *image_job(struct client *cl)
{
	struct image_job **job = &images_of(cl->c)->job[cl->id];

	if (!*job)
		*job = mem_new(sizeof(**job));
	return *job;
}

static struct span name_of(const struct image *i)
{
	return (struct span){(const uint8_t *)i->name, (uint32_t)strlen(i->name)};
}

static struct vol_req *named(struct client *cl, enum vol_op op, const struct image *i)
{
	cl->req = (struct vol_req){.op = op, .ino = cluster_depot(cl->c), .name = name_of(i)};
	return &cl->req;
}

/* --- taking --- */

static void is_there(struct cluster *c, struct image *i)
{
	if (i->state == IMAGE_UNSURE)
		i->state = IMAGE_MADE;
	if (i->ended)
		return;
	i->ended = c->hist.ops + 1;
	for (uint32_t op = i->read; !i->like && i->source != NO_FILE && op < i->read + 2; op++)
		history_end(&c->hist, op, 0, c->w.now);
}

static void taken(struct client *cl)
{
	struct image_job *job = image_job(cl);

	job->refusal = cl->rc == 0 ? (unsigned)cl->req.out_len : 0;
	world_trace(&cl->c->w, "client %u has asked for %u images from %s on: rc %d, refusal %u", cl->id,
	            job->count, job->image->name, cl->rc, job->refusal);
	for (struct image *i = job->image; i < job->image + job->count && cl->rc == 0; i++) {
		if (!job->refusal)
			is_there(cl->c, i);
		else
			check_image_refused(cl, i);
	}
	if (job->refusal)
		cl->rc = -EAGAIN;
	cl->next(cl);
}

/* Both ops concern nothing until the image has been read. */
static void begin_read(struct client *cl, struct image *i)
{
	const struct hist_op op = {.type = HIST_READ, .client = cl->id, .mount = MOUNT_OF_IMAGES,
	                           .file = i->source, .read_only = true, .begun = cl->c->w.now};

	i->read = history_begin(&cl->c->hist, &op);
	(void)history_begin(&cl->c->hist, &op);
}

static uint64_t source_ino(const struct cluster *c, const struct image_source *from)
{
	if (from->image)
		return from->image->ino;
	return from->file != NO_FILE ? c->hist.file[from->file].ino : from->ino;
}

struct image *images_take(struct client *cl, const struct image_source *from, unsigned n, bool clones,
                          void (*after)(struct client *cl))
{
	static const struct who root = {0};
	struct images *all = images_of(cl->c);
	struct image_job *job = image_job(cl);
	uint8_t *end = job->files;

	CHECK(n <= IMAGES_AT_ONCE && all->n + n <= IMAGES_MAX);
	job->image = &all->image[all->n];
	job->count = n;
	for (struct image *i = job->image; i < job->image + n; i++, from++) {
		*i = (struct image){.clone = clones, .source = from->image ? from->image->source : from->file,
		                    .like = from->image, .first = job->image, .file = NO_FILE};
		snprintf(i->name, sizeof(i->name), "%c%u", clones ? 'c' : 's', all->n++ % IMAGES_MAX);
		if (!i->like && i->source != NO_FILE)
			begin_read(cl, i);
		end = snapshot_file_put(end, &(struct snapshot_file){source_ino(cl->c, from), name_of(i)});
		world_trace(&cl->c->w, "client %u asks for %s of %" PRIu64, cl->id, i->name,
		            source_ino(cl->c, from));
	}
	cl->req = (struct vol_req){.op = VOL_SNAPSHOT, .ino = cluster_depot(cl->c), .who = &root, .mode = 0644,
	                           .value = {job->files, (uint32_t)(end - job->files)},
	                           .valid = clones ? SNAPSHOT_CLONES : 0};
	cl->next = after;
	client_submit(cl, taken);
	return job->image;
}

/* --- examining --- */

static struct vol_req *on_image(struct client *cl, enum vol_op op)
{
	const struct image_job *job = image_job(cl);

	cl->req = (struct vol_req){.op = op, .ino = job->image->ino, .handle = job->handle, .off = job->off};
	return &cl->req;
}

static void closed(struct client *cl)
{
	cl->rc = image_job(cl)->rc;
	cl->next(cl);
}

static void end(struct client *cl, int rc)
{
	image_job(cl)->rc = rc;
	on_image(cl, VOL_CLOSE);
	client_submit(cl, closed);
}

/* A clone that others may write by now is the history's matter. */
static bool ends(struct client *cl)
{
	if (cl->rc == 0 && image_job(cl)->image->file == NO_FILE && !cl->c->w.failed)
		return false;
	end(cl, cl->rc);
	return true;
}

static void ask_changes(struct client *cl);

static void on_changes(struct client *cl)
{
	struct image_job *job = image_job(cl);
	const struct ioctl_range *r;

	if (cl->rc == 0 && cl->req.out_len)
		cl->rc = -EAGAIN;
	if (ends(cl))
		return;
	for (uint32_t at = 0; at < cl->req.out.len; at += sizeof(*r)) {
		r = (const void *)(slice_data(cl->req.out) + at);
		CHECK(r->off >= job->off && r->off + r->len <= FILE_BYTES);
		memset(job->changed + r->off / PAGE_BYTES, r->hole ? PAGE_HOLE : PAGE_DATA,
		       ALIGN_UP(r->len, PAGE_BYTES) / PAGE_BYTES);
	}
	job->off = cl->req.seek_off;
	ask_changes(cl);
}

static void ask_changes(struct client *cl)
{
	struct image_job *job = image_job(cl);

	if (job->off >= job->size) {
		check_image_changes(cl, job);
		end(cl, 0);
		return;
	}
	job->point = job->since ? job->since->point : (struct ioctl_point){0};
	on_image(cl, VOL_CHANGES)->value = (struct span){(const uint8_t *)&job->point, sizeof(job->point)};
	client_submit(cl, on_changes);
}

static void on_seek(struct client *cl)
{
	struct image_job *job = image_job(cl);
	const uint64_t found = cl->rc == -ENXIO ? FILE_BYTES : cl->req.seek_off;

	cl->rc = cl->rc == -ENXIO ? 0 : cl->rc;
	if (ends(cl))
		return;
	check_image_hole(cl, job->image, job->off, found);
	if (job->image->clone) {
		end(cl, 0);
		return;
	}
	job->off = 0;
	memset(job->changed, PAGE_SAME, sizeof(job->changed));
	ask_changes(cl);
}

static void on_stat(struct client *cl)
{
	struct image_job *job = image_job(cl);

	if (ends(cl))
		return;
	job->size = cl->req.attr.size;
	check_image_read(cl, job, cl->req.attr.pages);
	job->off = cl->ops % 3 * 7 * PAGE_BYTES;
	on_image(cl, VOL_SEEK)->flags = VOL_F_SEEK_DATA;
	client_submit(cl, on_seek);
}

static void read_on(struct client *cl);

static void on_read(struct client *cl)
{
	struct image_job *job = image_job(cl);

	if (ends(cl))
		return;
	if (cl->req.out_len)
		memcpy(job->bytes + job->off, slice_data(cl->req.out), cl->req.out_len);
	job->off += cl->req.len;
	read_on(cl);
}

/* In pieces that end anywhere. */
static void read_on(struct client *cl)
{
	const struct image_job *job = image_job(cl);

	if (job->off == FILE_BYTES) {
		on_image(cl, VOL_GETATTR);
		client_submit(cl, on_stat);
		return;
	}
	on_image(cl, VOL_READ)->len = MIN(FILE_BYTES - job->off, (40000 + cl->ops % 4 * 25536));
	client_submit(cl, on_read);
}

static void on_origin(struct client *cl)
{
	struct image_job *job = image_job(cl);
	struct ioctl_origin o;

	if (ends(cl))
		return;
	memcpy(&o, slice_data(cl->req.out), sizeof(o));
	job->point = o.point;
	mem_free(job->bytes);
	job->bytes = mem_new(FILE_BYTES);
	read_on(cl);
}

static void opened(struct client *cl)
{
	if (cl->rc < 0) {
		cl->next(cl);
		return;
	}
	image_job(cl)->handle = cl->req.out_handle;
	on_image(cl, VOL_ORIGIN);
	client_submit(cl, on_origin);
}

static void looked_up(struct client *cl)
{
	struct image *i = image_job(cl)->image;

	if (cl->rc < 0) {
		cl->next(cl);
		return;
	}
	check_image_found(cl, i, cl->req.attr.ino);
	i->ino = cl->req.attr.ino;
	is_there(cl->c, i);
	on_image(cl, VOL_OPEN)->flags = VOL_F_READ_ONLY;
	client_submit(cl, opened);
}

void image_examine(struct client *cl, struct image *i, const struct image *since,
                   void (*after)(struct client *cl))
{
	struct image_job *job = image_job(cl);

	world_trace(&cl->c->w, "client %u examines %s", cl->id, i->name);
	job->image = i;
	job->since = since;
	job->handle = job->off = 0;
	cl->next = after;
	named(cl, VOL_LOOKUP, i);
	client_submit(cl, looked_up);
}

/* --- the rest of its life --- */

void image_delete(struct client *cl, struct image *i, void (*after)(struct client *cl))
{
	world_trace(&cl->c->w, "client %u deletes %s", cl->id, i->name);
	i->state = IMAGE_DELETED;
	if (i->file != NO_FILE)
		cl->c->hist.file[i->file].gone = true;
	named(cl, VOL_UNLINK, i);
	client_submit(cl, after);
}

uint32_t image_becomes_file(struct cluster *c, struct image *i)
{
	struct history *h = &c->hist;
	struct hist_file *f = &h->file[h->files];
	struct hist_op sized = {.type = HIST_WRITE, .mount = MOUNT_OF_IMAGES, .file = h->files, .cut = true,
	                        .sync = true, .begun = c->w.now};

	CHECK(i->clone && i->bytes && i->source != NO_FILE && h->files < FILES_MAX);
	*f = h->file[i->source];
	f->ino = i->ino;
	f->gone = false;
	f->first = image_values(c, i);
	f->family = hist_family(h, i->source);
	sized.unit = (uint32_t)(i->size / f->unit_bytes);
	history_end(h, history_begin(h, &sized), 0, c->w.now);
	world_trace(&c->w, "%s (%" PRIu64 ") is file %u", i->name, i->ino, h->files);
	return i->file = h->files++;
}
