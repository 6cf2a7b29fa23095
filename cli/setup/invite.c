/* distcloud invite. The secret is drawn here, and the cluster gets only its hash. */
#include "cli/setup/setup.h"

#include "common/server/admin.h"

#include <stdio.h>
#include <sys/random.h>

static bool make_token(struct ctl *c, nsec_t valid, char out[TOKEN_TEXT_BYTES], bool *restoring)
{
	uint8_t hash[TOKEN_HASH_BYTES];
	const json_t *addr;
	struct token t = {0};
	struct tls_cert ca;
	json_t *args, *reply;
	size_t i;

	if (getrandom(t.secret, sizeof(t.secret), 0) != (ssize_t)sizeof(t.secret))
		return setup_fail("the system gives no random numbers");
	token_hash(t.secret, hash);
	args = json_pack("{s:I}", "valid_ms", (json_int_t)(valid / NSEC_MSEC));
	admin_put_hex(args, "hash", hash, sizeof(hash));
	if (c->setup && c->setup->project)
		admin_put_text(args, "project", c->setup->project);
	reply = ctl_cert_order(c, "invite", args);
	if (!reply)
		return false;
	ca.len = admin_get_hex(reply, "ca", ca.der, sizeof(ca.der)).len;
	tls_fingerprint(&ca, t.ca);
	json_array_foreach(json_object_get(reply, "hints"), i, addr)
		if (t.hints < TOKEN_HINTS_MAX && json_is_string(addr))
			snprintf(t.hint[t.hints++], TOKEN_ADDR_BYTES, "%s", json_string_value(addr));
	*restoring = json_is_true(json_object_get(reply, "restoring"));
	json_decref(reply);
	token_format(&t, out);
	return true;
}

bool invite_make(struct ctl *c, nsec_t valid, char out[TOKEN_TEXT_BYTES])
{
	bool restoring;

	return make_token(c, valid, out, &restoring);
}

/* Standard output has only the line, so that it can be piped. */
enum ctl_exit ctl_invite(struct ctl *c, const char *unused UNUSED)
{
	char token[TOKEN_TEXT_BYTES], valid[CONFIG_AMOUNT_BYTES];
	bool restoring = false;
	enum ctl_exit code;
	json_t *o;

	if (!make_token(c, c->setup->valid, token, &restoring))
		return CTL_FAILED;
	if (!c->json) {
		config_format_duration(c->setup->valid, valid);
		fprintf(stderr,
		        "Run this as root on the new machine. It is good once, for %s, and opens %s%s: "
		        "keep it secret.\n",
		        c->setup->valid_text ? c->setup->valid_text : valid,
		        c->setup->project ? "project " : "the whole cluster",
		        c->setup->project ? c->setup->project : "");
		if (restoring && !c->setup->project)
			fputs("A restore is open. On a machine that is in the cluster already, use the token "
			      "like this instead: distcloud catalog rejoin TOKEN\n", stderr);
		printf("distcloud join %s\n", token);
		return CTL_OK;
	}
	o = json_pack("{s:s, s:I}", "token", token, "valid_ms", (json_int_t)(c->setup->valid / NSEC_MSEC));
	code = ctl_print_json(o);
	json_decref(o);
	return code;
}
