/* The keeper: the process that is started as distcloud-access. It runs the server as its child, and holds what
 * has to outlive that: the FUSE connection, the shared memory and the directory's lock. It starts the next
 * server when the last one is gone, so two never share the memory. A planned restart is a kill at a chosen
 * moment, after the new program has said that it can take over.
 *
 * A keeper works with servers of later releases. So all in this header is a format: it may only grow at the
 * end. */
#pragma once

#include "common/base/base.h"

#define KEEPER_NAME "distcloud-keep"
#define KEEPER_SOCKET "DISTCLOUD_KEEPER" /* in the server's environment: the number of its end of the socket */

enum kept {
	KEPT_MEMORY,
	KEPT_LOCK,
	KEPT_DEVICE,  /* /dev/fuse; there is none without a mount */
	KEPT_ABORT,   /* ends the connection; there is none without root */
	KEPT_CONFIG,  /* a copy of the file that the server has read */
	KEPT_PROGRAM, /* only from one keeper to the next */
	KEPT_NBD_IN,  /* the two ends of a socket in whose queue the listening sockets of NBD lie */
	KEPT_NBD_OUT,
	KEPT_KINDS,
};

enum keeper_says {
	KEEPER_START = 1, /* the first word to a server, with what is kept */
	KEEPER_CHECK, /* ... or this: it only ends with 0, KEEPER_EXIT_REMOUNT, or as if it could not start */
	KEEPER_STOP,
	KEEPER_STOP_NOW,
	SERVER_READY,     /* with what is to be kept. Before that it changes nothing that is kept */
	SERVER_BLAMED,    /* it has dropped what made its predecessor crash */
	KEEPER_HANDS_OVER,
	SERVER_LEVEL,     /* the cluster's has risen */
	SERVER_IN_TOUCH,  /* its session is valid. One of these two follows SERVER_READY, and each change */
	SERVER_CUT_OFF,
	KEEPER_REFUSES,   /* a new program or configuration has failed the check */
	SERVER_ANSWERS,   /* the first one announces that it answers KEEPER_ASKS, from its event loop */
	KEEPER_ASKS,      /* only one is unanswered at a time */
	SERVER_LEAVES,    /* it is ending, and answers no more */
};

#define KEEPER_EXIT_REMOUNT 3 /* the program is sound, but cannot go on with this mount */

enum keeper_flag {
	KEEPER_CAREFUL = 1, /* crashes repeat: inherited requests run one at a time */
	KEEPER_BLAME = 2,   /* the predecessor was careful, and has crashed */
	KEEPER_REFUSED = 4, /* this is the previous program, because the new one has failed */
	KEEPER_IN_TOUCH = 8, /* the last word of a server was SERVER_IN_TOUCH */
	KEEPER_HOLDS_NBD = 16, /* it knows KEPT_NBD_IN and KEPT_NBD_OUT; that of 0.2.0 does not */
	KEEPER_WATCHES = 32,   /* it replaces a server that hangs; that of 0.5.0 does not */
};

struct keeper_word {
	uint32_t says;
	uint32_t kept;    /* a bit for each descriptor that comes along, in their order */
	uint32_t flags;
	uint32_t server;  /* its id */
	uint32_t restarts, crashes;
	nsec_t died_at;   /* the predecessor, */
	nsec_t crashed_at; /* ... and the last one that did so unplanned; 0: none */
	uint32_t level, level_known; /* of the cluster, and of the server's program */
};

/* Descriptors that are not there are -1. */
MUST_CHECK int keeper_say(int socket, struct keeper_word word, const int fd[KEPT_KINDS]);
/* False: the other end is closed. */
bool keeper_hear(int socket, struct keeper_word *word, int fd[KEPT_KINDS]);
void kept_close(int fd[KEPT_KINDS]);

int keeper_main(char **argv);        /* returns the exit status */
int keeper_reload(const char *pid);  /* distcloud-access --reload; the same */
