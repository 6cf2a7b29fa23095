/* Checker of A9 for NFS clients: nobody is refused a file without a reason. */
#pragma once

struct client;

/* An operation was refused as stale. */
void check_refused(const struct client *cl);
