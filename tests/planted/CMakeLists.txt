# Planted bugs: copies of the product's files with the entries of this folder, and programs that have those copies.

# plant(), for programs of the shipped code and for those with the copies.
dc_library(dc_plant planted.c)
dc_library(dc_plant_with_bugs planted.c)
target_compile_definitions(dc_plant_with_bugs PRIVATE WITH_BUGS)
add_library(dc_plant_unit OBJECT unit.c)
target_link_libraries(dc_plant_unit PRIVATE dc_flags PkgConfig::CRITERION)

set(script ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/copies.py)
file(GLOB inputs CONFIGURE_DEPENDS *.bugs *.py)
list(APPEND inputs ${CMAKE_SOURCE_DIR}/tests/mutants/chosen.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${inputs})
execute_process(COMMAND ${script} --planted OUTPUT_VARIABLE planted COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${script} --chosen OUTPUT_VARIABLE chosen COMMAND_ERROR_IS_FATAL ANY)
file(GLOB lists CONFIGURE_DEPENDS *.h)
set(originals ${planted} ${chosen})
list(TRANSFORM originals PREPEND ${CMAKE_SOURCE_DIR}/)
list(TRANSFORM planted PREPEND ${CMAKE_BINARY_DIR}/planted/ OUTPUT_VARIABLE copies)
add_custom_command(OUTPUT copies.done BYPRODUCTS ${copies} DEPENDS ${inputs} ${lists} ${originals} VERBATIM
	COMMAND ${script} ${CMAKE_BINARY_DIR}/planted COMMAND ${CMAKE_COMMAND} -E touch copies.done
	COMMENT "Applying the entries of planted bugs and chosen mutants")
add_custom_target(planted_copies ALL DEPENDS copies.done)
set_property(GLOBAL PROPERTY DC_PLANTED ${planted})

# dc_with_bugs(twin target sources...): a program or library like `target`, of the same objects, but with the copies
# in the place of their originals. Each library that it links gets such a twin, NAME_with_bugs.
function(dc_with_bugs twin target)
	get_property(planted GLOBAL PROPERTY DC_PLANTED)
	foreach(property TYPE SOURCES SOURCE_DIR LINK_LIBRARIES)
		get_property(its_${property} TARGET ${target} PROPERTY ${property})
	endforeach()
	set(objects $<TARGET_OBJECTS:${target}>)
	set(copies "")
	foreach(source ${its_SOURCES})
		cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${its_SOURCE_DIR} NORMALIZE)
		cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE path)
		if(path IN_LIST planted)
			cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${its_SOURCE_DIR})
			set(objects "$<FILTER:${objects},EXCLUDE,[.]dir/([.]/)?${source}[.]o$>")
			list(APPEND copies ${CMAKE_BINARY_DIR}/planted/${path})
		endif()
	endforeach()
	if(its_TYPE STREQUAL "EXECUTABLE")
		add_executable(${twin} ${objects} ${copies} ${ARGN})
	else()
		add_library(${twin} STATIC EXCLUDE_FROM_ALL ${objects} ${copies} ${ARGN})
	endif()
	set_source_files_properties(${copies} PROPERTIES GENERATED TRUE)
	add_dependencies(${twin} planted_copies)
	# -O1 compiles in less time, and the copies run only briefly.
	set_target_properties(${twin} PROPERTIES LINKER_LANGUAGE C
		COMPILE_OPTIONS "-O1;$<$<C_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>"
		COMPILE_DEFINITIONS "$<TARGET_PROPERTY:${target},COMPILE_DEFINITIONS>")
	foreach(library ${its_LINK_LIBRARIES} dc_plant)
		if(TARGET ${library})
			get_property(type TARGET ${library} PROPERTY TYPE)
			if(type STREQUAL "STATIC_LIBRARY")
				if(NOT TARGET ${library}_with_bugs)
					dc_with_bugs(${library}_with_bugs ${library})
				endif()
				string(APPEND library _with_bugs)
			endif()
		endif()
		target_link_libraries(${twin} PUBLIC ${library})
	endforeach()
endfunction()

if(NOT DC_SANITIZE) # no test runs them with a sanitizer
	dc_with_bugs(access_with_bugs distcloud-access environment.c)
	dc_with_bugs(distcloud_with_bugs distcloud ctl_environment.c)
endif()
