# Each target is an ordinary test: its corpus, then mutations of it for a fixed time, longer under the
# sanitizers; with -DDC_FUZZ=ON and clang also a libFuzzer
# program (tests/fuzz/run builds and runs those).
if(DC_SANITIZE)
	set(DC_FUZZ_SECONDS 4)
else()
	set(DC_FUZZ_SECONDS 1)
endif()
option(DC_FUZZ "build libFuzzer programs" OFF)

function(dc_fuzz_target name)
	cmake_parse_arguments(ARG "" "" "LIBS" ${ARGN})
	dc_executable(fuzz_${name} ${name}.c replay_sys.c LIBS ${ARG_LIBS})
	dc_test(fuzz_${name} COMMAND $<TARGET_FILE:fuzz_${name}> ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name} ${DC_FUZZ_SECONDS}
		LABELS fuzz quick COMPUTES SECONDS ${DC_FUZZ_SECONDS} LIMIT 300)
	if(DC_FUZZ)
		dc_executable(libfuzzer_${name} ${name}.c LIBS ${ARG_LIBS})
		target_link_options(libfuzzer_${name} PRIVATE -fsanitize=fuzzer)
	endif()
endfunction()

dc_fuzz_target(frame LIBS dc_net_core)
dc_fuzz_target(compressed LIBS dc_net_core)
dc_fuzz_target(stranger LIBS dc_net)
dc_fuzz_target(token LIBS dc_tls)
dc_fuzz_target(map LIBS dc_topology)
dc_fuzz_target(image LIBS dc_catalog dc_notes)
dc_fuzz_target(stale LIBS dc_wire)
dc_fuzz_target(report LIBS dc_monitor)
dc_fuzz_target(config LIBS dc_config)
dc_fuzz_target(journal LIBS dc_store_rig)
dc_fuzz_target(log LIBS dc_quorum_rig)
dc_fuzz_target(nfs LIBS dc_nfs_wire)
dc_fuzz_target(compounds LIBS dc_nfs_calls dc_nfs_draw dc_volume_world)
