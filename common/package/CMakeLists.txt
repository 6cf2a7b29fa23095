# The Debian package: `cpack` in a build directory with DC_PACKAGE makes it. common/package/build prepares that.
set(scripts preinst postinst prerm postrm)
install(FILES protocol DESTINATION ${CMAKE_INSTALL_DATADIR}/distcloud)

# What is linked statically is a part of the package, so its licence is, too.
file(READ copyright copyright)
if(DC_STATIC_RAFT)
	file(READ /usr/share/doc/libraft-dev/copyright raft)
	string(APPEND copyright "\nlibraft is linked statically. Its copyright file:\n\n${raft}")
endif()
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/copyright "${copyright}")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY DESTINATION /etc/distcloud)

if("$ENV{DEBFULLNAME}$ENV{DEBEMAIL}" STREQUAL "")
	set(CPACK_DEBIAN_PACKAGE_MAINTAINER "distcloud maintainers <root@localhost>")
else()
	set(CPACK_DEBIAN_PACKAGE_MAINTAINER "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
endif()
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME distcloud)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION}${DC_PACKAGE_COMMIT})
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "distributed block storage for sites that are cities apart
Machines in several sites share one datastore for virtual machines: a POSIX filesystem that every site
mounts, whose blocks have three replicas in three sites, and which goes on when a site dies.")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# The drills' own networks and workloads need more than the servers do.
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "python3, iproute2, bird2, nftables, fio")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
list(TRANSFORM scripts PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA)
include(CPack)
