# The wide-area network of the drills, for kernels without netem and for the same numbers on all.
dc_executable(distcloud-wan wan_main_sys.c wan_link_sys.c wan_control.c wan_way.c LIBS dc_base)
# `distcloud drill` looks for it beside itself.
file(MAKE_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/distcloud-drill ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/distcloud-drill
	SYMBOLIC)

# Installed, they are programs like the others.
set(lab ${CMAKE_INSTALL_DATADIR}/distcloud/lab)
dc_install(distcloud-wan distcloud-wan.8)
install(FILES distcloud-drill.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(PROGRAMS distcloud-drill DESTINATION ${lab}/drill)
install(DIRECTORY . DESTINATION ${lab}/drill FILES_MATCHING PATTERN "*.py" PATTERN "*.conf" PATTERN "*.drill"
	PATTERN __pycache__ EXCLUDE)
install(FILES ../cluster.py ../failed.py ../guest_image.py ../isolate.py ../pauses.py ../qemu.py ../workload.py DESTINATION ${lab})
file(CREATE_LINK ../share/distcloud/lab/drill/distcloud-drill ${CMAKE_CURRENT_BINARY_DIR}/distcloud-drill SYMBOLIC)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/distcloud-drill DESTINATION ${CMAKE_INSTALL_SBINDIR})
