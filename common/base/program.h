/* Which release this program is. The build generates the definition (common/base/program.cmake). */
#pragma once

struct program_release {
	const char *version; /* "0.2.0" */
	const char *commit;  /* abbreviated; "unknown" if the source came without its history */
	unsigned level;      /* the newest wire level that it speaks (common/wire/level.h) */
};

extern const struct program_release this_release;
