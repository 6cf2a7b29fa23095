if(TARGET dc_net)
	# Without ask_uv.c: the commands' tests answer themselves.
	dc_library(dc_ctl leader.c status.c server.c site.c drain.c rebalance.c file.c scrub.c bad_pages.c ask_all.c recover.c why.c why_waits.c ok_to_stop.c policy.c quorate.c old_leader.c upgrade.c top.c screen_sys.c incidents.c text.c check.c check_report.c format_sys.c path_sys.c vote.c learned_sys.c
		project.c project_print.c
		setup/bootstrap.c setup/files_sys.c setup/host_sys.c setup/install.c setup/invite.c setup/join.c setup/leave.c
		setup/options.c setup/ownership.c setup/plan.c setup/remains.c setup/services_sys.c setup/setup.c setup/user_sys.c setup/votes.c
		cert.c cert_issue.c cert_repair.c cert_view.c LIBS dc_problems dc_state_dir dc_tls dc_admin dc_config dc_wire PkgConfig::JANSSON)
	target_sources(dc_ctl PRIVATE machines.c may_stop.c setup/disk.c setup/disk_add.c setup/disk_replace.c setup/edit.c
		setup/machine_remove.c setup/retire.c)
	dc_executable(distcloud main.c ask_uv.c setup/stranger_uv.c LIBS dc_ctl dc_net dc_release)
	target_sources(dc_ctl PRIVATE network.c network_ports.c network_probe.c network_report.c)
	target_link_libraries(dc_ctl PUBLIC dc_net dc_sync_time)
	target_sources(dc_ctl PRIVATE backup.c rescue/bare_sys.c rescue/content.c rescue/layouts.c rescue/names.c rescue/plan.c
		rescue/report.c rescue/rescue.c rescue/sources.c rescue/target_sys.c rescue/tenure.c)
	target_link_libraries(dc_ctl PUBLIC dc_catalog dc_kv_lmdb dc_store dc_notes)
	target_sources(dc_ctl PRIVATE restore/directory_sys.c restore/rejoin.c restore/report.c restore/restore.c)
	target_link_libraries(dc_ctl PUBLIC dc_restore)
	dc_install(distcloud distcloud.8)
	install(PROGRAMS distcloud-quorate DESTINATION ${CMAKE_INSTALL_SBINDIR})
	install(FILES distcloud-quorate.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
	install(FILES distcloud.bash RENAME distcloud DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
endif()
add_subdirectory(lab/drill)
