#include "common/wire/catalog_requests.h"

#define NONE(name, number, fields, ...)
#define CASE(name, number, fields, ...) case MSG_TYPE_##name:

bool msg_is_query(unsigned type)
{
	switch (type) {
	MSG_QUERIES(CASE)
		return true;
	default:
		return false;
	}
}

bool msg_is_change(unsigned type)
{
	switch (type) {
	MSG_CHANGES(CASE, CASE)
		return true;
	default:
		return false;
	}
}

bool msg_from_server(unsigned type)
{
	switch (type) {
	MSG_QUERIES(CASE)
	MSG_CHANGES(CASE, NONE)
		return true;
	default:
		return false;
	}
}
