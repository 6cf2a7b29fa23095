/* DIR/scrub, the record of replica_scrub_record(): written in the background. A server that cannot read or
 * write it warns, and serves and scrubs all the same. */
#pragma once

#include <stdbool.h>
#include <uv.h>

struct replica;
struct server;

struct scrub_file {
	struct server *server;
	struct replica *replica; /* not used once the server is stopping */
	bool failed;             /* the last write, which was logged */

	uint8_t *bytes; /* not NULL: these, and the rest, belong to a worker thread */
	size_t len;
	uv_work_t work;
	int rc;
};

void scrub_file_open(struct scrub_file *f, struct server *s, struct replica *r);
void scrub_file_tick(struct scrub_file *f); /* after the replica's */
