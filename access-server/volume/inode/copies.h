/* Calls among the files of inode/. */
#pragma once

#include "access-server/volume/state.h"

/* --- attr_record.c --- */
void durable_times_current(struct file *f); /* a recovery would find the current times */
void durable_times_unknown(struct file *f);

/* --- report.c --- */
void catalog_takes(struct file *f, const struct sizes *s, uint64_t pages);

/* --- note.c --- */
void note_encode(struct file *f, uint8_t page[PAGE_BYTES]);
