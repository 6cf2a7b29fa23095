/* Keeps the kernel's size of each file (i_size) right. */
#pragma once

#include "access-server/fuse/call.h"
#include "access-server/fuse/inodes/inodes.h"
#include "access-server/fuse/size/stat_helper_sys.h"

/* size_uv.c */
struct sizes {
	struct askers askers;
	struct taking {              /* size_pending_sys.c: the size each asker passes on; ino 0: none */
		uint64_t ino, size;
		bool passed;         /* by a write here, which has ended */
		nsec_t since;
	} taking[ASKERS];
	uv_poll_t poll;
	bool open;
	bool forbidden;              /* the askers may not open files by their numbers */
	struct question *questions;
	struct msg_r_inode root;     /* its attributes as last sent to the kernel */
	void (*closed)(struct fs *fs);
};

/* size_uv.c, on the loop. */
MUST_CHECK int size_start(struct fs *fs);        /* once it is mounted */
void size_close(struct fs *fs, void (*closed)(struct fs *fs)); /* after the mount has ended */
void size_free(struct fs *fs);
nsec_t size_watch(struct fs *fs, nsec_t now);
bool size_asked(struct call *c);                 /* true if an asker sent it: it has been answered */
void size_allow_passive(struct call *c);         /* a call arrived: sets VOL_F_PASSIVE where that is safe */
/* A call arrived; if it has the inode's lock, earlier callers are through. */
void size_changer(struct call *c);
void size_changed(struct call *c);               /* a call was answered */
/* For a GETATTR or LOOKUP of a file that the kernel knows. True: it will be answered when the kernel has the
 * size. */
bool size_holds(struct call *c);
/* To be called for attributes that go to the kernel; replaces them by newer ones. */
void size_told(struct call *c, struct msg_r_inode *a);
void size_introduce(struct call *c, struct msg_r_inode *a); /* the same, and the kernel counts a lookup */
bool size_needs_correction(const struct fs *fs, const struct known *k); /* before an open returns */
bool size_corrected(struct call *c); /* the GETATTR of an open is done; true: the kernel has its size */
/* A write was answered, and the kernel believes that it ended there. */
void size_written(struct call *c, uint64_t end);
void size_pages_dropped(struct fs *fs, uint64_t ino); /* known.leftovers is 0 again */
/* Has an asker take the inode's lock; tails_locked() follows, with `number`. False: there is no asker. */
bool size_ask_lock(struct fs *fs, uint64_t ino, uint32_t number);

/* size_pending_sys.c, on the loop. */
void taking_begins(struct fs *fs, pid_t asker, uint64_t ino, uint64_t size);
bool taking_size(struct fs *fs, uint64_t ino);   /* no asker may be told another size of it now */
void taking_limits(struct call *c);              /* it is about to be answered */

/* appends_sys.c, on the loop. */
/* True if an earlier piece is missing: it will be submitted later. */
bool append_holds(struct call *c);
void append_written(struct call *c, struct known *k); /* a WRITE is done */
void append_reset(struct known *k);              /* earlier pieces say nothing about the next one */
nsec_t appends_watch(struct fs *fs, nsec_t now);

/* failed_writes_sys.c, on the loop. */
void failed_writes_begin(struct call *c); /* a call arrived, perhaps the kernel's way to undo a failed write */
void failed_writes_done(struct call *c);  /* the volume is done with it */
void failed_writes_refused(struct fs *fs, uint64_t ino, uint64_t handle); /* before it fails without a call */
void failed_writes_forget(struct fs *fs, struct known *k);                /* no truncate can follow */
