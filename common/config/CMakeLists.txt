dc_library(dc_config line.c parse.c keys.c cluster.c machine.c server.c place.c names.c check.c values.c config_sys.c LIBS dc_base dc_topology PkgConfig::INIH)
