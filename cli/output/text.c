#include "cli/output/output.h"

#include "common/base/text.h"

#include <stdio.h>
#include <stdlib.h>

#define SHOWN_BYTES TEXT_ESCAPED_BYTES(4096)

const char *ctl_shown(const char *text)
{
	static char shown[2][SHOWN_BYTES];
	static unsigned turn;

	return text_escape(shown[turn++ % 2], SHOWN_BYTES, text);
}

const char *ctl_size_text(uint64_t bytes)
{
	static const char *const unit[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
	static char text[4][32];
	static unsigned turn;
	char *out = text[turn++ % 4];
	double value = (double)bytes;
	unsigned i = 0;

	while (value >= 1024 && i < ARRAY_LEN(unit) - 1) {
		value /= 1024;
		i++;
	}
	snprintf(out, sizeof(text[0]), i == 0 ? "%.0f %s" : "%.1f %s", value, unit[i]);
	return out;
}

enum ctl_exit ctl_print_json(const struct schema *s, const void *value)
{
	LOCAL_ARENA(a);

	puts(schema_dump(&a, schema_encode(s, value, false), JSON_INDENT(2) | JSON_SORT_KEYS));
	return CTL_OK;
}

const char *ctl_server_place(const struct status_server *server)
{
	const char *host = server_host(server), *site = server->site;
	static char places[2][1024];
	static unsigned next;
	char *out = places[next++ % ARRAY_LEN(places)];

	snprintf(out, sizeof(places[0]), "%s%s%s%s", *host ? " on " : "", host, *site ? " in " : "", site);
	return out;
}
