# Unit tests mirror the source tree, one folder per part.
add_compile_options(-O0) # they take longer to optimise than to run
foreach(dir common store replica catalog quorum monitor raft ctl volume names fuse nfs)
	if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
		add_subdirectory(${dir})
	endif()
endforeach()
