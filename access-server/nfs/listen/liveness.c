#include "access-server/nfs/listen/liveness.h"

#define HEARD (2 * SILENT_ALIVE_SEC * NSEC_SEC)

bool silent_is_cut_off(const struct silent *conn, unsigned n, unsigned i)
{
	bool others = false, heard = false;

	if (conn[i].ago < SILENT_AFTER)
		return false;
	for (unsigned k = 0; k < n; k++) {
		if (memcmp(conn[k].ip, conn[i].ip, sizeof(conn[i].ip)) != 0) {
			others = true;
			heard |= conn[k].ago < HEARD;
		} else if (conn[k].ago < SILENT_AFTER) {
			return false;
		}
	}
	return heard || !others;
}
