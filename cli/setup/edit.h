/* Changes to the text of a configuration that keep all else as the administrator wrote it. Pure. Both return a
 * new text; mem_free() it. */
#pragma once

#include "common/config/config.h"

/* Adds a core server's line to [machine]. `c` is the parsed `text`, and has a server. */
char *edit_add_core(const char *text, const struct config *c, const char *name, server_id_t id,
                    const char *dir);
/* Turns a server's line into a comment, and its section [server NAME] too. */
char *edit_remove_server(const char *text, const struct config_here *here);
