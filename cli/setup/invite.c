/* distcloud invite. The secret is drawn here, and the cluster gets only its hash. */
#include "cli/setup/setup.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define VALID_DEFAULT (3600 * NSEC_SEC)

#define INVITATION_FIELDS(X) X(TEXT, token) X(SIGNED, valid_ms)
SCHEMA(invitation, INVITATION_FIELDS);

static const struct command_option option_valid = {.name = "valid", .has_value = true};
static const struct command_option option_project = {.name = "project", .has_value = true};

/* False: --valid is no duration. */
static bool validity(const struct ctl *c, nsec_t *out)
{
	*out = VALID_DEFAULT;
	return !ctl_has(c, &option_valid) || time_parse(ctl_value(c, &option_valid), out);
}

static const char *check_options(const struct ctl *c)
{
	nsec_t valid;

	return validity(c, &valid) ? NULL : "--valid takes a duration such as 90s, 30min, 12h or 2d";
}

static bool make_token(struct ctl *c, nsec_t valid, char out[TOKEN_TEXT_BYTES], bool *restoring)
{
	uint8_t hash[TOKEN_HASH_BYTES];
	struct invite_request in = {.valid_ms = valid / NSEC_MSEC, .hash = {hash, sizeof(hash)}};
	struct token t = {0};
	struct tls_cert ca;
	struct invite_reply reply;

	if (getrandom(t.secret, sizeof(t.secret), 0) != (ssize_t)sizeof(t.secret))
		return fail("the system gives no random numbers");
	token_hash(t.secret, hash);
	if (ctl_has(c, &option_project))
		FIELD_SET(&in, project, ctl_value(c, &option_project));
	if (!CALL_LEADER(c, invite, &in, &reply))
		return false;
	(void)tls_cert_set(&ca, reply.ca);
	tls_fingerprint(&ca, t.ca);
	FOR_EACH_IN(addr, &reply.hints)
		if (t.hints < TOKEN_HINTS_MAX)
			snprintf(t.hint[t.hints++], TOKEN_ADDR_BYTES, "%s", addr);
	*restoring = reply.restoring;
	token_format(&t, out);
	return true;
}

bool invite_make(struct ctl *c, char out[TOKEN_TEXT_BYTES])
{
	bool restoring;

	return make_token(c, VALID_DEFAULT, out, &restoring);
}

/* Standard output has only the line, so that it can be piped. */
static enum ctl_exit ctl_invite(struct ctl *c, const char *unused UNUSED)
{
	const char *project = ctl_value(c, &option_project), *valid_given = ctl_value(c, &option_valid);
	char token[TOKEN_TEXT_BYTES], valid_text[CONFIG_AMOUNT_BYTES];
	bool restoring = false;
	nsec_t valid;

	if (!validity(c, &valid) || !make_token(c, valid, token, &restoring))
		return CTL_FAILED;
	if (!c->json) {
		config_format_duration(valid, valid_text);
		fprintf(stderr,
		        "Run this as root on the new machine. It is good once, for %s, and opens %s%s: "
		        "keep it secret.\n",
		        valid_given ? valid_given : valid_text, project ? "project " : "the whole cluster",
		        project ? project : "");
		if (restoring && !project)
			fputs("A restore is open. On a machine that is in the cluster already, use the token "
			      "like this instead: distcloud catalog rejoin TOKEN\n", stderr);
		printf("distcloud join %s\n", token);
		return CTL_OK;
	}
	return PRINT_JSON(invitation, (&(struct invitation){.token = token, .valid_ms = valid / NSEC_MSEC}));
}

static const char invite_help[] =
	"usage: distcloud invite [--valid TIME] [--project NAME]\n\n"
	"Prints the line that adds one more machine. It is good once, and for an hour or TIME, such as\n"
	"30min, 12h or 2d. It makes its user an administrator of the cluster, so keep it secret. With\n"
	"--project the machine only mounts that project, and gets no vote, data or administrator's rights.\n";

const struct command command_invite = {
	.words = "invite",
	.effect = COMMAND_CHANGES,
	.summary = "print the line that adds one more machine",
	.help = invite_help,
	.options = OPTIONS(&option_valid, &option_project),
	.results = RESULT(invitation),
	.check = check_options,
	.run = ctl_invite,
};
