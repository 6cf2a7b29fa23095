/* Where the event loop leaves the newest view for other threads. */
#pragma once

#include "hint-server/monitor/view.h"

struct board;

struct posted {
	struct view *view;
	uint64_t number; /* rises with each */
	unsigned users;
};

struct board *board_new(void);
void board_free(struct board *b);
/* Takes ownership of the view. If a reader is just inside the board, the view is dropped instead of waiting. */
void board_post(struct board *b, struct view *v);
struct posted *board_take(struct board *b); /* NULL: there is none yet */
void board_release(struct board *b, struct posted *p);
