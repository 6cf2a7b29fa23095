/* The input lines of a recording (README.md). Each function prints the result lines. */
#pragma once

#include "common/wire/msg.h"

/* `words`: the rest of the line. */
void replay_catalog(char *words);
void replay_entry(char *words);
void replay_catalog_end(void);

void replay_types(void);
void replay_frame(struct span head, struct span payload);
void replay_body(struct span body);
void replay_map(struct span bytes);
void replay_stale(struct span bytes);

/* The header and body of a frame with `m`; mem_free() its bytes. */
struct span replay_encoded(const struct msg *m);
