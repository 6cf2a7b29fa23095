/* Inside of the configuration parser.
 *
 * line.c     one line: comments, quotes, letters
 * parse.c    sections and their lines
 * keys.c     everything that follows from the table of keys, keys.h
 * cluster.c  parsers for the keys of [cluster], [site NAME] and [hint ID]
 * server.c   the same for [server] and [server NAME]
 * machine.c  [machine], and what a server gets from its line there
 * place.c    a server's site, and the address that others dial
 * names.c    the host names that a hint server's page answers to
 * check.c    what must hold between them
 * values.c   sizes, durations, addresses */
#pragma once

#include "common/config/config.h"
#include "common/config/host.h"

enum section { SECTION_CLUSTER, SECTION_SITE, SECTION_HINT, SECTION_MACHINE, SECTION_SERVER };

/* Commands use the ids above while they run. */
#define SERVER_ID_MAX 0x7fffffff
#define KEYS_MAX 56
#define KEY_BYTES 16
#define LINE_BYTES 200 /* inih's own limit */
#define LINK_LOCAL "is link-local, so no other network reaches it: use a global or unique local address"

struct seen_key {
	char name[KEY_BYTES];
	unsigned line;
};

struct parser {
	struct config *c;
	const char *path;        /* for messages */
	const char *name;        /* of the server that is asked for, or "" */
	const char *at;          /* the text not read yet */
	unsigned line;
	char text[LINE_BYTES];   /* of the line, without comment and indentation */
	char value[LINE_BYTES];  /* behind its =, without quotes */
	char whole[LINE_BYTES];  /* the same as earlier releases read it: with quotes and comment */
	bool foreign;            /* a line was not UTF-8 */
	bool in_section;
	bool skip;               /* ignore this section: it is wrong, or another server's */
	enum section section;
	struct map_site *site;   /* of the current section */
	struct config_hint *hint;
	struct config_here *here; /* [server NAME] */
	char server_site[CONFIG_SITE_NAME_MAX];
	unsigned seen;           /* keys of the current section */
	struct seen_key key[KEYS_MAX];
	unsigned cluster_line, machine_line, server_line, address_line;
	uint32_t more;           /* bit i: the [server NAME] of c->here[i] was there */
	unsigned server_seen;    /* the keys of [server] */
	struct seen_key server_key[KEYS_MAX];
	uint32_t wrong_in;       /* 1 << section: some of it could not be read */
};

/* Records an error in the current line. Always 0. */
PRINTF(2, 3) int config_wrong(struct parser *p, const char *fmt, ...);
/* Records a doubt: a value that is accepted, as by earlier releases, but probably a mistake. */
PRINTF(2, 3) void config_doubt(struct parser *p, const char *fmt, ...);
void config_doubt_name(struct parser *p, const char *what, const char *name); /* if it is not printable */
/* The value of `key` was just refused. If it begins with a quote that is not understood, says that instead. */
void config_blame_quotes(struct parser *p, const char *key);
/* Fills text, value and whole. As config_wrong() if it is too long. */
int config_read_line(struct parser *p, const char *line, size_t len);

/* Each takes a value. 0 with an error remembered, or 1. */
typedef int config_take(struct parser *p, const char *value);
#define CONFIG_PARSER(section, name, kind, parser, ...) config_take parser;
CONFIG_KEYS(CONFIG_SKIP, CONFIG_PARSER)

/* Each checks a key against others, once everything is read. The same results. */
typedef int config_check_key(struct parser *p);
config_check_key config_check_memory, config_check_cache, config_check_buffer, config_check_session;

/* A row of keys.h. */
struct config_key {
	const char *name;
	enum section section;
	enum server_kind kind;   /* 0: any */
	enum { KEY_OWN, KEY_SIZE, KEY_DURATION, KEY_YES_NO } type;
	config_take *take;       /* KEY_OWN */
	size_t field, given;     /* the others: offsets in struct config, ... */
	uint64_t usual;          /* ... and the default */

	/* options */
	uint64_t least;          /* of a size or duration */
	bool never;              /* the duration may be "never" */
	config_check_key *check;
	const char *protocol;    /* yes enables a front end, which messages call so (front_keys.h) */
	bool from_machine;       /* a line of [machine] gives it, so [server NAME] must not */
	bool others_ignore;      /* servers of another kind accept it, as earlier releases did */
};

/* Takes a key of the current section. 0 with an error remembered, or 1. */
int config_take_key(struct parser *p, const char *key, const char *value);
void config_list_keys(enum section section, char out[LINE_BYTES]); /* "id and name" */
void config_use_defaults(struct config *c);
void config_check_kinds(struct parser *p); /* the server has only keys of its kind */
void config_check_limits(struct parser *p);

int config_take_server_line(struct parser *p, const char *key, const char *value); /* of [machine] */
int config_take_address(struct parser *p, const char *key, const char *value, char *out);

void config_note_addresses(struct parser *p, const char *key); /* of any [server NAME], in its line */

void config_place_hint(struct parser *p, struct config_hint *h);
void config_place_server(struct parser *p, struct config_hint *own); /* own: NULL unless it is a hint server */
/* Checks [machine], and gives the requested server what its line there says, and defaults. */
void config_use_machine(struct parser *p);
/* Checks what depends on several sections, once everything is read. */
void config_check(struct parser *p);

/* A whole number in [min, max]; false if it is none. */
bool config_number(const char *text, uint64_t min, uint64_t max, uint64_t *out);
/* False if it is empty or too long. */
bool config_copy(char *out, size_t size, const char *text);
/* The value as earlier releases read it, if that was different. */
void config_note_before(const struct parser *p, char before[LINE_BYTES]);
