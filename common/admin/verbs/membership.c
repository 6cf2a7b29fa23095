#include "common/admin/verbs/membership.h"

#include <stdio.h>

struct site_spec *site_spec_of(struct arena *a, const struct map_site *site)
{
	struct site_spec spec = {.id = site->id, .name = arena_text(a, site->name)};
	char text[PREFIX_TEXT_MAX];

	for (unsigned i = 0; i < site->prefixes; i++) {
		prefix_format(&site->prefix[i], text);
		LIST_APPEND(a, &spec.prefixes, arena_text(a, text));
	}
	return arena_dup(a, &spec, sizeof(spec));
}

bool site_spec_parse(const struct site_spec *spec, struct map_site *out)
{
	*out = (struct map_site){.id = (uint16_t)spec->id};
	snprintf(out->name, sizeof(out->name), "%s", spec->name);
	FOR_EACH_IN(text, &spec->prefixes)
		if (out->prefixes < SITE_PREFIXES_MAX && prefix_parse(text, &out->prefix[out->prefixes]) == 0)
			out->prefixes++;
	return spec->id >= 1 && spec->id <= SITES_MAX && strlen(spec->name) < sizeof(out->name) &&
	       out->prefixes == spec->prefixes.n;
}

const struct map_site *site_in_other_case(const struct map_site *sites, unsigned n, const char *name)
{
	for (const struct map_site *s = sites; s < sites + n; s++)
		if (strcasecmp(s->name, name) == 0 && strcmp(s->name, name) != 0)
			return s;
	return NULL;
}
