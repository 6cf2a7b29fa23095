# How a test is registered. `make test` runs those with the label quick, `make test-all` those of all builds (tests/README.md).

find_package(Python3 REQUIRED COMPONENTS Interpreter)
# The interpreter itself, not a script that chooses one at every start.
execute_process(COMMAND ${Python3_EXECUTABLE} -c "import sys; print(sys.executable, end='')" OUTPUT_VARIABLE Python3_EXECUTABLE)

# dc_test(name COMMAND words... LABELS labels... [SECONDS n] [LIMIT n] [COMPUTES] [LOCK name] [ENVIRONMENT pairs...]
#         [NEEDS words...] [DIRECTORY path] [MEGABYTES n])
# SECONDS: about what it takes; long ones begin first. LIMIT: after that many it has failed.
# COMPUTES: it does not wait for clocks, so real servers beside it have the processors first.
# LOCK: tests with the same one never run at the same time.
# NEEDS: without these it is skipped (harness/needs). Exit status 77 skips it too, and its last line is the reason.
# DIRECTORY: its own, which is removed afterwards. MEGABYTES: the most that this holds, as build/suite/costs.txt shows it.
function(dc_test name)
	cmake_parse_arguments(ARG "COMPUTES" "SECONDS;LIMIT;LOCK;DIRECTORY;MEGABYTES" "COMMAND;LABELS;ENVIRONMENT;NEEDS" ${ARGN})
	if(DC_SANITIZE STREQUAL "thread" AND NOT "thread" IN_LIST ARG_LABELS)
		return() # only what crosses threads is built there
	endif()
	if(DC_SANITIZE)
		string(APPEND name "_${DC_SANITIZE}")
		list(REMOVE_ITEM ARG_LABELS quick)
		# Freed memory is used again after 16 MiB instead of 256: half of the time was spent on fetching new pages.
		list(APPEND ARG_ENVIRONMENT ASAN_OPTIONS=quarantine_size_mb=16)
	endif()
	if(ARG_COMPUTES)
		list(PREPEND ARG_COMMAND nice -n 19)
	endif()
	if(NOT ARG_LIMIT AND ARG_COMPUTES)
		set(ARG_LIMIT 3600) # it gets only the processor time that real servers leave
	elseif(NOT ARG_LIMIT)
		set(ARG_LIMIT 1500)
	endif()
	list(JOIN ARG_NEEDS "," ARG_NEEDS)
	foreach(word ARG_DIRECTORY ARG_NEEDS)
		if(NOT ${word})
			set(${word} -)
		endif()
	endforeach()
	add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/harness/contain.py ${name}
		${ARG_DIRECTORY} ${ARG_NEEDS} ${ARG_COMMAND})
	set_tests_properties(${name} PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT ${ARG_LIMIT} SKIP_RETURN_CODE 77
		ENVIRONMENT "${ARG_ENVIRONMENT}" COST "0${ARG_SECONDS}" RESOURCE_LOCK "${ARG_LOCK}")
	set(resources "")
	if(ARG_MEGABYTES)
		math(EXPR slots "(${ARG_MEGABYTES} + 99) / 100")
		list(APPEND resources disk:${slots})
	endif()
	if(NOT ARG_COMPUTES)
		list(APPEND resources foreground:1)
	endif()
	set_tests_properties(${name} PROPERTIES RESOURCE_GROUPS "${resources}")
endfunction()

# dc_unit_test(name sources... LIBS libraries... [NEEDS words...]): a Criterion program (label unit).
# PLANTS: some of its tests plant bugs. These run in a second program, NAME_with_bugs.
# SLOW: `make test` leaves it out, and only the soak runs it with sanitizers.
function(dc_unit_test name)
	cmake_parse_arguments(ARG "PLANTS;SLOW" "" "LIBS;NEEDS" ${ARGN})
	if(NOT TARGET dc_teardown)
		add_library(dc_teardown OBJECT ${PROJECT_SOURCE_DIR}/tests/unit/teardown.c)
		target_link_libraries(dc_teardown PRIVATE dc_flags PkgConfig::CRITERION)
	endif()
	dc_executable(${name} ${ARG_UNPARSED_ARGUMENTS} LIBS dc_teardown ${ARG_LIBS} PkgConfig::CRITERION)
	if(DC_SANITIZE)
		set(seconds 35) # some of them
	else()
		set(seconds 5)
	endif()
	if(NOT ARG_SLOW)
		set(quick quick)
	endif()
	if(NOT (ARG_SLOW AND DC_SANITIZE))
		dc_test(${name} COMMAND $<TARGET_FILE:${name}> -j1 LABELS unit check ${quick} SECONDS ${seconds} NEEDS ${ARG_NEEDS})
	endif()
	if(ARG_PLANTS)
		target_link_libraries(${name} PRIVATE dc_plant_unit dc_plant)
		dc_with_bugs(${name}_with_bugs ${name})
		dc_test(${name}_with_bugs COMMAND $<TARGET_FILE:${name}_with_bugs> -j1 LABELS unit check SECONDS 2
			NEEDS ${ARG_NEEDS})
	endif()
endfunction()

# dc_add_without_bugs(folder): `without_bugs` builds all that is below it, but the programs with planted bugs.
function(dc_add_without_bugs folder)
	get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
	get_directory_property(folders DIRECTORY ${folder} SUBDIRECTORIES)
	list(FILTER targets EXCLUDE REGEX "_with_bugs$|^without_bugs$")
	foreach(target ${targets})
		get_target_property(excluded ${target} EXCLUDE_FROM_ALL)
		if(NOT excluded)
			add_dependencies(without_bugs ${target})
		endif()
	endforeach()
	foreach(below ${folders})
		dc_add_without_bugs(${below})
	endforeach()
endfunction()
