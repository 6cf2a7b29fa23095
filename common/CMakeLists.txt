dc_library(dc_base base/check.c base/err.c base/iobuf_sys.c base/mem.c base/log_sys.c base/trace.c base/clock_sys.c base/close_sys.c
	base/random.c base/hash.c base/text.c LIBS Threads::Threads PkgConfig::XXHASH)
dc_library(dc_wire wire/catalog_requests.c wire/msg.c wire/msg_check.c wire/msg_print.c wire/new_file.c wire/release.c
	wire/stale.c LIBS dc_base PkgConfig::XXHASH)
dc_library(dc_topology topology/map.c topology/map_wire.c topology/placement.c topology/prefix.c
	LIBS dc_base PkgConfig::XXHASH)
dc_library(dc_kv_mem kv/kv.c kv/kv_behind.c kv/kv_mem.c LIBS dc_base)
dc_library(dc_kv_lmdb kv/kv_lmdb_sys.c LIBS dc_kv_mem PkgConfig::LMDB)
dc_library(dc_kv_worker kv/kv_worker_uv.c LIBS dc_kv_mem PkgConfig::UV)
foreach(dir net session config disk server)
	if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
		add_subdirectory(${dir})
	endif()
endforeach()
