/* What the commands print: JSON, sizes, and users' text. Tables are in table.h. */
#pragma once

#include "cli/base/ctl.h"
#include "common/admin/status/status.h"

/* Prints a struct of SCHEMA() as JSON, without its internal fields. Returns CTL_OK. */
#define PRINT_JSON(name, value) ctl_print_json(schema_##name(), (const struct name *){value})
enum ctl_exit ctl_print_json(const struct schema *s, const void *value);

/* An argument, escaped for a terminal; lives until the second call after. Servers' answers come escaped. */
const char *ctl_shown(const char *text);
/* " on alpha in nara", as far as these are known; lives until the second call after. */
const char *ctl_server_place(const struct status_server *server);
/* 1536 -> "1.5 KiB", in a buffer that lives until the fourth call after. */
const char *ctl_size_text(uint64_t bytes);
