if(TARGET dc_ctl)
	dc_unit_test(ctl_codes_test PLANTS test_codes.c test_daily.c test_rescue.c test_since.c LIBS dc_ctl dc_disk_uring
		NEEDS io_uring)
	dc_unit_test(ctl_commands_test test_apart.c test_check.c test_commands.c test_hardware.c test_plan.c
		test_times.c test_values.c LIBS dc_ctl)
	dc_unit_test(ctl_notify_test test_notify.c LIBS dc_ctl)
	dc_executable(recorded_distcloud recorded/replay.c ${PROJECT_SOURCE_DIR}/cli/main.c LIBS dc_ctl)
	target_link_options(recorded_distcloud PRIVATE LINKER:--wrap=ask,--wrap=ask_connect,--wrap=ask_connected)
	dc_executable(recorded_metrics recorded/metrics.c LIBS dc_web)
	dc_test(recorded_status COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/recorded/compare.py
		${CMAKE_RUNTIME_OUTPUT_DIRECTORY} LABELS unit check quick SECONDS 5)
	dc_executable(transcript_distcloud recorded/transcripts/transcript.c ${PROJECT_SOURCE_DIR}/cli/main.c LIBS dc_ctl)
	foreach(name ask ask_connect ask_connected ask_pause clock_boottime clock_wall geteuid gethostname getrandom setmntent)
		target_link_options(transcript_distcloud PRIVATE LINKER:--wrap=${name})
	endforeach()
	set(parts mail)
	if(NOT DC_SANITIZE) # with a sanitizer, their 1,400 commands take minutes
		list(APPEND parts commands backups)
	endif()
	foreach(part ${parts})
		dc_test(recorded_${part} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/recorded/transcripts/compare.py
			${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${part} LABELS unit check SECONDS 10)
	endforeach()
endif()
