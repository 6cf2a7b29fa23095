/* Makes `distcloud` take the servers' answers from the file $ANSWERS, which is {"SERVER VERB": answer}. With
 * $RECORD it asks the servers, and adds their answers to that file. The linker puts this before rpc/ask.h. */
#include "cli/rpc/ask.h"

#include <stdio.h>
#include <stdlib.h>

typeof(ask) replay_ask __asm__("__wrap_ask"), real_ask __asm__("__real_ask");
typeof(ask_connect) replay_connect __asm__("__wrap_ask_connect"), real_connect __asm__("__real_ask_connect");
typeof(ask_connected) replay_connected __asm__("__wrap_ask_connected"), real_connected
	__asm__("__real_ask_connected");

void replay_connect(struct ask *a, server_id_t server, const char *addr)
{
	if (getenv("RECORD"))
		real_connect(a, server, addr);
}

bool replay_connected(struct ask *a, server_id_t server)
{
	return !getenv("RECORD") || real_connected(a, server);
}

int replay_ask(struct ask *a, server_id_t via, const char *addr, server_id_t dst, const char *verb,
               json_t *args, nsec_t timeout, json_t **reply)
{
	const char *path = getenv("ANSWERS");
	json_t *answers = json_load_file(path, 0, NULL);
	char key[80];
	int rc;

	CHECK(answers);
	if (dst == SERVER_LEADER)
		snprintf(key, sizeof(key), "leader %s", verb);
	else
		snprintf(key, sizeof(key), "%" PRIu32 " %s", dst, verb);
	if (getenv("RECORD") && !json_object_get(answers, key)) {
		rc = real_ask(a, via, addr, dst, verb, args, timeout, reply);
		if (rc == 0 || rc == -EREMOTEIO) {
			json_object_set(answers, key, *reply);
			CHECK(json_dump_file(answers, path, JSON_SORT_KEYS) == 0);
		}
	} else {
		*reply = json_incref(json_object_get(answers, key));
		rc = !*reply ? -EHOSTUNREACH : json_object_get(*reply, "error") ? -EREMOTEIO : 0;
	}
	json_decref(answers);
	return rc;
}
