/* Reads of a file that another access server writes, through that server. */
#include <criterion/criterion.h>
#include <string.h>

#include "tests/unit/volume/world.h"

#define OTHER ((server_id_t)9)

TestSuite(volume_looks, .init = world_up, .fini = world_down);

/* An image begins with a header and zeros: one TCP window is enough without them. */
Test(volume_looks, zeros_at_the_end_are_not_sent)
{
	struct msg ask = {.type = MSG_TYPE_peer_attr, .src = OTHER,
	                  .peer_attr = {.ino = INO, .id = 1, .len = 16384}};
	uint64_t h = opened();

	writes(h, 0, 100, 1, 0);
	writes(h, 100, 20000, 0, 0);
	vol_recv(w.volume, &ask);
	settle();
	ack(11); /* it hears only of what is durable */
	ack(21);
	settle();
	cr_assert(strstr(w.trace, "9 hears 16384 bytes, 100 without zeros"), "%s", w.trace);
}

/* The other server answers the question that it was sent, with `sent` ones and zeros up to `bytes`. */
static void other_tells(uint32_t bytes, uint32_t sent)
{
	struct msg *ask = asked(MSG_TYPE_peer_attr, OTHER), r = {.type = MSG_TYPE_peer_attr_reply};

	cr_assert_not_null(ask, "%s", w.trace);
	r.peer_attr_reply = (struct msg_peer_attr_reply){
		.ino = INO, .id = ask->peer_attr.id, .size = 10000, .writes = true, .bytes = bytes};
	if (sent > 0) {
		r.payload = (struct slice){iobuf_new(sent), 0, sent};
		memset(r.payload.buf->data, 1, sent);
	}
	answer(ask, &r);
	settle();
	iobuf_put(r.payload.buf);
}

/* The other server holds the file, and its size is known here. Returns a handle. */
static uint64_t held_by_the_other(void)
{
	struct vol_req *open, *req;

	w.quiet = w.meta = true;
	w.state = INODE_HELD;
	w.holder = OTHER;
	open = op(VOL_GETATTR, 0);
	open->op = VOL_OPEN;
	open->flags = VOL_F_READ_ONLY;
	again(open);
	req = op(VOL_GETATTR, 0);
	other_tells(0, 0);
	cr_assert_eq(rc_of(req), 0, "%s", w.trace);
	return open->out_handle;
}

static void reads_through_the_other(uint32_t sent)
{
	const uint64_t handle = held_by_the_other();
	struct vol_req *req = reads(handle, 0, 16384);
	const uint8_t *data;

	other_tells(10000, sent);
	cr_assert_eq(rc_of(req), 0, "%s", w.trace);
	cr_assert_eq(req->out_len, 10000);
	cr_assert_eq(req->out.len, 10000);
	data = slice_data(req->out);
	for (uint32_t i = 0; i < 10000; i++)
		cr_assert_eq(data[i], i < sent, "byte %u", i);
}

Test(volume_looks, zeros_at_the_end_are_read)
{
	reads_through_the_other(100);
}

Test(volume_looks, nothing_but_zeros_is_read)
{
	reads_through_the_other(0);
}

Test(volume_looks, all_bytes_are_read)
{
	reads_through_the_other(10000);
}

/* Asks for the size before a read of 16 KiB, and is told it with `bytes` of the file. */
static struct vol_prefetch size_and(uint64_t handle, uint32_t bytes)
{
	struct vol_req *req = request(VOL_GETATTR, handle);

	req->flags = VOL_F_READ_FOLLOWS;
	req->prefetch.len = 16384;
	again(req);
	other_tells(bytes, bytes);
	cr_assert_eq(rc_of(req), 0, "%s", w.trace);
	return req->prefetch;
}

static struct vol_req *reads_with(uint64_t handle, uint64_t off, struct vol_prefetch along)
{
	struct vol_req *req = request(VOL_READ, handle);

	req->off = off;
	req->len = 4096;
	req->prefetch = along;
	again(req);
	return req;
}

Test(volume_looks, bytes_that_came_with_the_size_need_no_question)
{
	const uint64_t handle = held_by_the_other();
	const struct vol_prefetch along = size_and(handle, 10000);
	struct vol_req *req = reads_with(handle, 8192, along);

	cr_assert_eq(rc_of(req), 0, "%s", w.trace);
	cr_assert(req->remote);
	cr_assert_eq(req->out.len, 10000 - 8192, "the file ends there");
	iobuf_put(along.data.buf);
}
