dc_library(dc_base base/check.c base/err.c base/iobuf_sys.c base/mem.c base/log_sys.c base/trace.c base/clock_sys.c base/close_sys.c
	base/blocking_sys.c base/descriptors_sys.c base/iobuf_shared_sys.c base/random.c base/hash.c base/text.c base/log_queue_sys.c LIBS Threads::Threads PkgConfig::XXHASH)
dc_library(dc_wire wire/attr_record.c wire/catalog_requests.c wire/forward.c wire/intent_log.c wire/inventory.c wire/level.c wire/msg.c wire/msg_check.c wire/msg_print.c wire/new_file.c wire/release.c
	wire/listings/last_known.c wire/scope.c wire/senders.c wire/snapshot.c wire/stale.c topology/replica_marks.c
	topology/stale_servers.c LIBS dc_base PkgConfig::XXHASH)
dc_library(dc_receipt wire/receipt.c LIBS dc_base PkgConfig::OPENSSL)
dc_library(dc_ledger ledger/entry_row.c ledger/ledger.c ledger/write_sum.c LIBS dc_base dc_wire)
dc_library(dc_schedule schedule/fair.c schedule/window.c schedule/backlog.c schedule/pace.c LIBS dc_base)
dc_library(dc_stats stats/coder.c stats/histogram.c stats/report.c stats/reporter.c stats/saturation.c LIBS dc_wire dc_base)
dc_library(dc_topology topology/hint_list.c topology/map.c topology/map_wire.c topology/placement.c topology/prefix.c
	topology/classes.c topology/inference.c topology/quorums.c topology/shape.c topology/shares.c
	topology/usable.c
	LIBS dc_base PkgConfig::XXHASH)
dc_library(dc_kv_mem kv/kv.c kv/kv_behind.c kv/kv_fetch.c kv/kv_mem.c kv/kv_ranges.c kv/kv_sums.c
	kv/kv_sums_fetch.c kv/kv_sums_read.c kv/kv_sums_stored.c kv/kv_sums_write.c LIBS dc_base)
dc_library(dc_kv_lmdb kv/kv_lmdb_sys.c kv/lmdb_calls_sys.c kv/lmdb_free_list_sys.c kv/lmdb_meta_sys.c
	kv/lmdb_salvage_sys.c LIBS dc_kv_mem dc_file_system PkgConfig::LMDB)
dc_library(dc_kv_fetch kv/kv_fetch_uv.c LIBS dc_kv_lmdb PkgConfig::UV)
dc_library(dc_kv_worker kv/kv_worker_uv.c LIBS dc_kv_mem PkgConfig::UV)

# dc_release(name STATIC|OBJECT level): a library with this_release (base/program.h). Every build looks at the commit.
function(dc_release name kind level)
	set(source ${CMAKE_CURRENT_BINARY_DIR}/${name}.c)
	add_custom_target(${name}_source BYPRODUCTS ${source} VERBATIM
		COMMAND ${CMAKE_COMMAND} -DOUTPUT=${source} -DVERSION=${PROJECT_VERSION} -DLEVEL=${level}
			-DDC_COMMIT_ID=${DC_COMMIT_ID} -P ${CMAKE_SOURCE_DIR}/common/base/program.cmake)
	add_library(${name} ${kind} ${source})
	target_link_libraries(${name} PRIVATE dc_flags)
	add_dependencies(${name} ${name}_source)
endfunction()
dc_release(dc_release STATIC WIRE_LEVEL)

foreach(dir admin tls net session config disk server)
	if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
		add_subdirectory(${dir})
	endif()
endforeach()
