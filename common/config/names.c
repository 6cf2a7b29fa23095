/* http_names: the host names that a hint server's page answers to.
 *
 * A web site can point a name of its own at the hint server (DNS rebinding), and then read the page through the
 * browser of somebody in http_clients. Such a request has that name as its Host. No web site owns an IP address
 * or localhost, and no browser omits the header. */
#include "common/config/parser.h"

#include <stdio.h>
#include <strings.h>

#include "common/base/text.h"

#define SEPARATORS " \t,"

/* Moves *at to the next name of a list, and returns its length; 0 at the end. */
static size_t next_name(const char **at)
{
	*at += strspn(*at, SEPARATORS);
	return strcspn(*at, SEPARATORS);
}

static bool is_ip(const char *text, size_t len)
{
	char alone[PREFIX_TEXT_MAX];
	struct prefix one;

	return snprintf(alone, sizeof(alone), "%.*s/0", (int)len, text) < (int)sizeof(alone) &&
	       prefix_parse(alone, &one) == 0;
}

int config_take_http_names(struct parser *p, const char *value)
{
	const char *at = value;

	if (!next_name(&at) || !config_copy(p->c->http_names, sizeof(p->c->http_names), value))
		return config_wrong(p, "http_names is empty: name the hosts of the page's URLs, or write "
		                       "localhost if it is opened only by IP address");
	for (size_t len; (len = next_name(&at)); at += len)
		if (!text_is_host_name(at, len) && !is_ip(at, len))
			return config_wrong(p,
			                    "http_names \"%.*s\": use a host name without scheme, port or "
			                    "wildcard, such as st1.example.com",
			                    (int)len, at);
	return 1;
}

/* Letter case and a final dot make no difference. */
static bool is_listed(const char *list, const char *name, size_t name_len)
{
	name_len -= name_len > 0 && name[name_len - 1] == '.';
	for (size_t len; (len = next_name(&list)); list += len)
		if (len - (list[len - 1] == '.') == name_len && strncasecmp(list, name, name_len) == 0)
			return true;
	return false;
}

bool config_answers_to(const struct config *c, const char *host)
{
	size_t len;

	if (!c->http_names[0] || !host)
		return true;
	if (host[0] == '[')
		return is_ip(host + 1, strcspn(host + 1, "]"));
	len = strcspn(host, ":");
	return is_ip(host, len) || is_listed("localhost", host, len) || is_listed(c->http_names, host, len);
}
