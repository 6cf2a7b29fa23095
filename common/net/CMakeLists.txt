dc_library(dc_net_core rx.c tx.c outbox.c LIBS dc_wire dc_schedule)
dc_library(dc_net net_uv.c net_listen_uv.c net_peer_uv.c net_conn_uv.c net_send_uv.c
	net_stuck_uv.c pace_sys.c LIBS dc_net_core PkgConfig::UV)
