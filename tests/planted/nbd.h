/* Planted bugs of the NBD server. Each breaks one rule, and the simulator must find it. */
#pragma once

#include "tests/planted/planted.h"

enum nbd_bug {
	NBD_BUGS = PLANTED_NBD,
	NBD_BUG_FLUSH_EARLY,   /* P1: a flush waits for nothing */
	NBD_BUG_FUA_EARLY,     /* P1: ... or a write with FUA */
	NBD_BUG_REOPENS,       /* A9: a client with a lost handle gets a new one when it reconnects */
	NBD_BUG_UNNOTED,       /* N3: a writer that the ledger does not know goes on */
	NBD_BUG_OVERTAKES,     /* N4: a new connection does not wait for the old one's requests */
	NBD_BUG_ENDS_EARLY,    /* N5: a client ends with its connection */
	NBD_BUG_FORGOTTEN,     /* N5: ... or with the server's process */
	NBD_BUG_ANY_TARGET,    /* N6: a second writer needs no announcement */
	NBD_BUG_TWICE,         /* N6: an announcement stays when it is used */
	NBD_BUG_CHECKS_ONCE,   /* N7: a writer does not look for the mark under a new lease */
	NBD_BUG_SAME_SERVER,   /* N7: ... or when the target has the same lease */
	NBD_BUG_NO_RETURN,     /* N8: the source stays fenced after the target has closed in order */
	NBD_BUG_ANY_RETURN,    /* N8: ... or writes again after the target has died */
	NBD_BUG_MOUNT_UNSEEN,  /* N9: an export opens beside a QEMU on a mount */
	NBD_BUG_MOUNT_UNTOLD,  /* N9: ... or such a QEMU beside an export */
	NBD_BUG_ANY_IMAGE,     /* N10: an image's socket opens others */
};
