# Catalog logs and frames that releases recorded, replayed by today's code. README.md tells how.
dc_executable(replay replay.c replay_log.c replay_wire.c hex.c LIBS dc_quorum)
# `record` links it into a release's programs; here it is only kept compiling.
dc_library(dc_capture capture.c LIBS dc_catalog)

foreach(release 8171c3a b82d76bf 0a1e1cad b19c7470 4932decb)
	foreach(what log frames)
		dc_test(recorded_${what}_${release} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/check.py
			$<TARGET_FILE:replay> ${CMAKE_CURRENT_SOURCE_DIR}/${release}.${what}.xz LABELS unit check quick COMPUTES SECONDS 2)
	endforeach()
endforeach()
