/* P9: a stolen key acts only under its own id and kind. The simulator encrypts nothing, and applies the rules
 * on senders as a connection with TLS does. */

#include "tests/sim/scenarios/scenarios.h"

#include <string.h>

/* Asks the leader to remove a data file, in the session of `as`. */
static void forge_unlink(struct node *thief, const struct node *as, const char *name)
{
	struct cluster *c = thief->c;
	struct msg m = {.type = MSG_TYPE_op_unlink, .src = as->id, .dst = SERVER_LEADER};

	m.op_unlink = (struct msg_op_unlink){.session = session_id(as->session), .slot = SESSION_SLOTS - 1,
	                                     .seq = 1, .dir = FILE_ROOT,
	                                     .name = {(const uint8_t *)name, (uint32_t)strlen(name)}};
	simnet_forge(&c->net, thief, stage_leader(c), &m);
	stage_wait(c, 3 * NSEC_SEC);
}

void scenario_p9_impostor(struct cluster *c)
{
	struct node *thief = stage_core(c, 2, 0);
	struct client *owner, *other;

	stage_begin(c, 1, &owner, 3, &other);
	stage_expect(c, stage_write(owner, 1, 0, 1, true) == 0, "a file with data");
	forge_unlink(thief, owner->n, "f1");
	stage_expect(c, stage_lookup_file(other, 1) == 0, "P9: a core server cannot pose as an access server");
	forge_unlink(thief, thief, "f1");
	stage_expect(c, stage_lookup_file(other, 1) == 0, "P9: a core server cannot remove a file");
	stage_end(c);
}
