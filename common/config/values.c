/* Single values of a configuration: sizes, durations, addresses. */
#include "common/config/config.h"

#include "common/base/text.h"
#include "common/config/host.h"

#include <stdio.h>
#include <stdlib.h>

struct unit {
	const char *name;
	uint64_t factor;
};

static const struct unit sizes[] = {
	{"", 1}, {"B", 1}, {"KiB", CONFIG_KiB}, {"MiB", CONFIG_MiB}, {"GiB", CONFIG_GiB}, {"TiB", CONFIG_TiB},
};

static const struct unit durations[] = {
	{"ms", CONFIG_ms}, {"s", CONFIG_s}, {"min", CONFIG_min},
};

static int parse_unit(const char *text, const struct unit *units, size_t n, uint64_t *out)
{
	unsigned long long number;
	char *end;

	if (text[0] < '0' || text[0] > '9')
		return -EINVAL;
	errno = 0;
	number = strtoull(text, &end, 10);
	if (errno != 0)
		return -EINVAL;
	while (*end == ' ')
		end++;
	for (size_t i = 0; i < n; i++) {
		if (strcasecmp(end, units[i].name) != 0)
			continue;
		return __builtin_mul_overflow((uint64_t)number, units[i].factor, out) ? -EINVAL : 0;
	}
	return -EINVAL;
}

int config_parse_size(const char *text, uint64_t *out)
{
	return parse_unit(text, sizes, ARRAY_LEN(sizes), out);
}

int config_parse_duration(const char *text, nsec_t *out)
{
	uint64_t ns;

	if (parse_unit(text, durations, ARRAY_LEN(durations), &ns) < 0 || ns > INT64_MAX / 2)
		return -EINVAL;
	*out = (nsec_t)ns;
	return 0;
}

static void format_unit(uint64_t amount, const struct unit *units, size_t n, char out[CONFIG_AMOUNT_BYTES])
{
	while (n > 1 && amount % units[n - 1].factor != 0)
		n--;
	snprintf(out, CONFIG_AMOUNT_BYTES, "%" PRIu64 "%s", amount / units[n - 1].factor, units[n - 1].name);
}

void config_format_size(uint64_t bytes, char out[CONFIG_AMOUNT_BYTES])
{
	format_unit(bytes, sizes, ARRAY_LEN(sizes), out);
}

void config_format_duration(nsec_t time, char out[CONFIG_AMOUNT_BYTES])
{
	format_unit((uint64_t)time, durations, ARRAY_LEN(durations), out);
}

bool config_is_ip(const char *text)
{
	char host[ADDR_TEXT_MAX], alone[ADDR_TEXT_MAX + 4];
	struct prefix one;
	uint16_t port;

	if (config_split_address(text, host, sizeof(host), &port) < 0)
		return false;
	snprintf(alone, sizeof(alone), "%s/0", host);
	return prefix_parse(alone, &one) == 0 && one.family == (text[0] == '[' ? 6 : 4);
}

static bool parse_ipv6(const char *text, struct prefix *out)
{
	const size_t len = strlen(text);
	const bool brackets = len > 2 && text[0] == '[' && text[len - 1] == ']';
	char alone[PREFIX_TEXT_MAX];

	return snprintf(alone, sizeof(alone), "%.*s/128", (int)len - 2 * brackets, text + brackets) <
	               (int)sizeof(alone) &&
	       prefix_parse(alone, out) == 0;
}

void config_plain_host(const char *text, char out[ADDR_TEXT_MAX])
{
	char shortest[PREFIX_TEXT_MAX];
	struct prefix one;

	if (!parse_ipv6(text, &one)) {
		snprintf(out, ADDR_TEXT_MAX, "%s", text);
		return;
	}
	prefix_format(&one, shortest);
	snprintf(out, ADDR_TEXT_MAX, "%.*s", (int)strcspn(shortest, "/"), shortest);
}

bool config_is_link_local(const char *host)
{
	static const struct prefix link_local = {.family = 6, .bits = 10, .addr = {0xfe, 0x80}};
	struct prefix one;

	return parse_ipv6(host, &one) && prefix_holds(&link_local, 6, one.addr);
}

bool config_is_name(const char *text)
{
	char host[ADDR_TEXT_MAX];
	uint16_t port;

	return text[0] != '[' && config_split_address(text, host, sizeof(host), &port) == 0 &&
	       text_is_host_name(host, strlen(host));
}

bool config_is_address(const char *text)
{
	return config_is_ip(text) || config_is_name(text);
}

bool config_join_address(const char *host, unsigned port, char out[ADDR_TEXT_MAX])
{
	return snprintf(out, ADDR_TEXT_MAX, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port) <
	       ADDR_TEXT_MAX;
}

int config_split_address(const char *text, char *host, size_t host_size, uint16_t *port)
{
	bool bracket = text[0] == '[';
	const char *start = text + bracket, *end = bracket ? strchr(text, ']') : strrchr(text, ':');
	const char *digits;
	unsigned long number;
	char *rest;

	if (!end || end == start || (size_t)(end - start) >= host_size)
		return -EINVAL;
	digits = bracket ? end + 1 : end;
	if (digits[0] != ':' || digits[1] < '0' || digits[1] > '9')
		return -EINVAL;
	number = strtoul(digits + 1, &rest, 10);
	if (*rest != '\0' || number == 0 || number > 65535)
		return -EINVAL;
	memcpy(host, start, (size_t)(end - start));
	host[end - start] = '\0';
	*port = (uint16_t)number;
	return 0;
}
