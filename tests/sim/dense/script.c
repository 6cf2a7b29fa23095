#include "tests/sim/dense/script.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/wire/msg.h"

#define LINE_BYTES 400

const struct script_settings script_defaults = {
#define X(field, text, usual, most) .field = (usual),
	SCRIPT_SETTINGS(X)
#undef X
};

static const struct setting {
	const char *text;
	size_t offset;
	uint32_t most;
} settings[] = {
#define X(field, text, usual, most) {text, offsetof(struct script_settings, field), most},
	SCRIPT_SETTINGS(X)
#undef X
};

static const char *const step_texts[] = {
#define X(name, text) text,
	SCRIPT_STEPS(X)
#undef X
};

static uint32_t setting_get(const struct script_settings *all, const struct setting *s)
{
	uint32_t value;

	memcpy(&value, (const char *)all + s->offset, sizeof(value));
	return value;
}

void step_format(const struct step *s, char *out, size_t size)
{
	const uint32_t *arg = s->arg;
	size_t used = 0;

	for (const char *t = step_texts[s->kind]; *t && used < size; t++) {
		if (*t != '%')
			used += (size_t)snprintf(out + used, size - used, "%c", *t);
		else if (*++t == 't')
			used += (size_t)snprintf(out + used, size - used, "%s", msg_type_name(*arg++));
		else
			used += (size_t)snprintf(out + used, size - used, "%u", *arg++);
	}
}

void script_write(const struct script *s, FILE *to)
{
	char line[LINE_BYTES];

	for (const struct setting *k = settings; k < settings + ARRAY_LEN(settings); k++)
		if (setting_get(&s->settings, k) != setting_get(&script_defaults, k))
			fprintf(to, "%s: %u\n", k->text, setting_get(&s->settings, k));
	fputc('\n', to);
	for (const struct step *step = s->step; step < s->step + s->steps; step++) {
		step_format(step, line, sizeof(line));
		fprintf(to, "%s\n", line);
	}
}

/* --- reading: each of these takes its word from *at --- */

static bool take_number(const char **at, uint32_t *out)
{
	char *end;
	const unsigned long long n = strtoull(*at, &end, 10);

	if (!isdigit((unsigned char)**at) || n > UINT32_MAX)
		return false;
	*at = end;
	*out = (uint32_t)n;
	return true;
}

static bool take_type(const char **at, uint32_t *out)
{
	const size_t len = strcspn(*at, " ,");

	for (*out = 1; *out < MSG_TYPE_MAX; (*out)++) {
		const char *name = msg_type_name(*out);

		if (name && strlen(name) == len && memcmp(name, *at, len) == 0) {
			*at += len;
			return true;
		}
	}
	return false;
}

static bool parse_step(const char *line, enum step_kind kind, struct step *out)
{
	uint32_t *arg = out->arg;

	*out = (struct step){.kind = kind};
	for (const char *t = step_texts[kind]; *t; t++) {
		if (*t != '%'     ? *t != *line++
		    : *++t == 't' ? !take_type(&line, arg++)
		                  : !take_number(&line, arg++))
			return false;
	}
	return *line == 0;
}

static bool parse_setting(const char *line, const struct setting *s, struct script_settings *out)
{
	const size_t len = strlen(s->text);
	uint32_t value;

	if (strncmp(line, s->text, len) != 0 || strncmp(line + len, ": ", 2) != 0)
		return false;
	line += len + 2;
	if (!take_number(&line, &value) || *line || value > s->most)
		return false;
	memcpy((char *)out + s->offset, &value, sizeof(value));
	return true;
}

static bool parse_line(const char *line, struct script *out)
{
	if (line[0] == 0 || line[0] == '#')
		return true;
	for (const struct setting *s = settings; s < settings + ARRAY_LEN(settings); s++)
		if (parse_setting(line, s, &out->settings))
			return true;
	for (unsigned kind = 0; kind < STEP_KINDS && out->steps < SCRIPT_STEPS_MAX; kind++)
		if (parse_step(line, (enum step_kind)kind, &out->step[out->steps])) {
			out->steps++;
			return true;
		}
	return false;
}

bool script_read(struct script *out, const char *path)
{
	FILE *f = fopen(path, "r");
	char line[LINE_BYTES];
	bool good = true;

	*out = (struct script){.given = true, .settings = script_defaults};
	if (!f) {
		perror(path);
		return false;
	}
	for (unsigned n = 1; good && fgets(line, sizeof(line), f); n++) {
		line[strcspn(line, "\r\n")] = 0;
		good = parse_line(line, out);
		if (!good)
			fprintf(stderr,
			        "%s:%u: \"%s\" is no setting or step of tests/sim/dense/script.h, or exceeds "
			        "a limit there\n",
			        path, n, line);
	}
	fclose(f);
	return good;
}
