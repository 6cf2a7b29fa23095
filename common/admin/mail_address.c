#include "common/admin/mail_address.h"

#include <string.h>

#define ADDRESS_BYTES_MAX 254
#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

bool notify_is_address(const char *text)
{
	const char *rest = text + strspn(text, ALNUM "._+-='");

	if (strspn(text, ALNUM "_") == 0 || strlen(text) > ADDRESS_BYTES_MAX)
		return false;
	if (*rest != '@')
		return !*rest;
	return strspn(rest + 1, ALNUM) > 0 && !rest[1 + strspn(rest + 1, ALNUM ".-")];
}
