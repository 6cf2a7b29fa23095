dc_library(dc_monitor belong.c disks.c episode.c journal.c links.c monitor.c narrow.c overview.c paths.c projects.c sentence.c
	summary.c takeovers.c view.c
	LIBS dc_quorum dc_stats dc_admin dc_topology dc_base PkgConfig::JANSSON PkgConfig::XXHASH)
