dc_library(dc_nfs_wire call.c mount3.c nfs3.c nfs3_types.c nfs4.c nfs4_attrs.c nfs4_sessions.c nfs4_types.c nlm4.c portmap.c record.c rpc.c xdr.c LIBS dc_base)
dc_library(dc_nfs_listen address_sys.c addresses_uv.c conn_uv.c listen_uv.c permits_uv.c rpcbind_sys.c silent.c LIBS dc_nfs_wire dc_topology PkgConfig::UV)
dc_library(dc_nfs attrs.c attrs4.c away.c behind.c callers.c clients.c compound.c courtesy.c dirs.c exports.c files.c files4.c handle.c locks4.c
	lookups.c makes.c markers.c names4.c opens.c ranges.c repeats.c seen.c serve.c service.c slots.c states.c writers.c writes.c
	LIBS dc_nfs_wire dc_volume dc_base)
