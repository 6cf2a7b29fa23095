file(GLOB sources CONFIGURE_DEPENDS *.c */*.c)
dc_library(dc_admin ${sources} ../server/admin.c LIBS dc_wire PkgConfig::JANSSON)
