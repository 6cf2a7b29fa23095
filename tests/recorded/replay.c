/* Reads a recording, and writes it again with the results of the code that it is linked with. README.md
 * describes the lines. These files are also compiled against the releases: they use only what all have. */
#include "tests/recorded/replay.h"

#include "tests/recorded/hex.h"

#include <stdlib.h>

static struct span next_bytes(char **words)
{
	return *words ? hex_take(strsep(words, " ")) : (struct span){0};
}

static void replay_line(char *words)
{
	const char *kind = strsep(&words, " ");

	if (strcmp(kind, "catalog") == 0) {
		replay_catalog(words);
	} else if (strcmp(kind, "entry") == 0) {
		replay_entry(words);
	} else if (strcmp(kind, "types") == 0) {
		replay_types();
	} else if (strcmp(kind, "frame") == 0) {
		struct span head = next_bytes(&words);

		replay_frame(head, next_bytes(&words));
	} else if (strcmp(kind, "body") == 0) {
		replay_body(next_bytes(&words));
	} else if (strcmp(kind, "map") == 0) {
		replay_map(next_bytes(&words));
	} else if (strcmp(kind, "stale") == 0) {
		replay_stale(next_bytes(&words));
	} else if (strcmp(kind, "#") != 0) {
		fprintf(stderr, "replay: no line of a recording begins with \"%s\"\n", kind);
		exit(2);
	}
}

int main(void)
{
	char *line = NULL;
	size_t size = 0;

	while (getline(&line, &size, stdin) > 0) {
		if (line[0] == '\t')
			continue;
		line[strcspn(line, "\n")] = 0;
		puts(line);
		fflush(stdout); /* should it crash, this is the line */
		replay_line(line);
	}
	replay_catalog_end();
	free(line);
	return 0;
}
