/* Bytes as a word of a recording: hexadecimal digits, or "-" for none. */
#pragma once

#include "common/base/types.h"

#include <stdio.h>

/* Writes a space and the word. */
void hex_put(FILE *out, const void *bytes, size_t len);
/* Decodes in place: the span points into `word`. */
struct span hex_take(char *word);
