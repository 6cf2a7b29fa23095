/* Warnings about certificates. `distcloud status` asks the servers what they have, and the leader has their
 * reports for the page and the metrics. */
#include "common/admin/status/problems.h"

#include "common/base/mem.h"

char *problem_cert_lack(const struct status_cert *cert)
{
	if (!cert->has.tls)
		return NULL;
	if (cert->tls.has.failure)
		return mem_printf("cannot keep its certificate: %s", cert->tls.failure);
	if (cert->state != CERT_STATE_VALID || cert->tls.generation != cert->generation)
		return mem_printf("has not got its certificate yet: it has to reach the leader, and a hint "
		                  "server with the CA's key");
	if (cert->tls.clear + cert->tls.outdated > 0)
		return mem_printf("still has connections in the clear, or with an earlier certificate");
	if (cert->vote && !cert->tls.ca_key)
		return mem_printf("has not got the CA's key yet");
	return NULL;
}

/* Only the first is named, and one without a certificate before those that it keeps in the clear. */
static void judge_pending(struct cluster_status *status, const struct status_cert_list *certs)
{
	char *lack;

	for (unsigned valid = 0; valid < 2; valid++) {
		FOR_EACH_IN(cert, certs) {
			if (cert->state == CERT_STATE_REVOKED || (cert->state == CERT_STATE_VALID) != valid ||
			    !(lack = problem_cert_lack(cert)))
				continue;
			PROBLEM_ADD(status, CERT_PENDING, .server = cert->id, .detail = lack);
			mem_free(lack);
			return;
		}
	}
}

void problems_of_certs(struct cluster_status *status, const struct status_cert_list *certs)
{
	judge_pending(status, certs);
	FOR_EACH_IN(cert, certs)
		if (cert->state == CERT_STATE_REVOKED && status_find(status, cert->id))
			PROBLEM_ADD(status, CERT_REVOKED, .server = cert->id);
}
