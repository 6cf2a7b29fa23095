/* Each row names a `struct command command_NAME`, which stands beside the command's code, and its group in
 * --help. Commands are listed in the order of their rows, there and in messages. */
#include "cli/table.h"

#define COMMANDS(ROW) \
	ROW(status, TASK_DAILY) \
	ROW(top, TASK_DAILY) \
	ROW(incidents, TASK_DAILY) \
	ROW(why, TASK_DAILY) \
	ROW(image_list, TASK_DAILY) \
	ROW(notify_set, TASK_MAINTENANCE) \
	ROW(notify_unset, TASK_MAINTENANCE) \
	ROW(notify_show, TASK_MAINTENANCE) \
	ROW(notify_test, TASK_MAINTENANCE) \
	ROW(notify_run, TASK_MAINTENANCE) \
	ROW(file_show, TASK_DAILY) \
	ROW(file_recover, TASK_DISASTERS) \
	ROW(snapshot_create, TASK_SNAPSHOTS) \
	ROW(snapshot_list, TASK_SNAPSHOTS) \
	ROW(snapshot_delete, TASK_SNAPSHOTS) \
	ROW(snapshot_rollback, TASK_SNAPSHOTS) \
	ROW(snapshot_diff, TASK_SNAPSHOTS) \
	ROW(snapshot_export, TASK_SNAPSHOTS) \
	ROW(snapshot_schedule, TASK_SNAPSHOTS) \
	ROW(snapshot_schedules, TASK_SNAPSHOTS) \
	ROW(snapshot_unschedule, TASK_SNAPSHOTS) \
	ROW(snapshot_run, TASK_SNAPSHOTS) \
	ROW(clone, TASK_SNAPSHOTS) \
	ROW(trash_list, TASK_SNAPSHOTS) \
	ROW(trash_restore, TASK_SNAPSHOTS) \
	ROW(trash_purge, TASK_SNAPSHOTS) \
	ROW(project_create, TASK_PROJECTS) \
	ROW(project_set, TASK_PROJECTS) \
	ROW(project_list, TASK_PROJECTS) \
	ROW(project_show, TASK_PROJECTS) \
	ROW(project_remove, TASK_PROJECTS) \
	ROW(durability_set, TASK_DURABILITY) \
	ROW(durability_show, TASK_DURABILITY) \
	ROW(durability_takeover, TASK_DURABILITY) \
	ROW(nbd_uri, TASK_NBD) \
	ROW(nbd_xml, TASK_NBD) \
	ROW(nbd_migrate, TASK_NBD) \
	ROW(ha_corosync_conf, TASK_HA) \
	ROW(ha_protect, TASK_HA) \
	ROW(ha_unprotect, TASK_HA) \
	ROW(ha_status, TASK_HA) \
	ROW(ha_migrate, TASK_HA) \
	ROW(ha_stop, TASK_HA) \
	ROW(ha_start, TASK_HA) \
	ROW(site_list, TASK_DAILY) \
	ROW(site_add, TASK_SERVERS) \
	ROW(site_formatted, TASK_SERVERS) \
	ROW(site_remove, TASK_SERVERS) \
	ROW(site_restore, TASK_SERVERS) \
	ROW(site_ok_to_stop, TASK_MAINTENANCE) \
	ROW(server_list, TASK_DAILY) \
	ROW(server_show, TASK_DAILY) \
	ROW(server_drain, TASK_SERVERS) \
	ROW(server_undrain, TASK_SERVERS) \
	ROW(server_forget, TASK_SERVERS) \
	ROW(server_ok_to_stop, TASK_MAINTENANCE) \
	ROW(vote_add, TASK_SERVERS) \
	ROW(vote_remove, TASK_SERVERS) \
	ROW(vote_move, TASK_SERVERS) \
	ROW(policy_show, TASK_POLICY) \
	ROW(policy_set, TASK_POLICY) \
	ROW(quorate, TASK_POLICY) \
	ROW(cert, TASK_TLS) \
	ROW(cert_show, TASK_TLS) \
	ROW(cert_offer, TASK_TLS) \
	ROW(cert_demand, TASK_TLS) \
	ROW(cert_withdraw, TASK_TLS) \
	ROW(cert_issue, TASK_TLS) \
	ROW(cert_renew, TASK_TLS) \
	ROW(cert_revoke, TASK_TLS) \
	ROW(backup_run, TASK_DISASTERS) \
	ROW(backup_schedule, TASK_DISASTERS) \
	ROW(backup_unschedule, TASK_DISASTERS) \
	ROW(backup_jobs, TASK_DISASTERS) \
	ROW(backup_list, TASK_DISASTERS) \
	ROW(backup_verify, TASK_DISASTERS) \
	ROW(backup_prune, TASK_DISASTERS) \
	ROW(backup_restore, TASK_DISASTERS) \
	ROW(backup_adopt, TASK_DISASTERS) \
	ROW(catalog_save, TASK_DISASTERS) \
	ROW(catalog_verify, TASK_DISASTERS) \
	ROW(catalog_restore, TASK_DISASTERS) \
	ROW(catalog_rejoin, TASK_DISASTERS) \
	ROW(catalog_finish, TASK_DISASTERS) \
	ROW(rescue, TASK_DISASTERS) \
	ROW(drill, TASK_DRILLS) \
	ROW(drill_now, TASK_DRILLS) \
	ROW(drill_schedule, TASK_DRILLS) \
	ROW(drill_unschedule, TASK_DRILLS) \
	ROW(drill_reports, TASK_DRILLS) \
	ROW(drill_stop, TASK_DRILLS) \
	ROW(drill_hold, TASK_DRILLS) \
	ROW(drill_target, TASK_DRILLS) \
	ROW(drill_revive, TASK_DRILLS) \
	ROW(bootstrap, TASK_MACHINES) \
	ROW(invite, TASK_MACHINES) \
	ROW(join, TASK_MACHINES) \
	ROW(leave, TASK_MACHINES) \
	ROW(disk_list, TASK_MACHINES) \
	ROW(disk_add, TASK_MACHINES) \
	ROW(disk_set, TASK_MACHINES) \
	ROW(disk_grow, TASK_MACHINES) \
	ROW(disk_replace, TASK_MACHINES) \
	ROW(disk_remove, TASK_MACHINES) \
	ROW(disk_move_index, TASK_MACHINES) \
	ROW(disk_adopt, TASK_MACHINES) \
	ROW(machine_list, TASK_MACHINES) \
	ROW(machine_remove, TASK_MACHINES) \
	ROW(machine_ok_to_stop, TASK_MAINTENANCE) \
	ROW(machine_fenced, TASK_MAINTENANCE) \
	ROW(wait, TASK_MAINTENANCE) \
	ROW(upgrade, TASK_MAINTENANCE) \
	ROW(scrub, TASK_MAINTENANCE) \
	ROW(scrub_status, TASK_MAINTENANCE) \
	ROW(scrub_stop, TASK_MAINTENANCE) \
	ROW(rebalance_status, TASK_MAINTENANCE) \
	ROW(rebalance_start, TASK_MAINTENANCE) \
	ROW(rebalance_stop, TASK_MAINTENANCE) \
	ROW(rebuild_pause, TASK_MAINTENANCE) \
	ROW(rebuild_resume, TASK_MAINTENANCE) \
	ROW(check, TASK_CONFIGURATION) \
	ROW(format, TASK_CONFIGURATION) \
	ROW(init, TASK_CONFIGURATION)

#define DECLARE(name, task) extern const struct command command_##name;
#define ENTRY(name, task) {task, &command_##name},

COMMANDS(DECLARE)

const struct command_row command_table[] = {COMMANDS(ENTRY){0}};

const char *const task_title[TASKS] = {
	[TASK_DAILY] = "every day",
	[TASK_SNAPSHOTS] = "snapshots, clones and the trash",
	[TASK_MAINTENANCE] = "maintenance",
	[TASK_MACHINES] = "machines and disks",
	[TASK_PROJECTS] = "projects",
	[TASK_DURABILITY] = "local durability",
	[TASK_NBD] = "disks by NBD",
	[TASK_HA] = "high availability of libvirt guests",
	[TASK_SERVERS] = "sites, servers and votes",
	[TASK_POLICY] = "cluster-wide settings, and quorum",
	[TASK_TLS] = "TLS",
	[TASK_DISASTERS] = "backups and disasters",
	[TASK_DRILLS] = "drills",
	[TASK_CONFIGURATION] = "configuration by hand",
};
