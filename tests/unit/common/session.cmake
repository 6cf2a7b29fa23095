dc_unit_test(unit_session session.c session_calls.c session_seen.c session_world.c LIBS dc_session)
dc_unit_test(unit_leave leave.c LIBS dc_session)
