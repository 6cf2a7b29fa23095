/* While votes change (trap A18): no term has two leaders, no two servers apply different members at one index,
 * and no hint server stops because Raft contradicts itself. */
#pragma once

#include "common/base/types.h"

#define CHECK_VOTES_MAX 512

struct node;

struct check_votes {
	server_id_t leader[CHECK_VOTES_MAX]; /* by term */
	unsigned lists;
	struct {
		uint64_t version, hash;
		server_id_t by;
	} list[CHECK_VOTES_MAX];
};

void check_votes(const struct node *n); /* after each of its events */
