#include "access-server/fuse/device/mailbox_uv.h"

#include "common/base/clock.h"

/* Delivers the next letter. False: there is none. */
static bool deliver_one(struct mailbox *m)
{
	struct cds_wfcq_node *node = queue_take(&m->head, &m->tail);
	struct letter *letter;

	if (!node)
		return false;
	letter = container_of(node, struct letter, node);
	letter->deliver(letter);
	return true;
}

static void on_bell(uv_async_t *bell)
{
	struct mailbox *m = container_of(bell, struct mailbox, bell);

	clock_awake();
	while (deliver_one(m)) {
		if (clock_turn_over()) {
			uv_async_send(&m->bell); /* nobody else rings while the mailbox is not empty */
			return;
		}
	}
}

int mailbox_open(struct mailbox *m, uv_loop_t *loop)
{
	*m = (struct mailbox){0};
	cds_wfcq_init(&m->head, &m->tail);
	return uv_async_init(loop, &m->bell, on_bell);
}

static void on_closed(uv_handle_t *handle)
{
	struct mailbox *m = container_of((uv_async_t *)(void *)handle, struct mailbox, bell);

	m->closed(m->closed_ctx);
}

void mailbox_close(struct mailbox *m, void (*closed)(void *ctx), void *ctx)
{
	while (deliver_one(m))
		;
	m->closed = closed;
	m->closed_ctx = ctx;
	uv_close((uv_handle_t *)&m->bell, on_closed);
}

void mailbox_post(struct mailbox *m, struct letter *letter,
                  void (*deliver)(struct letter *letter))
{
	letter->deliver = deliver;
	if (!queue_put(&m->head, &m->tail, &letter->node))
		uv_async_send(&m->bell);
}
