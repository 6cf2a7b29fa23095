/* What the drawing of a run (draw.c) shares with its episodes (episodes.c). */
#pragma once

#include "tests/sim/dense/private.h"

#define ENDS_MAX 48u

/* X(name, function, the share of runs in percent that have it) */
#define EPISODES(X) \
	X(WORK, work, 100) \
	X(LAG, lag, 70) \
	X(LONE_WRITE, lone_write, 45) \
	X(WRITER_FAILS, writer_fails, 75) \
	X(CORES_FAIL, cores_fail, 55) \
	X(OUTAGE_TURNS, turn_outage, 35) \
	X(STRAND, strand_writer, 20) \
	X(SITE_FAILS, site_fails, 20) \
	X(LEADER_FAILS, leader_fails, 10) \
	X(MESSAGES, disturb_messages, 35) \
	X(SLOW_DISK, slow_disk, 20) \
	X(FILL, fill_disk, 12) \
	X(RESTART, restart_host, 100) \
	X(RELOCATE, relocate, 75) \
	X(RECONFIGURE, reconfigure, 100) \
	X(LOSE_DISK, lose_disk, 40) \
	X(ROLL_BACK, roll_back, 10) \
	X(ROT, rot, 22) \
	X(ROT_NEWEST, rot_newest, 10) \
	X(IMAGES, use_images, 25) \
	X(REMEDY, give_up, 12) \
	X(UPGRADE, upgrade, 100) \
	X(RESTORE, restore, 10) \
	X(REST, rest, 25) \
	X(RELAY, relay_writes, 100)

enum episode {
#define X(name, function, percent) EPISODE_##name,
	EPISODES(X)
#undef X
		EPISODE_KINDS
};

enum gap { GAP_NONE, GAP_SHORT, GAP_MEDIUM, GAP_SESSION, GAP_MESSAGE, GAPS };

static const uint8_t core_messages[] = {MSG_TYPE_write,         MSG_TYPE_write_reply, MSG_TYPE_read,
                                        MSG_TYPE_read_reply,    MSG_TYPE_seal,        MSG_TYPE_seal_reply,
                                        MSG_TYPE_list,          MSG_TYPE_list_reply,  MSG_TYPE_install,
                                        MSG_TYPE_install_reply, MSG_TYPE_close,       MSG_TYPE_close_reply};
static const uint8_t catalog_messages[] = {MSG_TYPE_op_release, MSG_TYPE_op_release, MSG_TYPE_r_lease,
                                           MSG_TYPE_r_status,   MSG_TYPE_op_quorums, MSG_TYPE_r_bytes,
                                           MSG_TYPE_q_repair};

struct drawing {
	struct dense *d;
	struct random chance;
	unsigned episode_weight[EPISODE_KINDS], op_weight[STEP_CLOSE + 1], gap_weight[GAPS];
	unsigned episode, lasts; /* the present one, and for how many a fault lasts at most */
	unsigned focus;          /* the block of file 0 */
	unsigned stays;          /* a host writes for about so many episodes */
	unsigned follows;        /* in quarters: how often the last episode decides the next */
	unsigned episodes;       /* of the run */
	uint32_t reached;        /* the rare paths so far */
	struct node *host;
	struct node *lagging;    /* the core server that has missed a write last */
	struct ending {
		unsigned episode;
		struct step step;
	} end[ENDS_MAX];
	unsigned ends;
};

extern struct drawing drawing;

static inline uint32_t draw(uint32_t below)
{
	return (uint32_t)random_below(&drawing.chance, below);
}

static inline bool one_in(uint32_t n)
{
	return draw(n) == 0;
}

unsigned draw_weighted(const unsigned *weight, unsigned n); /* an index */
void draw_emit(struct step s); /* notes and plays it */
void draw_end_at(unsigned episode, struct step s); /* the step ends a fault before that episode */
void draw_end_faults(void); /* those that are due */
void draw_await(const uint8_t *types, unsigned n, uint32_t limit_ms); /* for a message of any of these types */

#define EMIT(kind, ...) draw_emit((struct step){STEP_##kind, {__VA_ARGS__}})
#define END(within, kind, ...) \
	draw_end_at(drawing.episode + 1 + draw(within), (struct step){STEP_##kind, {__VA_ARGS__}})

void episode_play(enum episode e);
void episode_damage_core(void); /* its index or its journal */

/* --- voters.c --- */
void voters_draw_damage(struct random *chance); /* by a chance of its own */
