# The Debian package: `cpack` in a build directory with DC_PACKAGE makes it. common/package/build prepares that.

# The oldest level that the programs speak. The scripts of 0.1.0 read it when a machine goes back: with another number
# than their own they would ask for a full stop.
install(FILES protocol DESTINATION ${CMAKE_INSTALL_DATADIR}/distcloud)

add_custom_target(manual_site ALL COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/site/build ${CMAKE_CURRENT_BINARY_DIR} VERBATIM)
install(DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/html DESTINATION ${CMAKE_INSTALL_DOCDIR})

# What is linked statically is a part of the package, so its licence is, too.
file(READ copyright copyright)
if(DC_STATIC_RAFT)
	file(READ /usr/share/doc/libraft-dev/copyright raft)
	string(APPEND copyright "\nlibraft is linked statically. Its copyright file:\n\n${raft}")
endif()
file(READ /usr/share/doc/libjs-lunr/copyright lunr)
string(APPEND copyright "\nThe manual's search has a copy of lunr.js. Its copyright file:\n\n${lunr}")
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/copyright "${copyright}")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY DESTINATION /etc/distcloud)
install(FILES needrestart.conf DESTINATION /etc/needrestart/conf.d RENAME distcloud.conf)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/conffiles "/etc/needrestart/conf.d/distcloud.conf\n")
configure_file(postrm.in postrm @ONLY)

if("$ENV{DEBFULLNAME}$ENV{DEBEMAIL}" STREQUAL "")
	set(CPACK_DEBIAN_PACKAGE_MAINTAINER "distcloud project <package@distcloud.invalid>") # it has no mailbox
else()
	set(CPACK_DEBIAN_PACKAGE_MAINTAINER "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
endif()
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME distcloud)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION}${DC_PACKAGE_COMMIT})

configure_file(changelog.in changelog @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/changelog DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(CODE "file(GLOB pages \$ENV{DESTDIR}${CMAKE_INSTALL_FULL_MANDIR}/man[78]/*.[78])
	execute_process(COMMAND gzip -9nf \${pages} \$ENV{DESTDIR}${CMAKE_INSTALL_FULL_DOCDIR}/changelog
		COMMAND_ERROR_IS_FATAL ANY)")

set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "distributed block storage for sites that are cities apart
Machines in several sites share one datastore for virtual machines: a POSIX
filesystem that every site mounts, whose blocks have three replicas in three
sites, and which goes on when a site dies.")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
if(NOT DC_STATIC_RAFT) # hint-server/raft/CMakeLists.txt says why
	set(CPACK_DEBIAN_PACKAGE_BREAKS "libraft0 (>= 0.22.2~)")
endif()
# The history and the charts of a hint server's page. Everything else works without them.
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "librrd8t64 | librrd8, libjs-dygraphs")
# The drills' own networks and workloads need more than the servers do.
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "python3, iproute2, iputils-ping, procps, bird2, e2fsprogs, openssh-client, prometheus")
string(APPEND CPACK_DEBIAN_PACKAGE_SUGGESTS ", default-mta | mail-transport-agent, curl") # for notifications
string(APPEND CPACK_DEBIAN_PACKAGE_SUGGESTS ", pacemaker, pacemaker-cli-utils") # for distcloud ha
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/postinst ${CMAKE_CURRENT_SOURCE_DIR}/prerm
	${CMAKE_CURRENT_BINARY_DIR}/postrm ${CMAKE_CURRENT_BINARY_DIR}/conffiles)
include(CPack)
