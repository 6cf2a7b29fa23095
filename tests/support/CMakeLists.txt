dc_library(dc_nfs_codec mount3_codec.c nfs3_codec.c nfs4_codec.c LIBS dc_nfs_wire)
dc_library(dc_image_memory image_memory.c LIBS dc_catalog)
