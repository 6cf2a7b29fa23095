dc_library(dc_nfs_wire wire/call.c wire/mount3.c wire/nfs3.c wire/nfs3_types.c wire/nfs4.c wire/nfs4_attrs.c
	wire/nfs4_sessions.c wire/nfs4_types.c wire/nlm4.c wire/portmap.c wire/record.c wire/rpc.c wire/xdr.c
	LIBS dc_base)
dc_library(dc_nfs nfs.c
	serve/background.c serve/filehandle.c serve/inode_lru.c serve/serve.c
	fence/away_record.c fence/returning.c fence/writers.c
	v3/attrs.c v3/create.c v3/dispatch.c v3/files.c v3/mount.c v3/names.c v3/readdir.c v3/reply_cache.c
	v3/resolve.c v3/write.c
	v4/attrs.c v4/clients.c v4/compound.c v4/courtesy.c v4/files.c v4/locks.c v4/markers.c v4/names.c v4/open.c
	v4/slots.c v4/sparse.c v4/states.c
	failover/floating_ip.c
	LIBS dc_nfs_wire dc_volume dc_base)
dc_library(dc_nfs_listen failover/address_sys.c
	listen/address_watch_uv.c listen/allowlist_uv.c listen/conn_uv.c listen/listen_uv.c listen/liveness.c
	listen/rpcbind_sys.c
	LIBS dc_nfs_wire dc_topology PkgConfig::UV)
dc_library(dc_nfs_front front/floating_ip_uv.c front/front_uv.c LIBS dc_nfs_listen dc_nfs dc_server)
