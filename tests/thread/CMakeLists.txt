# What crosses threads, as plain programs: Criterion does not run under ThreadSanitizer. Built
# everywhere; run where the sanitizer looks on.
function(dc_thread_test name)
	cmake_parse_arguments(ARG "" "" "LIBS" ${ARGN})
	dc_executable(thread_${name} ${name}.c LIBS ${ARG_LIBS})
	if(DC_SANITIZE STREQUAL "thread")
		dc_test(${name} COMMAND $<TARGET_FILE:thread_${name}> ${CMAKE_CURRENT_BINARY_DIR}/${name} LABELS thread COMPUTES
			SECONDS 10 LIMIT 300 ENVIRONMENT TSAN_OPTIONS=halt_on_error=1)
	endif()
	add_dependencies(thread_tests thread_${name})
endfunction()

add_custom_target(thread_tests)
dc_thread_test(mailbox LIBS dc_fuse)
dc_thread_test(queue LIBS dc_fuse)
dc_thread_test(kick LIBS dc_fuse)
dc_thread_test(log LIBS dc_base)
dc_thread_test(net LIBS dc_net)
dc_thread_test(kv_worker LIBS dc_kv_fetch dc_kv_worker dc_kv_lmdb)
