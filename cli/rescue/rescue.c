/* The sources are checked before the target is made, so a mistake in the command leaves nothing behind. */
#include "cli/rescue/private.h"

#include "common/base/log.h"
#include "common/base/mem.h"

#define BUFFERS_BYTES ((uint64_t)1 << 40) /* no limit: the journals of all disks have to fit */

bool rescue_take_option(struct ctl *c, int option, const char *value)
{
	if (option == RESCUE_TO)
		c->to = value;
	if (option == RESCUE_IMAGE)
		c->image = value;
	return option == RESCUE_TO || option == RESCUE_IMAGE;
}

static bool open_target(struct rescue *r)
{
	const char *to = r->c->to;
	int rc;

	for (unsigned i = 0; i <= r->disks; i++) {
		const char *dir = i < r->disks ? r->disk[i].dir : r->c->image;

		if (dir && target_would_be_in(to, dir))
			return report_fail(r, "%s lies in %s, which must not be written to: use another disk",
			                   ctl_shown(to), ctl_shown(dir));
	}
	rc = target_open(&r->target, to);
	if (rc == -ENOTEMPTY)
		return report_fail(r, "%s is not empty: name a new directory", ctl_shown(to));
	return rc == 0 || report_fail(r, "cannot use %s: %s", ctl_shown(to), err_text(rc));
}

enum ctl_exit ctl_rescue(struct ctl *c, const char *first UNUSED)
{
	struct rescue *r = mem_new(sizeof(*r));
	enum ctl_exit code = CTL_FAILED;

	log_init("distcloud", LOG_ERROR);
	iobuf_budget_set(BUFFERS_BYTES);
	bare_watch_indexes();
	r->c = c;
	r->pages.data = mem_new((size_t)1 << BLOCK_SHIFT_MAX);
	if (sources_open(r) && open_target(r) && sources_load_catalog(r) && report_open(r) && names_rescue(r))
		code = report_finish(r);
	if (r->report)
		fclose(r->report);
	json_decref(r->listed);
	target_close(&r->target);
	sources_close(r);
	mem_free(r->pages.data);
	mem_free(r);
	return code;
}
