/* A search among all keys of a store. */
#pragma once

#include "common/kv/kv.h"

static inline int kv_seek(struct kv *kv, struct kv_span from, struct kv_span *key, struct kv_span *value)
{
	return kv_seek_prefix(kv, from, 0, key, value);
}
