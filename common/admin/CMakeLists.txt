file(GLOB sources CONFIGURE_DEPENDS *.c */*.c)
dc_library(dc_admin ${sources} ../server/admin.c LIBS dc_wire dc_trust dc_topology PkgConfig::JANSSON)
