/* Opens a store: checks that its files belong together, and redoes the journal. */
#pragma once

struct store;

void replay_start(struct store *s, void (*done)(void *ctx, int rc), void *ctx);
void replay_free(struct store *s);
