/* Prints what a hint server shows of the leader's status in $ANSWERS: the report that carries it at two levels,
 * and the overview and metrics that follow from that. */
#include "hint-server/web/metrics.h"

#include "common/base/mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

static void show(const struct cluster_status *status, unsigned level)
{
	static struct view v = {.led = true, .state = VIEW_PROBLEM};
	struct coder c = coder_writer();
	struct roster_entry *roster;
	struct overview overview;
	LOCAL_ARENA(arena);
	unsigned n;
	char *text;

	summary_write(&c, status, level);
	printf("report at level %u: %016" PRIx64 "\n", level,
	       (uint64_t)XXH3_64bits(c.out, coder_bytes(&c).len));
	roster = summary_read(coder_bytes(&c), &v.summary, &n);
	CHECK(roster);
	for (const struct roster_entry *e = roster; e < roster + n; e++)
		printf("%s %" PRIu32 " in %s:%s%s%s\n", view_kind(e->kind), e->id, e->site, e->up ? " up" : "",
		       e->drained ? " drained" : "", e->lags ? " lags" : "");
	overview = view_overview(&v, 0, &arena);
	fputs(TO_JSON_TEXT(overview, &arena, &overview, JSON_SORT_KEYS), stdout);
	text = metrics_text(&v);
	printf("\n%s", text);
	mem_free(text);
	mem_free(roster);
	mem_free(c.out);
}

int main(void)
{
	json_t *answers = json_load_file(getenv("ANSWERS"), 0, NULL);
	LOCAL_ARENA(a);
	struct cluster_status *status =
		status_from_json(&a, json_incref(json_object_get(answers, "leader status")));

	CHECK(!status->invalid);
	show(status, LEVEL_PROBLEMS - 1);
	show(status, LEVEL_PROBLEMS);
	json_decref(answers);
	return 0;
}
