/* Amounts, lists and networks on the command line. Results are in ctl_arena(). */
#pragma once

#include "cli/base/ctl.h"

/* A whole number above 0, which K, M, G, T or P may follow, in either case. `thousand` is what K stands for:
 * 1000 for a count, 1024 for bytes. Bytes may also be "2TiB", or decimal as "2TB". False: it is none. */
MUST_CHECK bool amount_parse(const char *text, uint64_t thousand, uint64_t *out);
/* Appends the items between commas, without the blanks around them. Empty ones are left out. */
void list_split(const char *text, struct text_list *out);
/* A single address gets /32 or /128, as servers expect it. Any other text is returned as it is. */
const char *network_with_length(const char *text);
