/* The incidents that a hint server keeps, in a fixed number of slots. Pure.
 *
 * Every hint server writes down what it has seen, and sends its records to the others again and again. Records
 * of different authors that begin together describe one incident, and only that of the best witness is kept.
 * So all journals come to hold the same records, without the catalog's log and without a leader. */
#pragma once

#include "common/admin/verbs/incidents.h"
#include "common/stats/report.h"

#define JOURNAL_SLOTS 4096
#define JOURNAL_SLOT_BYTES 2048 /* u32 length, u64 hash of the record, the record; zeros: empty */
#define INCIDENT_SITES_MAX 4
#define INCIDENT_FILES_MAX 4

enum witness {
	WITNESS_CUT_OFF, /* the author was in a partitioned site */
	WITNESS_PARTLY,  /* it started or stood still meanwhile */
	WITNESS_WHOLE,
};

struct incident {
	int64_t began_ms, ended_ms; /* since 1970; ended 0: it goes on */
	server_id_t author;
	unsigned witness, loss;
	char text[768];             /* sentences, without the times */
	unsigned sites, files;
	char site[INCIDENT_SITES_MAX][REPORT_SITE_BYTES];
	char file[INCIDENT_FILES_MAX][REPORT_PATH_BYTES];
	uint32_t file_project[INCIDENT_FILES_MAX];
	uint32_t takeover;          /* not 0: it records one, and this tells it from all other incidents */
};

struct journal {
	/* Has to write JOURNAL_SLOT_BYTES to that slot of a file, sooner or later. May be NULL. */
	void (*store)(void *ctx, unsigned slot, const uint8_t *bytes);
	void *ctx;
	struct incident *slot[JOURNAL_SLOTS];
	unsigned next, newest; /* of journal_next_to_send() */
	bool newest_turn;
};

void code_incident(struct coder *c, struct incident *i);
void journal_load(struct journal *j, unsigned slot, const uint8_t *bytes); /* ignores a damaged one */
void journal_free(struct journal *j);
/* Keeps a copy, unless it has a better record of it. A full journal drops a record that is older than a
 * year; otherwise the shortest one, but those of the last day and those with a loss last. */
void journal_add(struct journal *j, const struct incident *i, int64_t wall_ms);
bool journal_has(const struct journal *j, const struct incident *i); /* by another author */
/* Those that ended at `since_ms` or later, the newest first. Returns how many. */
unsigned journal_list(const struct journal *j, int64_t since_ms, const struct incident *out[JOURNAL_SLOTS]);
/* The newest record and all the others take turns. NULL: there is none. */
struct incident *journal_next_to_send(struct journal *j);
