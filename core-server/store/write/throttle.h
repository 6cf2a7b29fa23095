/* Which changes somebody waits for, and how much room the others leave them (throttle.c). */
#pragma once

#include "common/schedule/fair.h"

struct store;
struct file;
struct op;

enum lane { LANE_NONE, LANE_WAITED, LANE_BULK, LANES };

struct op_room {
	enum priority priority;    /* its own; see room_priority() */
	bool little;               /* its file had little outstanding */
	bool counted;              /* in file_room.outstanding */
	enum lane lane;            /* since it was admitted */
	nsec_t admitted_at;        /* only if the data is apart */
};

struct file_room {
	uint64_t outstanding;      /* cost of its changes that are not answered, without background ones */
	uint64_t waited_seq;       /* somebody waits for its changes up to this one */
	uint64_t taken, round;     /* bytes of the kept room, and checkpoints.ended then */
};

struct room {
	uint64_t flying[LANES];    /* cost of changes between admission and answer */
	uint64_t window;           /* bound of that for bulk, but see window_of() */
	bool alone;                /* bulk was, at the last commit */
	bool window_full;          /* bulk had to wait for that since the window last grew */
	bool memory_full;          /* a change waits for memory */
	nsec_t idle_commit;        /* how long a small record takes without bulk data beside it */
	nsec_t idle_data;          /* the same of large data, from admission on, if the data is apart */
	nsec_t shared_until;       /* somebody has waited for a change beside bulk */
};

/* Gives a new change its priority. */
void room_judge(struct op *op);
/* With what it inherits from later changes of its file. */
enum priority room_priority(const struct op *op);
/* True: it is admitted. */
bool room_admit(struct op *op);
void room_leave(struct op *op);
/* Bytes of the journal that the change may not use. */
uint64_t room_journal_kept(const struct op *op);
/* The batch has become durable, and is not answered yet. */
void room_time_commit(struct store *s, nsec_t took);
