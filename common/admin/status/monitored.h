/* The parts of the monitor's overview that `distcloud` adds to the status. */
#pragma once

#include "common/admin/schema.h"

#define IO_RATE_FIELDS(X) \
	X(NUMBER, ops, DOC("a second")) X(NUMBER, bytes, DOC("a second")) X(NUMBER, latency_us, DOC("the mean"))
SCHEMA(io_rate, IO_RATE_FIELDS);
#define IO_RATES_FIELDS(X) X(OBJECT(io_rate), read) X(OBJECT(io_rate), write) X(OBJECT(io_rate), flush)
SCHEMA(io_rates, IO_RATES_FIELDS);

#define CATALOG_COPIES_FIELDS(X) \
	X(NUMBER, core_servers) \
	X(NUMBER, copies, DOC("how many of them have copies of the catalog")) \
	X(NUMBER, bytes, DOC("of all copies")) \
	X(ID, server, OPTIONAL, DOC("with the newest copy, if there is any")) \
	X(NUMBER, time_ms, OPTIONAL, DOC("of that copy")) \
	X(NUMBER, age_seconds, OPTIONAL)
SCHEMA(catalog_copies, CATALOG_COPIES_FIELDS);

#define CLASS_SPACE_FIELDS(X) \
	X(TEXT, name) X(NUMBER, disks) X(NUMBER, total, DOC("for files with all their copies")) X(NUMBER, free)
SCHEMA(class_space, CLASS_SPACE_FIELDS);
