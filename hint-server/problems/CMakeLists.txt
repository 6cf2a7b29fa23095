dc_library(dc_problems problems.c certs.c codec.c status.c merge.c servers.c LIBS dc_admin dc_base PkgConfig::JANSSON)
