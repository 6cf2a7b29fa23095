/* What this server reports for the cluster's health: how long its oldest request has waited, and which core
 * servers it cannot reach. */
#pragma once

#include "access-server/volume/top.h"

void evidence_begin(struct volume *v, struct vol_req *req); /* it was submitted */
void evidence_end(struct volume *v, struct vol_req *req);   /* it is answered; also if it never began */
void evidence_report(struct volume *v, struct msg_heartbeat *hb);
