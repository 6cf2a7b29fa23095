/* Warnings about certificates. `distcloud status` asks the servers what they have, and the leader has their
 * reports for the page and the metrics. */
#include "hint-server/problems/problems.h"

#include "common/base/mem.h"

static const char *text_of(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));

	return s ? s : "";
}

static uint64_t number_of(const json_t *o, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(o, key));
}

static bool has_state(const json_t *row, const char *state)
{
	return strcmp(text_of(row, "state"), state) == 0;
}

char *problem_cert_lack(const json_t *row)
{
	const json_t *tls = json_object_get(row, "tls");

	if (!tls)
		return NULL;
	if (json_object_get(tls, "failure"))
		return mem_printf("cannot keep its certificate: %s", text_of(tls, "failure"));
	if (!has_state(row, "valid") || number_of(tls, "generation") != number_of(row, "generation"))
		return mem_printf("has not got its certificate yet: it has to reach the leader, and a hint "
		                  "server with the CA's key");
	if (number_of(tls, "clear") + number_of(tls, "outdated") > 0)
		return mem_printf("still has connections in the clear, or with an earlier certificate");
	if (json_is_true(json_object_get(row, "vote")) && !json_is_true(json_object_get(tls, "ca_key")))
		return mem_printf("has not got the CA's key yet");
	return NULL;
}

/* Only the first is named, and one without a certificate before those that it keeps in the clear. */
static void judge_pending(struct cluster_status *status, const json_t *rows)
{
	const json_t *row;
	char *lack;
	size_t i;

	for (unsigned valid = 0; valid < 2; valid++) {
		json_array_foreach(rows, i, row) {
			if (has_state(row, "revoked") || has_state(row, "valid") != valid ||
			    !(lack = problem_cert_lack(row)))
				continue;
			PROBLEM_ADD(status, CERT_PENDING, .server = (server_id_t)number_of(row, "id"),
			            .detail = lack);
			mem_free(lack);
			return;
		}
	}
}

void problems_of_certs(struct cluster_status *status, const json_t *rows)
{
	const json_t *row;
	size_t i;

	judge_pending(status, rows);
	json_array_foreach(rows, i, row)
		if (has_state(row, "revoked") && status_find(status, number_of(row, "id")))
			PROBLEM_ADD(status, CERT_REVOKED, .server = (server_id_t)number_of(row, "id"));
}
