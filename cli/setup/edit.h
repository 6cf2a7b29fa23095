/* Changes to the text of a configuration that keep all else as the administrator wrote it. Pure. Each returns a
 * new text; mem_free() it. */
#pragma once

#include "common/config/config.h"

/* Adds a core server's line to [machine]. `c` is the parsed `text`, and has a server. */
char *edit_add_core(const char *text, const struct config *c, const char *name, server_id_t id,
                    const char *dir);
/* Turns a server's line into a comment, and its section [server NAME] too. */
char *edit_remove_server(const char *text, const struct config_here *here);
/* Gives `key` this value in a section, such as "server core2". A missing line is added, and so is a missing
 * section. */
char *edit_set(const char *text, const char *section, const char *key, const char *value);
bool edit_has(const char *text, const char *section, const char *key);
