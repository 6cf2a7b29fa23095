dc_library(dc_session session.c session_calls.c session_ledger.c session_seen.c leave.c LIBS dc_ledger dc_topology dc_wire)
