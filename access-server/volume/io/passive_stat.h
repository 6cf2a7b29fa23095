/* A GETATTR with VOL_F_PASSIVE, of a file whose writer is absent. */
#pragma once

#include "access-server/volume/io/ops.h"
#include "access-server/volume/wait.h"

bool passive_stat_allowed(const struct file *f, struct vol_req *req);
/* Takes over the request after the leader's answer to a passive q_inode, and ends or requeues it later. */
void passive_stat_start(struct file *f, struct vol_req *req, const struct msg_r_lease *inode);
/* Returns WAIT_UNKNOWN if the request is not here. Otherwise `blank` gets the servers with new disks, or 0. */
enum wait_reason passive_stat_waits(const struct file *f, const struct vol_req *req, server_id_t blank[SLOTS]);
bool passive_stat_interrupt(struct file *f, struct vol_req *req); /* false: the request is not here */
void passive_stat_file_free(struct file *f);
