#include "access-server/nfs/fence/away_record.h"

#include "access-server/volume/volume.h"
#include "common/base/bytes.h"

#define OF_WRITERS ((uint64_t)1 << 63)

bool away_decode(struct away *a, struct span bytes)
{
	struct cursor cur = {bytes.p, bytes.len, false};

	a->n = 0;
	if (bytes.len % AWAY_FILE_BYTES != 0 || bytes.len > AWAY_BYTES_MAX)
		return false;
	while (cur.left > 0) {
		struct away_file f = {.ino = cursor_u64(&cur)};

		f.loss = f.ino & OF_WRITERS ? LOSS_OF_WRITERS : LOSS_OF_ALL;
		f.ino &= ~OF_WRITERS;
		f.mtime = cursor_u64(&cur);
		f.era = cursor_u32(&cur);
		a->file[a->n++] = f;
	}
	return true;
}

size_t away_encode(const struct away *a, uint8_t out[AWAY_BYTES_MAX])
{
	for (unsigned i = 0; i < a->n; i++) {
		uint8_t *p = out + (size_t)i * AWAY_FILE_BYTES;

		put_u64le(p, a->file[i].ino | (a->file[i].loss == LOSS_OF_WRITERS ? OF_WRITERS : 0));
		put_u64le(p + 8, a->file[i].mtime);
		put_u32le(p + 16, a->file[i].era);
	}
	return (size_t)a->n * AWAY_FILE_BYTES;
}

/* Only a crash moves the time by so little. Whoever has written the file did so long after the client. */
static bool is_unchanged(const struct away_file *f)
{
	return f->found >= f->mtime && f->found <= f->mtime + VOL_TIMES_AHEAD;
}

static void remove_at(struct away *a, unsigned i)
{
	a->n--;
	memmove(a->file + i, a->file + i + 1, (a->n - i) * sizeof(*a->file));
}

/* It may have been lost before: what was opened since then is pending now. */
void away_add(struct away *a, uint64_t ino, uint64_t mtime, uint32_t era)
{
	for (unsigned i = 0; i < a->n; i++) {
		if (a->file[i].ino != ino)
			continue;
		if (a->file[i].mtime)
			return;
		era = MAX(era, a->file[i].era + 1);
	}
	if (a->n == AWAY_FILES_MAX)
		remove_at(a, 0);
	a->file[a->n++] = (struct away_file){.ino = ino, .mtime = mtime, .era = era, .fresh = true};
}

bool away_lose(struct away *a, uint64_t ino, uint32_t era, enum loss loss)
{
	for (unsigned i = 0; i < a->n; i++) {
		if (a->file[i].ino != ino || a->file[i].mtime || a->file[i].loss != loss)
			continue;
		if (a->file[i].era >= era)
			return false;
		a->file[i].era = era;
		return true;
	}
	if (a->n == AWAY_FILES_MAX)
		remove_at(a, 0);
	a->file[a->n++] = (struct away_file){.ino = ino, .loss = loss, .era = era};
	return true;
}

bool away_confirm(struct away *a)
{
	bool any = false;

	for (unsigned i = a->n; i-- > 0;) {
		struct away_file *f = &a->file[i];

		if (!f->fresh)
			continue;
		f->fresh = false;
		if (is_unchanged(f))
			any = true;
		else
			remove_at(a, i);
	}
	return any;
}

/* What was lost twice needs one entry, which is good for the handles of both eras. */
static void keep_lost(struct away *a, const struct away_file *f)
{
	for (unsigned i = 0; i < a->n; i++) {
		if (a->file[i].ino == f->ino && a->file[i].loss == f->loss) {
			a->file[i].era = MAX(a->file[i].era, f->era);
			return;
		}
	}
	a->file[a->n++] = *f;
}

bool away_judge(struct away *a)
{
	const unsigned all = a->n;
	bool changed = false;

	a->n = 0;
	for (unsigned i = 0; i < all; i++) {
		struct away_file f = a->file[i];
		const bool pending = f.mtime != 0;

		changed |= pending;
		if (pending && (!f.found || is_unchanged(&f)))
			continue;
		f.mtime = 0;
		keep_lost(a, &f);
	}
	return changed;
}

bool away_forgive(struct away *a)
{
	for (unsigned i = 0; i < a->n; i++)
		a->file[i].found = 0;
	return away_judge(a);
}
