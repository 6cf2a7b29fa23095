# The scripts for Pacemaker. The C files of this folder are a part of dc_ctl.
set(shared ${CMAKE_INSTALL_DATADIR}/distcloud/pacemaker)
install(PROGRAMS fence_distcloud DESTINATION ${CMAKE_INSTALL_SBINDIR})
install(PROGRAMS distcloud-guest DESTINATION lib/ocf/resource.d/distcloud)
install(PROGRAMS distcloud-ha DESTINATION ${shared})
install(FILES attribute.sh assessment.py cib.py crm.py definition.py migration.py probe.py programs.py votes.py watch.py
	DESTINATION ${shared})
install(FILES fence_distcloud.8 distcloud-guest.8 distcloud-ha.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)

# `distcloud ha` looks for it beside itself.
file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/distcloud-ha ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/distcloud-ha SYMBOLIC)
file(CREATE_LINK ../share/distcloud/pacemaker/distcloud-ha ${CMAKE_CURRENT_BINARY_DIR}/distcloud-ha SYMBOLIC)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/distcloud-ha DESTINATION ${CMAKE_INSTALL_SBINDIR})
