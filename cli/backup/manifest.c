#include "cli/backup/manifest.h"

#include <ctype.h>
#include <stdlib.h>

#define FORMAT 1
#define SEAL_BEGIN "{\"sha256\": \""
#define SEAL_MIDDLE "\", \"content\":\n"
#define SEAL_END "}\n"
#define SEAL_HEAD_BYTES (sizeof(SEAL_BEGIN SEAL_MIDDLE) - 1 + 2 * TLS_DIGEST_BYTES)
#define TIME_MS_MAX ((uint64_t)1 << 48)

/* --- names --- */

bool is_run_with(const char *text, const char *ending)
{
	const char *pattern = "2000-00-00T000000Z";

	while (*pattern && (*pattern == '0' ? isdigit((unsigned char)*text) : *pattern == *text)) {
		pattern++;
		text++;
	}
	return !*pattern && strcmp(text, ending) == 0;
}

bool is_run_name(const char *text)
{
	return is_run_with(text, "");
}

bool is_mark(const char *text)
{
	return strlen(text) == MARK_BYTES - 1 && strspn(text, "0123456789abcdef") == MARK_BYTES - 1;
}

bool is_plain_name(const char *text)
{
	return text && *text && strlen(text) <= NAME_MAX && !strchr(text, '/') && strcmp(text, ".") != 0 &&
	       strcmp(text, "..") != 0;
}

bool is_text_of(const json_t *string, const char *path)
{
	json_t *text = admin_path(path);
	const bool is = json_equal(string, text);

	json_decref(text);
	return is;
}

/* --- the seal --- */

static void seal_head(struct span content, char out[SEAL_HEAD_BYTES + 1])
{
	uint8_t digest[TLS_DIGEST_BYTES];
	char hex[2 * TLS_DIGEST_BYTES + 1];

	tls_digest(content, digest);
	for (size_t i = 0; i < sizeof(digest); i++)
		snprintf(hex + 2 * i, 3, "%02x", digest[i]);
	snprintf(out, SEAL_HEAD_BYTES + 1, SEAL_BEGIN "%s" SEAL_MIDDLE, hex);
}

char *seal(const json_t *content)
{
	json_t *whole = json_pack("{s:i}", "format", FORMAT);
	char head[SEAL_HEAD_BYTES + 1], *body, *text;

	json_object_update(whole, (json_t *)content);
	body = json_dumps(whole, JSON_INDENT(1));
	CHECK(body);
	seal_head(span_of(body), head);
	text = mem_printf("%s%s" SEAL_END, head, body);
	free(body);
	json_decref(whole);
	return text;
}

const char *unseal(struct span text, json_t **content)
{
	const uint32_t around = SEAL_HEAD_BYTES + sizeof(SEAL_END) - 1;
	char head[SEAL_HEAD_BYTES + 1];
	struct span body;

	*content = NULL;
	if (text.len < around || memcmp(text.p, SEAL_BEGIN, strlen(SEAL_BEGIN)) != 0)
		return "is damaged, or was not written by distcloud backup";
	body = (struct span){text.p + SEAL_HEAD_BYTES, text.len - around};
	seal_head(body, head);
	if (memcmp(text.p, head, SEAL_HEAD_BYTES) != 0 ||
	    memcmp(body.p + body.len, SEAL_END, strlen(SEAL_END)) != 0)
		return "is damaged: its checksum is wrong";
	*content = json_loadb((const char *)body.p, body.len, JSON_REJECT_DUPLICATES, NULL);
	if (ctl_number(*content, "format") == FORMAT)
		return NULL;
	json_decref(*content);
	*content = NULL;
	return "has a format that this release does not know";
}

/* --- writing --- */

static json_t *with_stored(json_t *o, const struct stored *s)
{
	admin_put(o, "bytes", s->bytes);
	admin_put_hex(o, "sha256", s->digest, sizeof(s->digest));
	return o;
}

static void put_owner(json_t *o, const struct owner *owner)
{
	admin_put(o, "uid", owner->uid);
	admin_put(o, "gid", owner->gid);
	admin_put(o, "mode", owner->mode);
}

static json_t *saved_json(const struct saved *s)
{
	json_t *o = json_object();

	admin_put_path(o, s->name);
	admin_put(o, "size", s->size);
	put_owner(o, &s->owner);
	json_object_set_new(o, "mtime_s", json_integer(s->mtime_s));
	admin_put(o, "ino", s->ino);
	admin_put(o, "taken_ms", s->taken_ms);
	admin_put(o, "origin", s->origin);
	admin_put(o, "epoch", s->epoch);
	admin_put_bool(o, "changes", s->changes);
	admin_put(o, "data_bytes", s->data_bytes);
	return with_stored(o, &s->export);
}

char *manifest_print(const struct manifest *m)
{
	json_t *files = json_array();
	json_t *o = json_pack("{s:O, s:O, s:s, s:s, s:s, s:s, s:s, s:O}", "guest", m->guest, "source",
	                      m->source, "run", m->run, "parent", m->parent, "chain", m->chain, "since",
	                      m->since, "mark", m->mark, "lacks", m->lacks);
	char *text;

	admin_put_text(o, "label", m->label);
	admin_put(o, "time_ms", m->time_ms);
	admin_put(o, "chain_ms", m->chain_ms);
	put_owner(o, &m->owner);
	for (unsigned i = 0; i < m->n; i++)
		json_array_append_new(files, saved_json(&m->file[i]));
	json_object_set_new(o, "files", files);
	if (m->has_config)
		json_object_set_new(o, "proxmox", with_stored(json_object(), &m->config));
	text = seal(o);
	json_decref(o);
	return text;
}

/* --- reading --- */

static bool take_number(const json_t *o, const char *key, uint64_t most, uint64_t *out)
{
	const json_t *n = json_object_get(o, key);

	*out = (uint64_t)json_integer_value(n);
	return json_is_integer(n) && *out <= most;
}

static bool take_stored(const json_t *o, struct stored *out)
{
	return take_number(o, "bytes", INT64_MAX, &out->bytes) &&
	       admin_get_hex(o, "sha256", out->digest, sizeof(out->digest)).len == sizeof(out->digest);
}

static bool take_owner(const json_t *o, struct owner *out)
{
	uint64_t uid, gid, mode;

	if (!take_number(o, "uid", UINT32_MAX - 1, &uid) || !take_number(o, "gid", UINT32_MAX - 1, &gid) ||
	    !take_number(o, "mode", 07777, &mode))
		return false;
	*out = (struct owner){(uint32_t)uid, (uint32_t)gid, (uint32_t)mode};
	return true;
}

static const char *take_saved(const json_t *o, struct manifest *m)
{
	struct saved *s = &m->file[m->n];
	char bytes[NAME_MAX + 1];
	const char *name = admin_get_path(o, bytes, sizeof(bytes));

	if (!is_plain_name(name))
		return "has a file whose name is none, or a path";
	if (manifest_file(m, name))
		return "has a file twice";
	snprintf(s->name, sizeof(s->name), "%s", name);
	s->mtime_s = json_integer_value(json_object_get(o, "mtime_s"));
	s->changes = json_is_true(json_object_get(o, "changes"));
	if (!take_number(o, "size", FILE_BYTES_MAX, &s->size) || !take_number(o, "ino", INT64_MAX, &s->ino) ||
	    !take_number(o, "taken_ms", INT64_MAX, &s->taken_ms) ||
	    !take_number(o, "origin", INT64_MAX, &s->origin) ||
	    !take_number(o, "epoch", INT64_MAX, &s->epoch) ||
	    !take_number(o, "data_bytes", FILE_BYTES_MAX, &s->data_bytes) || !take_owner(o, &s->owner) ||
	    !take_stored(o, &s->export) || (s->changes && !m->parent[0]))
		return "has a file with a wrong or missing field";
	m->n++;
	return NULL;
}

static bool take_run(const json_t *o, const char *key, char out[RUN_NAME_BYTES])
{
	snprintf(out, RUN_NAME_BYTES, "%s", ctl_text(o, key));
	return is_run_name(ctl_text(o, key));
}

/* A parent sorts before its child, so there is no ring. */
static bool take_runs(const json_t *o, struct manifest *m)
{
	if (!take_run(o, "run", m->run) || !take_run(o, "chain", m->chain) || !take_run(o, "since", m->since) ||
	    strcmp(m->since, m->chain) > 0)
		return false;
	if (!*ctl_text(o, "parent"))
		return strcmp(m->chain, m->run) == 0;
	return take_run(o, "parent", m->parent) && strcmp(m->chain, m->parent) <= 0 &&
	       strcmp(m->parent, m->run) < 0;
}

static const char *take_manifest(const json_t *o, struct manifest *m)
{
	const json_t *files = json_object_get(o, "files"), *config = json_object_get(o, "proxmox"), *one;
	const char *why = NULL;
	size_t i;

	m->guest = json_incref(json_object_get(o, "guest"));
	m->source = json_incref(json_object_get(o, "source"));
	m->lacks = json_incref(json_object_get(o, "lacks"));
	m->has_config = config != NULL;
	snprintf(m->mark, sizeof(m->mark), "%s", ctl_text(o, "mark"));
	if (is_mark(ctl_text(o, "label")))
		memcpy(m->label, ctl_text(o, "label"), sizeof(m->label));
	if (!take_runs(o, m))
		return "does not name an earlier run as its parent, or has another wrong name of a run";
	if (!json_is_string(m->guest) || !json_is_string(m->source) || !json_is_array(m->lacks) ||
	    !is_mark(ctl_text(o, "mark")) || !take_number(o, "time_ms", TIME_MS_MAX, &m->time_ms) ||
	    !take_number(o, "chain_ms", TIME_MS_MAX, &m->chain_ms) || !take_owner(o, &m->owner) ||
	    (config && !take_stored(config, &m->config)) || json_array_size(files) == 0 ||
	    json_array_size(files) > SNAPSHOT_FILES_MAX)
		return "has a wrong or missing field";
	json_array_foreach(m->lacks, i, one)
		why = json_is_string(one) ? why : "has a wrong or missing field";
	json_array_foreach(files, i, one)
		why = why ? why : take_saved(one, m);
	return why;
}

const char *manifest_parse(struct span text, struct manifest *out)
{
	json_t *o;
	const char *why = unseal(text, &o);

	memset(out, 0, sizeof(*out));
	why = why ? why : take_manifest(o, out);
	json_decref(o);
	return why;
}

void manifest_free(struct manifest *m)
{
	json_decref(m->guest);
	json_decref(m->source);
	json_decref(m->lacks);
}

const struct saved *manifest_file(const struct manifest *m, const char *name)
{
	for (unsigned i = 0; i < m->n; i++)
		if (strcmp(m->file[i].name, name) == 0)
			return &m->file[i];
	return NULL;
}
