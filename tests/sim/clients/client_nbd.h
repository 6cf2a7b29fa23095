/* Guests that have one of the history's files as their disk by NBD, in a run with faults. The history judges
 * them like all clients. A request may run twice, so nobody else writes that file, and each of a guest's two
 * threads has a block of its own.
 *
 * A guest migrates, is started again when it hangs or has met an error, and is started twice. One that was
 * replaced may go on: none of its writes may succeed once its successor has written (N6, N7). */
#pragma once

#include "common/base/base.h"

struct client;
struct cluster;

#define NBD_FILE 2u

void client_step_nbd(struct client *cl);
void client_nbd_submit(struct client *cl); /* cl->req, in place of vol_submit() */

/* These do nothing without shape.nbd. */
void nbd_guests_turn(struct cluster *c); /* their manager, every 10 ms */
void nbd_guests_end(struct cluster *c);  /* after healing: all end, and leave no lock behind */
