/* The state of a dense run, and the calls among its files. */
#pragma once

#include "tests/sim/checks/check_committed.h"
#include "tests/sim/dense/dense.h"
#include "tests/sim/scenarios/stage.h"

#define BLOCK_PAGES ((1u << FILE_BLOCK_SHIFT) / PAGE_BYTES)
#define DENSE_FILES_MAX 4u /* with the clones */
#define DENSE_SITES_MAX 5u
#define RULES_MAX 32u
#define QUEUED_MAX 8u

struct restorer;

struct program {
	struct client *client; /* NULL: it has not run yet */
	struct step queue[QUEUED_MAX];
	unsigned queued;
	struct image *clone; /* that it is making */
};

struct rule {
	const struct node *n; /* NULL: the entry is free */
	uint8_t type;         /* of messages from or to n */
	nsec_t delay;         /* 0: they are dropped */
};

struct moment {
	uint8_t type; /* 0: none has come */
	struct node *from, *to;
};

struct dense {
	struct cluster *c;
	struct script *script;
	const struct script_settings *settings;

	struct program program[DENSE_SITES_MAX + 1][2]; /* by site; the second runs while the first hangs */

	struct rule rule[RULES_MAX];
	bool awaited[MSG_TYPE_MAX];
	const struct node *awaited_from; /* NULL: anybody */
	struct moment moment;            /* the message that has ended the last wait */
	struct node *writer;             /* the host that has sealed or written last */

	bool beyond;    /* more was lost than P1 allows, so the operator may have to accept that */
	bool disk_lost; /* at any time */
	bool disk_lies; /* one has gone back, and the catalog cannot notice */
	bool accepted;  /* the operator has accepted a loss */
	bool target_lost; /* a lost disk may have been the target of a move that was just ending */
	bool moves;     /* a replica may move to another site at any time */
	bool log_spoiled;
	uint64_t attributes_spoiled; /* servers, a bit for each index */
	struct spoiled_page {
		uint64_t servers;
		bool lost; /* at some time no current replica had it */
	} page[DENSE_FILES_MAX][VIEW_DATA_BLOCKS * BLOCK_PAGES];
	bool spoiled; /* any of these */
	struct checkpoint {
		uint32_t life;
		uint64_t journal;
		bool done;
	} checkpoint[NODES_MAX]; /* the last one that a step has begun */
	uint64_t image_journal[NODES_MAX]; /* the position of the image that is kept of a disk */

	bool keeps_garbage; /* snapshots were given up, and not deleted */

	struct restorer *restorer; /* NULL: no copy of the catalog is kept */
	struct step restore;
	unsigned questions;
};

/* --- dense.c --- */

void dense_play(struct dense *d, struct step s);
struct node *dense_server(const struct dense *d, uint32_t id, enum server_kind kind); /* or NULL */
bool dense_is_awake(const struct node *n); /* n may be NULL */
struct node *dense_leader(const struct dense *d); /* NULL: none is awake */
const struct view_file *dense_file(const struct dense *d, uint32_t file); /* NULL: it has no place */

/* --- those who play the steps. False: the step is of another kind. --- */

bool programs_play(struct dense *d, const struct step *s);
bool programs_are_idle(const struct dense *d);

bool faults_play(struct dense *d, const struct step *s);
void faults_watch(struct dense *d); /* lets the rules and the waits see the messages */
/* Waits until one of d->awaited is sent, and sets d->moment. */
void faults_await(struct dense *d, nsec_t limit);
void faults_end_all(struct dense *d);

bool damage_play(struct dense *d, const struct step *s);
void damage_note_losses(struct dense *d); /* after each step */
void damage_note_single_copies(struct dense *d); /* at the end */
bool damage_risks_images(const struct dense *d); /* a page of a snapshot may have no good copy */
bool damage_left_nothing(const struct dense *d, uint64_t ino); /* no accepted loss can free it */
bool damage_blocks_recovery(const struct dense *d, uint32_t file); /* too few replicas are complete */

bool voters_play(struct dense *d, const struct step *s);
bool operator_play(struct dense *d, const struct step *s);

/* --- draw.c, draw_settings.c, ending.c --- */

void draw_settings(struct script_settings *out, uint32_t seed);
void draw_steps(struct dense *d); /* notes and plays each */
void ending_play(struct dense *d);
