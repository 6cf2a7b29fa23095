if(NOT DC_SANITIZE)
	dc_test(tidy COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py ${CMAKE_SOURCE_DIR}
		${CMAKE_BINARY_DIR}/compile_commands.json LABELS tidy check COMPUTES SECONDS 10 NEEDS pyflakes3)
	dc_test(rooms COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/rooms.py ${CMAKE_SOURCE_DIR}
		${CMAKE_BINARY_DIR} LABELS tidy check COMPUTES)
	dc_test(rooms_finds COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/rooms_test.py
		LABELS tidy COMPUTES)
	dc_test(format COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/format.py ${CMAKE_SOURCE_DIR}
		LABELS tidy check COMPUTES NEEDS clang-format-19)
	dc_test(lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint LABELS tidy COMPUTES SECONDS 700 LIMIT 5000) # with an empty cache
	dc_test(debian_compiler COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/debian_compiler.py ${CMAKE_SOURCE_DIR}
		${CMAKE_BINARY_DIR}/compile_commands.json LABELS tidy COMPUTES SECONDS 30 NEEDS /usr/bin/gcc)
	dc_test(terms COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/terms.py ${CMAKE_SOURCE_DIR}
		LABELS tidy check quick COMPUTES)
	dc_test(guides COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/guides.py ${CMAKE_SOURCE_DIR}
		LABELS tidy check quick COMPUTES)
	dc_test(manual COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/manual.py ${CMAKE_SOURCE_DIR}
		LABELS tidy check quick COMPUTES)
	dc_test(manual_site COMMAND ${CMAKE_SOURCE_DIR}/common/package/site/build ${CMAKE_CURRENT_BINARY_DIR}
		LABELS tidy check COMPUTES NEEDS mkdocs)
	dc_test(installed_manual COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/installed_manual.py
		${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR} LABELS tidy quick COMPUTES)
	dc_test(problems COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/problems.py ${CMAKE_SOURCE_DIR}
		LABELS tidy check COMPUTES)
	dc_test(state_names COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/state_names.py ${CMAKE_SOURCE_DIR}
		LABELS tidy check quick COMPUTES)
	dc_test(man COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/man.py ${CMAKE_SOURCE_DIR}
		${CMAKE_RUNTIME_OUTPUT_DIRECTORY} LABELS tidy check quick COMPUTES NEEDS mandoc)
	dc_executable(json_manual json_manual.c LIBS dc_ctl)
	dc_test(usage COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/usage.py
		${CMAKE_RUNTIME_OUTPUT_DIRECTORY} LABELS tidy check quick COMPUTES)
	dc_test(perlcritic COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/perlcritic LABELS tidy COMPUTES NEEDS perlcritic mandoc)
	dc_test(types COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/types ${CMAKE_BINARY_DIR} LABELS tidy check COMPUTES)
	dc_test(install COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/install.py ${CMAKE_BINARY_DIR}
		LABELS tidy check quick COMPUTES)
	dc_test(scripts COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/scripts.py ${CMAKE_SOURCE_DIR}
		${CMAKE_BINARY_DIR} LABELS tidy check COMPUTES SECONDS 10)
	dc_test(quick_covers COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/quick.py ${CMAKE_SOURCE_DIR}
		${CMAKE_BINARY_DIR} LABELS tidy check quick COMPUTES)
	dc_test(harness COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_SOURCE_DIR}/tests/harness/harness_test.py
		LABELS tidy NEEDS root namespaces loop SECONDS 10)
endif()
