# The deterministic simulator. README.md tells how to use it.

# Checkers: they know histories, never a core.
dc_library(dc_sim_check check_register.c check_names.c check_listing.c check_prefix.c check_sizes.c check_tree.c history.c LIBS dc_base)

dc_unit_test(sim_check_register check_register_test.c LIBS dc_sim_check)
dc_unit_test(sim_check_prefix check_prefix_test.c LIBS dc_sim_check)
dc_unit_test(sim_check_sizes check_sizes_test.c LIBS dc_sim_check)
dc_unit_test(sim_check_names check_names_test.c LIBS dc_sim_check)
dc_unit_test(sim_check_listing check_listing_test.c LIBS dc_sim_check)

# The simulated disk, also for the unit tests of whatever stands on struct disk.
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/sim_disk.c AND NOT TARGET dc_sim_disk)
	dc_library(dc_sim_disk sim_disk.c sim_kv.c LIBS dc_kv_mem dc_base)
endif()

# The servers are separate programs; here they share one. Names that only a library's own files use
# become local to it: sim_isolate(target prefix) gives an object whose only globals are prefix*.
function(sim_isolate target prefix)
	set(object ${CMAKE_CURRENT_BINARY_DIR}/${target}.o)
	add_custom_command(OUTPUT ${object}
		COMMAND ${CMAKE_LINKER} -r -o ${object} --whole-archive $<TARGET_FILE:${target}>
		COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbol=${prefix}* ${object}
		DEPENDS ${target} VERBATIM)
	set_source_files_properties(${object} PROPERTIES EXTERNAL_OBJECT TRUE GENERATED TRUE)
	set(SIM_OBJECTS ${SIM_OBJECTS} ${object} PARENT_SCOPE)
endfunction()

if(TARGET dc_store AND TARGET dc_replica AND TARGET dc_quorum AND TARGET dc_volume AND TARGET dc_sim_disk)
	sim_isolate(dc_replica replica_)
	sim_isolate(dc_session session_)
	sim_isolate(dc_volume vol_)
	sim_isolate(dc_nfs nfs_)
	dc_executable(sim
		world.c simnet.c simlink.c load.c scenario_neighbours.c hostile.c node.c node_hint.c node_core.c node_access.c keeper.c cluster.c
		client.c client_io.c client_kinds.c client_names.c client_lists.c client_nfs.c client_nfs3.c client_nfs4.c client_nfs4_answers.c content.c history_check.c
		shapes.c scenario_quorums.c scenario_rooms.c client_tree.c scenario_metadata.c scenario_restart.c
		${CMAKE_SOURCE_DIR}/access-server/volume/rights.c
		check_wire.c check_waits.c check_level.c check_health.c check_fence.c check_refused.c check_returns.c check_replicas.c check_space.c check_catalogs.c check_deleted.c
		faults.c faults_disk.c faults_clients.c run.c stage.c scenario.c scenario_recovery.c scenario_sessions.c scenario_data.c
		scenario_servers.c scenario_handles.c scenario_space.c scenario_catalog.c scenario_hand_over.c scenario_repair.c scenario_creates.c scenario_removes.c scenario_links.c scenario_lists.c scenario_unused.c
		scenario_lagging.c scenario_healing.c scenario_regain.c scenario_stalls.c guests.c scenario_promises.c scenario_told.c scenario_waiting.c scenario_moves.c scenario_distance.c scenario_backup.c scenario_grown.c mover.c
		scenario_timelines.c scenario_upgrade.c upgrader.c scenario_returns.c scenario_health.c lasting.c
		node_report.c scenario_reports.c
		scenario_impostor.c check_votes.c voting.c issuing.c scenario_votes.c scenario_votes_raft.c
		tenants.c renting.c check_projects.c scenario_projects.c scenario_limits.c
		restorer.c check_restore.c scenario_restore.c scenario_restore_projects.c ${CMAKE_SOURCE_DIR}/core-server/inventory.c ${CMAKE_SOURCE_DIR}/core-server/notes.c
		scenario_snapshot.c scenario_ended.c scenario_registering.c scenario_checks.c planted_bugs.c jobs_sys.c sim_main.c ${SIM_OBJECTS}
		LIBS dc_ledger dc_net_core dc_schedule dc_nfs_wire dc_sim_check dc_sim_disk dc_store dc_monitor dc_stats dc_quorum dc_restore dc_catalog dc_topology dc_wire dc_kv_mem
		dc_base PkgConfig::XXHASH)

	# sim_test(name [QUICK] SECONDS n words...): the simulator with these words. Each run is a process of its own: with
	# large pages it spends a third of the time. QUICK: it is a part of `make test`.
	function(sim_test name)
		cmake_parse_arguments(ARG "QUICK" "SECONDS;CHECKS" "" ${ARGN})
		if(ARG_QUICK)
			string(REPLACE "," ";" labels "quick,${ARG_CHECKS}")
			list(REMOVE_ITEM labels "")
		endif()
		dc_test(sim_${name} COMMAND $<TARGET_FILE:sim> ${ARG_UNPARSED_ARGUMENTS} LABELS sim ${labels} COMPUTES
			SECONDS ${ARG_SECONDS} ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
	endfunction()

	# sim_seeds(name count SECONDS n [CHECKS P1,P2] words...): seeds 1 to `count`, of which `make test` has the first quarter.
	# CHECKS: the promises for which it stands there (tests/tidy/quick.py).
	function(sim_seeds name count)
		cmake_parse_arguments(ARG "" "SECONDS" "" ${ARGN})
		math(EXPR quarter "(${count} + 3) / 4")
		math(EXPR next "${quarter} + 1")
		math(EXPR seconds "(${ARG_SECONDS} + 3) / 4")
		sim_test(${name} QUICK SECONDS ${seconds} ${ARG_UNPARSED_ARGUMENTS} --seeds 1-${quarter} --jobs 1)
		sim_test(${name}_more SECONDS ${ARG_SECONDS} ${ARG_UNPARSED_ARGUMENTS} --seeds ${next}-${count} --jobs 1)
	endfunction()
	set(kept ${CMAKE_CURRENT_SOURCE_DIR}/seeds.txt)
	set(kept_two ${CMAKE_CURRENT_SOURCE_DIR}/seeds_two.txt)
	set(kept_nfs ${CMAKE_CURRENT_SOURCE_DIR}/seeds_nfs.txt)
	if(DC_SANITIZE STREQUAL "address")
		# What a sanitizer finds shows in the first runs of each kind, or in none.
		sim_test(seeds SECONDS 60 --seeds 1-15 --jobs 1)
		sim_test(twelve SECONDS 20 --sites 12 --seeds 1-5 --jobs 1)
		sim_test(two SECONDS 10 --sites 2 --seeds 1-15 --jobs 1)
		sim_test(scenarios SECONDS 250 --scenarios --seeds 1-1 --jobs 1)
		sim_test(hostile SECONDS 60 --hostile --seeds 1-25 --jobs 1)
	elseif(NOT DC_SANITIZE)
		sim_seeds(seeds 150 SECONDS 60 CHECKS P1,P2,P3,P4,P5,P7,P8)
		sim_seeds(twelve 15 SECONDS 30 --sites 12)
		sim_seeds(two 80 SECONDS 15 --sites 2)
		sim_seeds(hostile 150 SECONDS 30 CHECKS P9 --hostile)
		sim_seeds(nfs 80 SECONDS 20 --nfs)
		sim_seeds(backups 15 SECONDS 3 --backups)
		sim_seeds(shapes 60 SECONDS 10 --shapes)
		sim_seeds(restarts 40 SECONDS 8 CHECKS P10 --restarts)
		sim_seeds(upgrade 21 SECONDS 10 --upgrade)
		sim_seeds(votes 30 SECONDS 8 --votes)
		sim_seeds(lasting 8 SECONDS 10 --lasting)
		sim_test(metadata SECONDS 3 --scenario metadata --seeds 3-30 --jobs 1)
		sim_seeds(regain 100 SECONDS 6 --scenario regain)
		sim_seeds(projects 24 SECONDS 8 CHECKS P11 --projects)
		sim_seeds(restore 24 SECONDS 5 CHECKS P12 --scenario restore)
		sim_seeds(restore_projects 8 SECONDS 2 --scenario restore-projects)
		sim_seeds(restore_small 10 SECONDS 3 --scenario restore-small)
		sim_test(replays_exactly QUICK SECONDS 1 --seed 3 --twice)
		# `make test-all` runs the scenarios with sanitizers too, and `make soak` with more seeds.
		sim_test(scenarios QUICK SECONDS 80 CHECKS P6 --scenarios --seeds 2-2 --jobs 1)
		sim_test(kept_seeds SECONDS 30 --kept ${kept} --jobs 1)
		sim_test(kept_two QUICK SECONDS 5 --sites 2 --kept ${kept_two} --jobs 1)
		sim_test(kept_nfs QUICK SECONDS 1 --nfs --kept ${kept_nfs} --jobs 1)
		sim_test(planted_bugs SECONDS 150 --bugs --jobs 1)
		dc_test(sim_new_seeds COMMAND $<TARGET_FILE:sim> --soak 30 --jobs 1 LABELS check spare COMPUTES SECONDS 30)
	endif()
endif()
