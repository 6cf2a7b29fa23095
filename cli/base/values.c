#include "cli/base/values.h"

#include <ctype.h>
#include <stdlib.h>

#define AMOUNT_MAX ((uint64_t)1 << 62)

/* What K stands for in a unit of bytes such as "G", "GiB" or "GB"; 0: it is none. "Gb" would be bits. */
static uint64_t byte_unit_base(const char *unit)
{
	if (!unit[1] || strcasecmp(unit + 1, "i") == 0 || strcasecmp(unit + 1, "iB") == 0)
		return 1024;
	return strcmp(unit + 1, "B") == 0 || (islower((uint8_t)*unit) && strcmp(unit + 1, "b") == 0) ? 1000 : 0;
}

bool amount_parse(const char *text, uint64_t thousand, uint64_t *out)
{
	static const char letters[] = "KMGTP";
	char *unit;
	uint64_t n = strtoull(text, &unit, 10);

	unit += strspn(unit, " ");
	if (*unit) {
		const char *letter = strchr(letters, toupper((uint8_t)*unit));
		const uint64_t base = thousand == 1024 ? byte_unit_base(unit) : unit[1] ? 0 : thousand;

		if (!letter || !base)
			return false;
		for (const char *at = letters; at <= letter; at++)
			n = n > AMOUNT_MAX / base ? UINT64_MAX : n * base;
	}
	*out = n;
	return isdigit((uint8_t)*text) && n > 0 && n <= AMOUNT_MAX;
}

void list_split(const char *text, struct text_list *out)
{
	while (*(text += strspn(text, ", "))) {
		size_t len = strcspn(text, ",");

		while (text[len - 1] == ' ')
			len--;
		LIST_APPEND(ctl_arena(), out, arena_printf(ctl_arena(), "%.*s", (int)len, text));
		text += len;
	}
}

const char *network_with_length(const char *text)
{
	const char *alone = arena_printf(ctl_arena(), "%s/%d", text, strchr(text, ':') ? 128 : 32);
	struct prefix network;

	return prefix_parse(alone, &network) == 0 ? alone : text;
}
