/* Lines of UTF-8 that fit a terminal, and its key q. */
#pragma once

#include "cli/rpc/ask.h"

struct screen {
	unsigned columns, lines; /* lines: those that are left. UINT_MAX if it is no terminal */
};

struct screen screen_begin(bool terminal); /* clears it */
unsigned screen_width(const char *text);
/* `text` in at most `columns`, with "..." for its end, or for its beginning if `keep_end`. */
const char *screen_cut(char *out, size_t size, const char *text, unsigned columns, bool keep_end);
void screen_line(struct screen *s, const char *text);  /* cuts it; nothing is printed below the last line */
void screen_words(struct screen *s, const char *text); /* breaks it at spaces */
/* Waits; true: q was typed. The terminal's mode changes only meanwhile, and signals wait until it is back. */
bool screen_pause(struct ask *a, nsec_t time);
