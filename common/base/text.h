/* Bytes that somebody else chose, such as a file's name, made fit for one line of a terminal or a log. Pure. */
#pragma once

#include "common/base/base.h"

/* Room for `len` bytes of any kind, escaped, and the final zero. */
#define TEXT_ESCAPED_BYTES(len) (4 * (len) + 1)

/* Copies `len` bytes to `out` and returns `out`, which always ends with a zero. Printable UTF-8 stays as it is.
 * Newline, carriage return and tab become \n, \r and \t. Each byte of the following becomes \xNN: other control
 * characters, line and paragraph separators, marks that change the direction of text, and invalid UTF-8.
 * A backslash stays, so escaping twice changes nothing.
 * What does not fit is left out, never half a character. */
char *text_escape_bytes(char *out, size_t size, const void *bytes, size_t len);
char *text_escape(char *out, size_t size, const char *string);

bool text_is_host_name(const char *text, size_t len); /* and no IP address, not even a mistyped one */

bool text_is_utf8(const char *text);
