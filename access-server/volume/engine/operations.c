/* The table of operations (operations.h). */
#include "access-server/volume/operations.h"

static const struct {
	const char *name;
	enum vol_route route;
	unsigned traits;
} rows[] = {
#define X(op, name, route, traits) [VOL_##op] = {name, route, traits},
	VOL_OPS(X)
#undef X
};

const char *vol_op_name(enum vol_op op)
{
	return rows[op].name;
}

enum vol_route vol_op_route(enum vol_op op)
{
	return rows[op].route;
}

bool vol_op_has(enum vol_op op, unsigned traits)
{
	return (rows[op].traits & traits) != 0;
}
