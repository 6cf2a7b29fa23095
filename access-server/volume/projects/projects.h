/* Projects: what this server may store and do in each (traps J3 and J4), and which NFS clients get which.
 *
 * Each project in use has an account. Its files may grow by a loan of the catalog, which comes back with each
 * report of their growth. Its reads and writes pass token buckets, whose rates are this server's share of the
 * project's limits. The default project has no account, and nothing here concerns it. */
#pragma once

#include "access-server/volume/engine/engine.h"

struct file_projects {
	bool counted;        /* it is held exclusively, under this file_lease.grant: */
	uint32_t grant;
	uint64_t pages;      /* live and retained ones when it was last looked at, */
	uint64_t told;       /* ... and as the catalog has them, or will */
	uint64_t retained;   /* of `pages` */
	bool recovered;      /* or reclaimed: an ended session's loan waits for a report, even of no change */
	struct file **list;  /* quota.unreported, quota.reported or NULL */
	struct file *prev, *next;
};

struct quota { /* in pages */
	session_id_t session;   /* that got the loan; 0: none has yet */
	bool binds;             /* the project has a quota */
	uint64_t loan;
	uint64_t spent;         /* by growth that is not reported: that of held files, and */
	uint64_t released;      /* ... that of files which were released since */
	uint64_t want, need;    /* the next loan; what a waiting write takes of it */
	uint64_t asked_need;
	nsec_t asked_at;
	nsec_t refused_at;      /* when the catalog last had less than was needed; 0: it had enough */
	bool shrunk;            /* some file has, since the last report */
	uint64_t ids_told, ids_asked;
	struct file *unreported, *reported; /* the latter are in the request under way */
	struct session_call call;
	bool asking;
};

enum { LIMIT_OPS, LIMIT_BYTES, LIMITS };

struct limits {
	bool known;
	uint64_t rate[LIMITS];  /* a second; 0: no limit */
	double tokens[LIMITS];  /* a request passes while both are positive, and may leave a debt */
	nsec_t filled_at;
	struct vol_req *waiting;
	uint64_t done[LIMITS];  /* since asked_at, as are the next two */
	unsigned short_of;      /* enum share_short */
	nsec_t throttled;
	nsec_t asked_at;
	bool told_idle;
	uint32_t round;
	struct vol_timer timer;
	struct session_call call;
	bool asking;
};

struct account {
	UT_hash_handle hh;
	struct volume *v;
	project_t project;
	nsec_t used_at;
	struct vol_timer timer;
	struct quota quota;
	struct limits limits;
};

struct vol_projects {
	struct account *accounts;
	struct exports {
		uint32_t version;       /* as in session_exports() */
		unsigned n;
		struct export {
			project_t project;
			struct prefix network;
		} *export;
		struct session_call call;
		bool asking;
	} exports;
};

/* --- account.c --- */

struct account *account_find(const struct volume *v, project_t project);
struct account *account_use(struct volume *v, project_t project); /* opens it if needed */
void projects_fini(struct volume *v);

/* --- quota.c --- */

enum quota_verdict {
	QUOTA_FITS,
	QUOTA_WAITS, /* the file is woken */
	QUOTA_FULL,  /* as of a moment ago: quota_ask() has the last word */
};

enum quota_verdict quota_judge(struct file *f, uint64_t pages); /* for a write that may add so many */
enum quota_verdict quota_ask(struct file *f, uint64_t pages);   /* for one that does add some */
bool quota_waits(const struct file *f);
void quota_step(struct file *f); /* takes note of its growth */
void quota_file_free(struct file *f);
bool quota_tick(struct account *a, bool idle); /* true: nothing is lent or under way */

/* --- limits.c --- */

/* False: the request is taken over, and is dispatched again when it may go. */
bool limits_admit(struct volume *v, struct vol_req *req);
/* How a write that was just accepted is sent: in records of so many bytes, over so much time. 0: at once. */
struct spread {
	uint64_t bytes;
	nsec_t time;
} limits_spread(const struct file *f, uint32_t len);
/* What is read ahead is paid for by the reads that get it, and the rest when it is dropped. */
void limits_charge_unused(const struct file *f, uint64_t bytes);
uint64_t limits_ahead_most(const struct file *f); /* bytes, so that it is no burst */
void limits_step(struct file *f); /* lets its requests go if a recall waits for them */
bool limits_hold(const struct volume *v, const struct vol_req *req); /* also until the share is known */
bool limits_throttle(const struct volume *v, const struct vol_req *req); /* it waits for a limit that is set */
void limits_init(struct account *a);
bool limits_tick(struct account *a); /* true: nothing waits or is under way */

/* --- exports.c --- */

void exports_tick(struct volume *v);
