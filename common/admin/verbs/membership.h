/* The leader's verbs that add and remove sites, servers and votes. */
#pragma once

#include "common/admin/status/names.h"
#include "common/admin/verb.h"
#include "common/topology/map.h"

#define SITE_SPEC_FIELDS(X) X(NUMBER, id) X(TEXT, name) X(TEXTS, prefixes)
SCHEMA(site_spec, SITE_SPEC_FIELDS);
ADMIN_VERB(site_add, "site-add", site_spec, change_reply);

struct site_spec *site_spec_of(struct arena *a, const struct map_site *site);
bool site_spec_parse(const struct site_spec *spec, struct map_site *out); /* false: *out lacks a part of it */

/* What the cluster was formatted with. A new hint server has to be formatted with the same. */
#define FORMATTED_REPLY_FIELDS(X) \
	X(FLAG, recorded, \
	  DOC("false if the cluster is too old to know its initial sites; all are listed then")) \
	X(LIST(site_spec), sites) \
	X(NUMBER, session_ms) \
	X(NUMBER, shared_ms)
SCHEMA(formatted_reply, FORMATTED_REPLY_FIELDS);
ADMIN_VERB(formatted, "formatted", no_fields, formatted_reply);

/* Drains one core server or all of a site, or undoes that. `confirm` accepts that files become less safe. */
#define THIRD_SITE_EFFECT \
	"a third data site ends the four copies: each file gets one copy in each of three sites, and keeps " \
	"its four until the new site has all its blocks"

/* `confirm` accepts less safety for a drain, and THIRD_SITE_EFFECT for its undoing. */
#define DRAIN_REQUEST_FIELDS(X) \
	X(ID, server, OPTIONAL) \
	X(ID, replaced_by, OPTIONAL) /* a new disk: losing the copy that it has added needs no `confirm` */ \
	X(TEXT, site, OPTIONAL) \
	X(FLAG, drain, DEFAULTED) X(FLAG, confirm, DEFAULTED) X(FLAG, cross_classes, OPTIONAL)
SCHEMA(drain_request, DRAIN_REQUEST_FIELDS);
#define DRAIN_REPLY_FIELDS(X) \
	CHANGE_REPLY_FIELDS(X) \
	X(TEXT, costs, DEFAULTED, DOC("the loss of safety that was accepted")) \
	X(FLAG, given_up, OPTIONAL, DOC("only if the cluster had drained that server by itself"))
SCHEMA(drain_reply, DRAIN_REPLY_FIELDS);
ADMIN_VERB(drain, "drain", drain_request, drain_reply);

/* A refusal is `silent` if only the server's session is left. */
#define FORGET_REQUEST_FIELDS(X) X(ID, server, DEFAULTED)
SCHEMA(forget_request, FORGET_REQUEST_FIELDS);
#define FORGET_REPLY_FIELDS(X) \
	CHANGE_REPLY_FIELDS(X) \
	X(FLAG, pardoned, DOC("banned servers with this id may register again")) \
	X(FLAG, missed, DOC("the server itself is still expected"))
SCHEMA(forget_reply, FORGET_REPLY_FIELDS);
ADMIN_VERB(forget, "forget", forget_request, forget_reply, .for_members = true);

/* See hint_vote(). A server that is no member yet needs its address. */
#define VOTE_CHANGE_FIELDS(X) X(ID, id, DEFAULTED) X(ENUM(hint_goal), goal, DEFAULTED) X(TEXT, addr, OPTIONAL)
SCHEMA(vote_change, VOTE_CHANGE_FIELDS);
#define VOTE_REQUEST_FIELDS(X) X(LIST(vote_change), servers, DEFAULTED) X(FLAG, watch, OPTIONAL)
SCHEMA(vote_request, VOTE_REQUEST_FIELDS);
#define VOTE_STATES(X) \
	X(VOTE_STATE_DONE, "done") X(VOTE_STATE_UNDER_WAY, "under-way") X(VOTE_STATE_AGAIN, "again")
SCHEMA_ENUM(vote_state, VOTE_STATE_UNKNOWN, VOTE_STATES);
#define VOTE_REPLY_FIELDS(X) \
	X(ENUM(vote_state), state) \
	X(TEXT, waits, OPTIONAL, INTERNAL) /* a sentence, unless it is done */ \
	X(NUMBERS, voters) \
	X(FLAG, changed, OPTIONAL) /* the command adds it */
SCHEMA(vote_reply, VOTE_REPLY_FIELDS);
ADMIN_VERB(vote, "vote", vote_request, vote_reply, .level = LEVEL_VOTES);

ADMIN_VERB(stepdown, "stepdown", no_fields, no_fields);

/* The first site whose name differs from `name` only in case; NULL: none. */
const struct map_site *site_in_other_case(const struct map_site *sites, unsigned n, const char *name);
