/* Planted bugs of the session. Each breaks one rule, and a test must find it. */
#pragma once

#include "tests/planted/planted.h"

enum session_bug {
	SESSION_BUGS = PLANTED_SESSION,
	SESSION_BUG_NO_DETOUR, /* a successor stays with a hint server that knows no leader */
};
