/* An operator who offers and demands TLS, issues and revokes certificates, and invites machines, in runs whose
 * votes change. Nothing is encrypted: this is about the log entries, which all catalogs must apply alike. */
#pragma once

struct node;

void issuing_step(struct node *leader);
/* All hint servers that run say that they have the CA's key. No vote is taken before. */
void issuing_report_keys(const struct node *leader);
