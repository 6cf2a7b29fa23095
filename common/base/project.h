/* Projects as values: their numbers and names, and how a file's id tells its project. Pure.
 *
 *   default project   incarnation << 48 | counter
 *   any other         1 << 61 | project << 47 | incarnation << 41 | counter
 *
 * So whoever sees an id knows its project without asking. All projects draw from one counter. Ids sort by
 * project first, so only file_order() tells which of two files is older (trap J2). */
#pragma once

#include "common/base/types.h"

typedef uint16_t project_t; /* given by the catalog, never reused; 0 is the default project */

#define PROJECT_NUMBER_MAX 16383
#define PROJECTS_MAX 4096 /* at one time */
#define PROJECT_NAME_BYTES 32 /* with its NUL */

#define PROJECT_MARK ((uint64_t)1 << 61)
#define PROJECT_SHIFT 47
#define PROJECT_COUNTER_BITS 41
#define PROJECT_COUNTER_MASK (((uint64_t)1 << PROJECT_COUNTER_BITS) - 1)
#define PROJECT_INCARNATION_MASK ((uint64_t)63)

static inline project_t file_project(file_id_t id)
{
	return id >> 61 == 1 ? (project_t)(id >> PROJECT_SHIFT & PROJECT_NUMBER_MAX) : 0;
}

/* The id that the file would have in the default project. */
static inline file_id_t file_order(file_id_t id)
{
	if (!file_project(id))
		return id;
	return (id >> PROJECT_COUNTER_BITS & PROJECT_INCARNATION_MASK) << 48 | (id & PROJECT_COUNTER_MASK);
}

/* False if a project's id has too few bits for this order. */
static inline bool project_takes(file_id_t order)
{
	return (order & ~(PROJECT_INCARNATION_MASK << 48 | PROJECT_COUNTER_MASK)) == 0;
}

static inline file_id_t project_file(project_t project, file_id_t order)
{
	if (!project)
		return order;
	return PROJECT_MARK | (uint64_t)project << PROJECT_SHIFT | order >> 48 << PROJECT_COUNTER_BITS |
	       (order & PROJECT_COUNTER_MASK);
}

/* Its top directory, which has its lowest id. */
static inline file_id_t project_root(project_t project)
{
	return project_file(project, FILE_ROOT);
}

static inline file_id_t project_last_id(project_t project)
{
	return PROJECT_MARK + (((uint64_t)project + 1) << PROJECT_SHIFT) - 1;
}

/* True for the top directory of any project but the default one. */
static inline bool file_is_project(file_id_t id)
{
	return file_project(id) && file_order(id) == FILE_ROOT;
}

/* A member of a project sees only that. A server of the default project sees all. */
static inline bool project_sees(project_t member_of, file_id_t id)
{
	return !member_of || file_project(id) == member_of;
}

/* Letters, digits and ".-_", beginning with a letter or a digit. */
static inline bool project_name_ok(struct span name)
{
	for (uint32_t i = 0; i < name.len; i++) {
		const uint8_t c = name.p[i];
		const bool plain = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');

		if (!plain && (i == 0 || (c != '.' && c != '-' && c != '_')))
			return false;
	}
	return name.len > 0 && name.len < PROJECT_NAME_BYTES;
}
