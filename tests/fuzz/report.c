/* Reports: whatever decodes has only printable text, and decodes again after it was encoded. The first byte
 * says which report the rest is. */
#include "common/base/mem.h"
#include "common/base/text.h"
#include "hint-server/monitor/journal.h"
#include "hint-server/monitor/summary.h"
#include "tests/fuzz/fuzz.h"

static union {
	struct server_report server;
	struct host_report host;
	struct incident incident;
} r;

static void code(struct coder *c, uint8_t what)
{
	if (what == REPORT_SERVER)
		code_server_report(c, &r.server);
	else if (what == REPORT_HOST)
		code_host_report(c, &r.host);
	else
		code_incident(c, &r.incident);
}

static void check_text(const char *text)
{
	char again[4096];

	CHECK(strcmp(text_escape(again, sizeof(again), text), text) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct coder in, out = coder_writer();
	struct summary summary;
	struct span bytes;
	unsigned entries;

	if (size == 0)
		return 0;
	bytes = (struct span){data + 1, (uint32_t)size - 1};
	if (data[0] == REPORT_CLUSTER) {
		mem_free(summary_read(bytes, &summary, &entries));
		return 0;
	}
	memset(&r, 0, sizeof(r));
	in = coder_reader(bytes);
	code(&in, data[0]);
	if (!cursor_done(&in.in))
		return 0;
	check_text(data[0] == REPORT_SERVER ? r.server.figures.site : data[0] == REPORT_HOST ? r.host.name :
	           r.incident.text);
	code(&out, data[0]);
	in = coder_reader(coder_bytes(&out));
	code(&in, data[0]);
	CHECK(cursor_done(&in.in));
	mem_free(out.out);
	return 0;
}
