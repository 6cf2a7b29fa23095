/* Names of files, sites and clusters stay text on a terminal, whatever bytes they have. */
#include "cli/rpc/rpc.h"

#include "common/base/mem.h"
#include "common/base/text.h"

static void escape_string(json_t *string)
{
	const size_t len = json_string_length(string);
	char *text = mem_new(TEXT_ESCAPED_BYTES(len));

	json_string_set(string,
	                text_escape_bytes(text, TEXT_ESCAPED_BYTES(len), json_string_value(string), len));
	mem_free(text);
}

void ctl_escape_answer(const struct ctl *c, json_t *answer)
{
	json_t *left, *value, *inner;
	const char *key;

	if (c->json || !answer)
		return;
	left = json_pack("[O]", answer);
	for (size_t i = 0; (value = json_array_get(left, i)); i++) {
		if (json_is_string(value))
			escape_string(value);
		else if (json_is_array(value))
			json_array_extend(left, value);
		json_object_foreach(value, key, inner)
			json_array_append(left, inner);
	}
	json_decref(left);
}
