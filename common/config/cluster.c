/* What all servers share: [cluster], [site NAME] and [hint ID]. */
#include "common/config/parser.h"

int config_take_cluster_id(struct parser *p, const char *value)
{
	if (config_number(value, 1, UINT64_MAX, &p->c->cluster))
		return 1;
	return config_wrong(p, "cluster id \"%s\": use a whole number from 1 up", value);
}

int config_take_cluster_name(struct parser *p, const char *value)
{
	config_note_before(p, p->c->name_before);
	config_doubt_name(p, "cluster", value);
	if (config_copy(p->c->name, sizeof(p->c->name), value))
		return 1;
	return config_wrong(p, "cluster name: use 1 to %zu characters", sizeof(p->c->name) - 1);
}

int config_take_prefixes(struct parser *p, const char *value)
{
	char text[512], *rest = text, *one;

	if (!config_copy(text, sizeof(text), value))
		return config_wrong(p, "prefixes of site %s: empty or too long", p->site->name);
	while ((one = strtok_r(rest, " ,", &rest))) {
		if (p->site->prefixes == SITE_PREFIXES_MAX)
			return config_wrong(p, "site %s has more than %d prefixes", p->site->name,
			                    SITE_PREFIXES_MAX);
		if (prefix_parse(one, &p->site->prefix[p->site->prefixes]) < 0)
			return config_wrong(p,
			                    "\"%s\" is no prefix such as 10.1.0.0/16 or fd00:1::/32",
			                    one);
		p->site->prefixes++;
	}
	return 1;
}

int config_take_site_id(struct parser *p, const char *value)
{
	uint64_t id;

	if (!config_number(value, 1, SITES_MAX, &id))
		return config_wrong(p, "id \"%s\" of site %s: use a number from 1 to %d", value,
		                    p->site->name, SITES_MAX);
	for (unsigned i = 0; i < p->c->sites; i++)
		if (p->c->site[i].id == id && &p->c->site[i] != p->site)
			return config_wrong(p, "sites %s and %s have the same id",
			                    p->c->site[i].name, p->site->name);
	p->site->id = (uint16_t)id;
	return 1;
}

int config_take_address(struct parser *p, const char *key, const char *value, char *out)
{
	char host[ADDR_TEXT_MAX];
	const unsigned example = strcmp(key, "http") == 0 ? 7280 : 7100;
	uint16_t port;

	if (config_split_address(value, host, sizeof(host), &port) < 0 ||
	    !config_copy(out, ADDR_TEXT_MAX, value))
		return config_wrong(p, "%s \"%s\": use ADDRESS:PORT, such as 127.1.0.1:%u", key,
		                    value, example);
	if (config_is_link_local(host))
		config_doubt(p, "%s \"%s\" " LINK_LOCAL, key, value);
	if (p->section == SECTION_HINT && !config_is_address(value))
		config_doubt(p, "%s \"%s\" of hint %u leads nowhere: use its host name or IP address, such as "
		             "127.1.0.1:7100 or [fd00::1]:7100", key, value, p->hint->id);
	else if (p->section != SECTION_HINT && !config_is_ip(value))
		return config_wrong(p, "%s \"%s\": use an IP address, such as 127.1.0.1:%u or [fd00::1]:%u%s",
		                    key, value, example, example,
		                    strcmp(key, "listen") == 0 ? "; a name belongs in advertise" : "");
	return 1;
}

int config_take_hint_address(struct parser *p, const char *value)
{
	return config_take_address(p, "address", value, p->hint->addr);
}

int config_take_vote(struct parser *p, const char *value)
{
	p->hint->vote = strcasecmp(value, "yes") == 0;
	if (!p->hint->vote && strcasecmp(value, "no") != 0)
		return config_wrong(p, "vote of hint %u: use yes or no", p->hint->id);
	return 1;
}
