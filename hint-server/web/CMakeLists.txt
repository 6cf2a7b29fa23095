# The page's files become arrays of bytes (assets.h).
set(source "#include \"hint-server/web/assets.h\"\n")
set(rows "")
foreach(name index.html page.css page.js sites.js inventory.js charts.js format.js icon.svg)
	set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${name})
	file(READ page/${name} bytes HEX)
	string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
	string(MAKE_C_IDENTIFIER ${name} array)
	string(APPEND source "static const unsigned char ${array}[] = {${bytes}};\n")
	string(APPEND rows "{\"/${name}\", ${array}, sizeof(${array})}, ")
endforeach()
file(CONFIGURE OUTPUT assets.c CONTENT "${source}const struct asset page_assets[] = {${rows}{0}};\n")

dc_library(dc_web board_sys.c history_sys.c http_sys.c metrics.c ${CMAKE_CURRENT_BINARY_DIR}/assets.c
	LIBS dc_monitor dc_config PkgConfig::MICROHTTPD ${CMAKE_DL_LIBS})
install(FILES prometheus-rules.yml grafana-dashboard.json DESTINATION ${CMAKE_INSTALL_DATADIR}/distcloud)
