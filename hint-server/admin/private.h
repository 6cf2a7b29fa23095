/* The inside of admin/. */
#pragma once

#include "common/admin/verbs/classes.h"
#include "common/admin/verbs/cluster.h"
#include "common/admin/verbs/join.h"
#include "common/admin/verbs/why.h"
#include "common/server/admin.h"
#include "common/admin/verbs/disk_check.h"
#include "common/admin/verbs/drills.h"
#include "common/admin/verbs/fenced.h"
#include "common/admin/verbs/images.h"
#include "common/admin/verbs/notify.h"
#include "common/admin/verbs/projects.h"
#include "common/admin/verbs/trash.h"
#include "hint-server/catalog/classes.h"
#include "hint-server/health/health.h"

/* --- admin.c --- */
bool admin_leads(struct admin_call *call); /* and is ready; else it rejects the call */
/* Proposes the order. The operator is answered once it is applied. */
void order_propose(struct hint *h, const struct msg *op);
/* The same for a change that has to recall leases first. explain() words any status but OK. */
void order_request(struct hint *h, const struct msg *op, const char *(*explain)(enum status status));
/* For a question: its answer is held until a majority has confirmed that this server still leads. */
void order_await_round(struct hint *h);
enum order_audit {
	AUDIT_IF_PROPOSED, /* the default */
	AUDIT_NEVER,       /* a timer's report (trap U5) */
	AUDIT_ACCEPTED,    /* it takes effect later, without an entry that the answer waits for */
};
void order_set_audit(struct hint *h, enum order_audit audit);
/* True if an administrator asks, or a member of the project that this server or command belongs to. */
bool asker_owns(struct hint *h, project_t asker, server_id_t id);
/* Finds the inode, or rejects the call. For a member, a path in another project does not exist. */
bool admin_lookup(struct admin_call *call, const char *path, struct catalog_inode *out);
/* The same for verbs that only the leader answers. `path` is NULL if the request has none. */
bool admin_leader_lookup(struct admin_call *call, const char *path, struct catalog_inode *out);
bool reject_not_leader(struct admin_call *call);

/* --- audit.c --- */
void audit_order(struct hint *h, uint64_t number, const struct admin_verb *verb, const struct msg *m);

/* --- add_site.c, sites.c --- */
site_add_handler sites_run_add;
formatted_handler sites_run_formatted;

/* --- rebuild_pause.c --- */
rebuild_pause_handler auto_rebuild_run_pause;

/* --- certs.c: the verbs "certs", "cert-mode" and so on --- */
void certs_warn(struct hint *h, struct cluster_status *status); /* by the catalog and the servers' reports */
certs_handler certs_run_list;
cert_mode_handler certs_run_mode;
cert_issue_handler certs_run_issue;
cert_renew_handler certs_run_renew;
cert_revoke_handler certs_run_revoke;

/* --- classes.c, class_fit.c --- */
disk_set_class_handler classes_run_disks;
/* These two reject the call if they return false. `sites`: those of the order, if it has any. */
bool classes_judge_project(struct admin_call *call, const struct project_order *in, uint64_t sites,
                           struct class_estimate *out);
bool classes_allow_drain(struct admin_call *call, server_id_t server, uint16_t site, bool may_cross);
/* As drain_does_not_fit(), for any other map. `new_total`: the size of a disk in it that has not registered.
 * `moves` may be NULL. */
char *classes_do_not_fit(struct hint *h, const struct map *then, uint64_t new_total, uint64_t *moves);

/* --- drain_fit.c --- */
uint64_t fit_all_data(struct hint *h); /* bytes of replicas on the core servers that are heard, at least */
double fit_scaled(uint64_t bytes, const char **unit); /* for people */
/* For one core server, or with server 0 for all of a site. Returns a sentence with the figures, to be given
 * to mem_free(), if their replicas cannot fit on those that stay. NULL: they may fit, or the drain is refused
 * for another reason. */
char *drain_does_not_fit(struct hint *h, server_id_t server, uint16_t site);
/* Likewise before such a drain is undone in a third site, and before four copies are set. These also refuse
 * while a core server that would get data is not heard. */
char *third_site_does_not_fit(struct hint *h, server_id_t server, uint16_t site);
char *four_copies_do_not_fit(struct hint *h);

/* --- drill.c --- */
drill_handler drill_run;
drill_reports_handler drill_run_reports;

/* --- durability.c, durability_show.c --- */
durability_set_handler durability_run_set;
durability_takeover_handler durability_run_takeover;
durability_show_handler durability_run_show;
struct file_group durability_of_file(struct hint *h, struct arena *a, uint64_t ino); /* empty: it is in none */
bool local_lies_in(struct hint *h, uint64_t ino, uint64_t top); /* or is that inode */

/* --- disk_check.c, fenced.c --- */
disk_check_handler disk_check_run;
fenced_handler fenced_run;

/* --- file.c, recover.c, why.c --- */
file_show_handler file_run_show;
recover_handler recover_run;
why_handler why_run;
struct quorum_report file_quorum_report(struct hint *h, struct arena *a, const struct catalog_inode *i);

/* --- notify.c --- */
notify_handler notify_run;

/* --- policy.c --- */

uint16_t hint_site_called(const struct hint *h, const char *name); /* 0: none is */
policy_handler policy_run;
policy_compression_handler policy_run_compression;
policy_links_handler policy_run_links;
policy_times_handler policy_run_times;
policy_copies_handler policy_run_copies;

/* --- project.c, project_show.c --- */

#define NO_SUCH_PROJECT "no project has that name; see distcloud project list"

bool project_called(struct hint *h, const char *name, struct catalog_project *out);
project_change_handler project_run;
project_class_handler project_run_class;
project_list_handler project_run_list;
project_show_handler project_run_show;
bool project_status(struct admin_call *call, struct cluster_status *out); /* for its members */
void projects_warn(struct hint *h, struct cluster_status *status);
/* As drain_does_not_fit(), if a project would have no core server left. */
char *project_needs_server(struct hint *h, server_id_t server, uint16_t site);

/* --- enrol.c --- */
bool certs_leads(struct hint *h); /* it leads, and may propose changes of certificates */
void certs_propose(struct hint *h, const struct msg *op); /* or drops it, if too many are on their way */

/* --- hosts.c --- */
void reports_add(const struct hint *h, struct cluster_status *status); /* what problems_of_servers() reads */

/* --- images.c, image_row.c --- */
image_list_handler images_run;

struct image_name {
	const char *path;
	uint64_t dir;
	const char *file; /* in `dir` */
};
void image_describe(struct hint *h, struct arena *a, const struct catalog_inode *i,
                    const struct image_name *name, struct image_row *row); /* name NULL: it has none */

/* --- join.c --- */
invite_handler join_run_invite;

/* --- rebuilds.c --- */
/* Adds "rebuilding": the ids of the core servers whose new disks may not have all their data yet. */
void rebuilds_add(struct hint *h, struct cluster_status *status);
rebuilds_handler rebuilds_run;

/* --- restored.c --- */
restored_handler restored_run;

/* --- status.c --- */
status_handler status_answer;
/* Lists it with what a project's member may know of it. */
struct status_server *hint_add_server(const struct hint *h, struct cluster_status *status,
                                      const struct catalog_server *s);

/* --- trash.c --- */
trash_list_handler trash_run_list;
trash_omissions_handler trash_run_omissions;
trash_restore_handler trash_run_restore;
trash_purge_handler trash_run_purge;

/* --- vote.c --- */
vote_handler vote_run;

/* --- upgrade.c --- */
/* The verb "upgrade-finish" -> {"changed": bool, "level"}. */
upgrade_finish_handler level_run_finish;
/* Adds "level", and a warning for each server that is refused as too old. */
void level_add_status(const struct hint *h, struct cluster_status *status);
