/* Projects in a run: the operator who makes them, their access servers, and a program on each of those that
 * fills files whatever happens. check_projects.h judges what comes of it. */
#pragma once

#include "access-server/volume/volume.h"
#include "tests/sim/world/cluster.h"

#define TENANTS_CHECKED 4 /* the projects with numbers below this */
#define TENANT_FILES_MAX 2048

/* Each of its pages is filled with tenants_word(). */
struct tenant_file {
	uint64_t ino;
	uint32_t synced; /* pages */
	bool removed;    /* or may be */
};

struct tenant_writer {
	struct vol_req req; /* first */
	struct node *n;
	bool busy;
	uint32_t file_pages; /* the most that a file gets; 0: it rests */
	bool churns;         /* it draws the size of each file, and removes older ones */
	unsigned file;       /* the open one */
	uint64_t handle;     /* 0: none is */
	uint32_t pages, goal;
	bool failed, refused; /* the last call; the last write, by ENOSPC */
	char name[16];
};

struct tenants {
	uint64_t asked;       /* the id of the message whose answer is awaited */
	int status;           /* of that; -1: none has come */
	struct vol_req call;  /* tenants_call() */
	bool calling;
	struct tenant_writer writer[NODES_MAX];
	struct tenant_file file[TENANT_FILES_MAX];
	unsigned files;
	bool disks_forget;    /* renting.c: in this run */
	bool removing;        /* ... the removal of a project was ordered */
	uint64_t restored[TENANTS_CHECKED]; /* the files that a restore has given each project */
	struct tenant_promise { /* check_projects.c */
		uint64_t sites;   /* the leader has said that nothing is outside these; 0: it has not */
		nsec_t since;
		uint64_t ordered; /* it is asked again once the project has these; 0: whatever it has */
	} promise[TENANTS_CHECKED];
};

void tenants_init(struct cluster *c);
/* Starts the cluster as stage_start() does. Members make files with blocks of this size. */
void tenants_begin(struct cluster *c, uint8_t block_shift);
void tenants_free(struct tenants *t); /* may be NULL */
void tenants_sent(struct cluster *c, const struct msg *m);
void tenants_started(struct node *n);

/* Hands the message to the leader as if `from` had sent it, and returns the status of the answer; -1: none. */
int tenants_ask(struct cluster *c, server_id_t from, struct msg m);
/* The same for a verb, which is repeated for that time until a leader answers. `json` has ' for ". */
int tenants_verb(struct cluster *c, const char *verb, const char *json, nsec_t time);
/* The operator's order, repeated until a leader answers. `settings` is JSON, with ' for ". */
int tenants_order(struct cluster *c, enum project_word what, const char *name, const char *settings);
/* The same, given once. It may be carried out later, too. */
int tenants_try(struct cluster *c, enum project_word what, const char *name, const char *settings);
project_t tenants_create(struct cluster *c, const char *name, const char *settings);
struct node *tenants_join(struct cluster *c, unsigned member, project_t project, const char *name);
void tenants_leave(struct node *n);

void tenants_write(struct node *n, uint32_t file_pages, bool churns);
void tenants_rest(struct cluster *c); /* all writers sync and close */
uint64_t tenants_word(uint64_t ino, uint64_t page);
/* Runs the world until the call is answered. A write's data is made here. The caller owns `out`. */
const struct vol_req *tenants_call(struct node *n, struct vol_req req);
