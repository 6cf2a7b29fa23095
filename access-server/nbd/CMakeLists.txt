dc_library(dc_nbd_parse parse.c LIBS dc_base)
dc_library(dc_nbd clients.c conn.c nbd.c options.c requests.c size.c walk.c writer.c
	LIBS dc_nbd_parse dc_volume dc_ledger dc_base)
dc_library(dc_nbd_front front_uv.c peers_sys.c sockets_sys.c LIBS dc_nbd dc_server dc_tls)
install(PROGRAMS distcloud-libvirt-hook DESTINATION ${CMAKE_INSTALL_SBINDIR})
install(FILES distcloud-libvirt-hook.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
