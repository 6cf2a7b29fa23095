/* What this server reports for the cluster's health: how long its oldest request has waited, and which core
 * servers it cannot reach. */
#pragma once

#include "access-server/volume/top.h"

void evidence_begin(struct volume *v, struct vol_req *req); /* it was submitted */
void evidence_end(struct volume *v, struct vol_req *req);   /* it is answered; also if it never began */
/* It goes on after it was deferred. If a project's limit has held it for long, its wait counts from now. */
void evidence_resume(struct volume *v, struct vol_req *req);
nsec_t evidence_latency(const struct volume *v, struct vol_req *req); /* its whole time so far */
/* Waiting for another program's lock is no fault, nor is waiting for a project's limit. */
bool evidence_may_wait(const struct volume *v, const struct vol_req *req);
void evidence_report(struct volume *v, struct msg_heartbeat *hb);
