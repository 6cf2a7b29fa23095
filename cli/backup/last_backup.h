/* Tells the cluster of a guest's last sound backup (common/admin/last_backup.h), for `status`, the metrics and
 * `image list`. Neither function opens or looks up a disk, so neither fences a guest. */
#pragma once

#include "cli/backup/private.h"

/* Once the run has its name. False: it has said why. A caller who may not write in the guest's directory only
 * gets a notice. */
bool last_backup_note(const struct place *guest, const struct manifest *m);

/* For whoever has found damage in a target: each guest's last sound run is now the last one that has no fault
 * and that `found` does not name, or none. `found` may be NULL. It never makes a backup look younger. It skips
 * a guest if this machine has no mount with its directory, or the caller may not write there. It says what
 * else fails. */
void last_backups_withdraw(const struct ctl *c, const struct target *t, const struct verdict *found);
