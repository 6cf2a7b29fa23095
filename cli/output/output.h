/* What the commands print: JSON, sizes, and users' text. Tables are in table.h. */
#pragma once

#include "cli/base/ctl.h"
#include "common/admin/status/status.h"

enum ctl_exit ctl_print_json(const json_t *value); /* CTL_OK, or CTL_FAILED with a message */
/* Prints a struct of SCHEMA() as JSON, without its internal fields. Returns as ctl_print_json(). */
#define PRINT_JSON(name, value) \
	ctl_print_json(arena_take_json(ctl_arena(), \
	                               schema_encode(schema_##name(), (const struct name *){value}, false)))

/* An argument, escaped for a terminal; lives until the second call after. Servers' answers come escaped. */
const char *ctl_shown(const char *text);
/* " on alpha in nara", as far as the server has "host" and "site"; lives until the second call after. */
const char *ctl_place(const json_t *server);
const char *ctl_server_place(const struct status_server *server); /* the same */
/* 1536 -> "1.5 KiB", in a buffer that lives until the fourth call after. */
const char *ctl_size_text(uint64_t bytes);
