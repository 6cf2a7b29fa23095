dc_library(dc_quorum absent.c add_site.c admin.c at_once.c clocks.c copies.c drain_fit.c evidence.c file.c follow.c grace.c hand_over.c health.c health_data.c hint.c hint_messages.c hint_start.c
	image_sys.c leases.c leftovers.c level.c lock_waits.c log.c log_format.c log_load.c mapped.c moves.c orphans.c parting.c proof.c queries.c raft_wire.c read_index.c recover.c registering.c relay.c removed_files.c repairs.c
	requests.c retire.c rivals.c room.c sessions.c shown.c sites.c snapshot.c incoming.c space.c spares.c status.c timeline.c turns.c voter.c voter_elect.c voter_in.c voter_out.c voter_refill.c voter_start.c why.c
	LIBS dc_admin dc_catalog dc_topology dc_kv_mem dc_wire dc_base PkgConfig::RAFT
	PkgConfig::JANSSON PkgConfig::XXHASH)
