/* The table of all commands. */
#pragma once

#include "cli/base/command.h"

/* The groups of distcloud --help, in its order. */
enum task {
	TASK_DAILY,
	TASK_SNAPSHOTS,
	TASK_MAINTENANCE,
	TASK_MACHINES,
	TASK_PROJECTS,
	TASK_DURABILITY,
	TASK_NBD,
	TASK_HA,
	TASK_SERVERS,
	TASK_POLICY,
	TASK_TLS,
	TASK_DISASTERS,
	TASK_DRILLS,
	TASK_CONFIGURATION,
	TASKS,
};

struct command_row {
	enum task task;
	const struct command *command;
};

extern const struct command_row command_table[]; /* the last row has no command */
extern const char *const task_title[TASKS];

#define FOR_EACH_ROW(row) for (const struct command_row *row = command_table; row->command; row++)
