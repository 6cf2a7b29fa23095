dc_unit_test(unit_net_frames net_frames.c LIBS dc_net_core)
dc_unit_test(unit_outbox outbox.c LIBS dc_net_core)
dc_unit_test(unit_net net.c net_forward.c net_greeting.c net_limits.c net_rig.c net_tls.c LIBS dc_net)
dc_unit_test(unit_net_late net_late.c LIBS dc_net)
