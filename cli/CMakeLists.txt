if(TARGET dc_net)
	# A new command needs no line here. A test that defines ask() itself is linked without rpc/ask_uv.c.
	file(GLOB sources CONFIGURE_DEPENDS *.c */*.c)
	list(FILTER sources EXCLUDE REGEX "/main\\.c$")
	dc_library(dc_ctl ${sources} LIBS dc_problems dc_state_dir dc_tls dc_admin dc_config dc_wire dc_net dc_sync_time
		dc_catalog dc_kv_lmdb dc_store dc_notes dc_restore dc_release PkgConfig::JANSSON)
	dc_executable(distcloud main.c LIBS dc_ctl)
	dc_install(distcloud distcloud.8)
	configure_file(distcloud-snapshot@.service.in distcloud-snapshot@.service @ONLY)
	install(FILES ${CMAKE_CURRENT_BINARY_DIR}/distcloud-snapshot@.service distcloud-snapshot@.timer
		DESTINATION lib/systemd/system)
	install(PROGRAMS distcloud-quorate DESTINATION ${CMAKE_INSTALL_SBINDIR})
	install(FILES distcloud-quorate.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
	install(FILES distcloud.bash RENAME distcloud DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
endif()
add_subdirectory(lab/drill)
