#include "hint-server/raft/raft_change.h"

#include "common/base/bytes.h"

#include <stdio.h>

void raft_change_configuration(const struct hint_list *l, struct raft_configuration *out)
{
	char text[16];

	raft_configuration_init(out);
	FOR_EACH_HINT(l, e) {
		snprintf(text, sizeof(text), "%u", e->id);
		CHECK(raft_configuration_add(out, e->id, text, e->vote ? RAFT_VOTER : RAFT_STANDBY) == 0);
	}
}

struct raft_buffer raft_change_encode(const struct hint_list *l)
{
	struct raft_configuration conf;
	struct raft_buffer out;
	uint8_t *bytes;
	size_t len;

	raft_change_configuration(l, &conf);
	CHECK(raft_configuration_encode(&conf, &out) == 0);
	raft_configuration_close(&conf);
	if (l->version == 0)
		return out;
	bytes = raft_realloc(out.base, out.len + HINT_LIST_BYTES_MAX + 4);
	CHECK(bytes);
	len = hint_list_encode(l, bytes + out.len);
	put_u32le(bytes + out.len + len, (uint32_t)len);
	return (struct raft_buffer){bytes, out.len + len + 4};
}

/* libraft's own decoder checks no bounds, so its part is compared with what the list gives. */
int raft_change_decode(struct span bytes, uint64_t index, struct hint_list *out)
{
	struct raft_buffer again;
	uint32_t len;
	bool same;

	if (bytes.len < 4)
		return ERR_CORRUPT;
	len = get_u32le(bytes.p + bytes.len - 4);
	if (len > bytes.len - 4 || hint_list_decode((struct span){bytes.p + bytes.len - 4 - len, len}, out) ||
	    out->version != index)
		return ERR_CORRUPT;
	again = raft_change_encode(out);
	same = again.len == bytes.len && memcmp(again.base, bytes.p, bytes.len) == 0;
	raft_free(again.base);
	return same ? 0 : ERR_CORRUPT;
}
