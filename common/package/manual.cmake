# Installs the manual, as the component "manual": docs/, and the old names of pages.

install(DIRECTORY docs/ DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT manual)
install(CODE "
	set(source [[${CMAKE_SOURCE_DIR}]])
	get_filename_component(top [[${CMAKE_INSTALL_DOCDIR}]] ABSOLUTE BASE_DIR \"\${CMAKE_INSTALL_PREFIX}/\")
	include([[${CMAKE_CURRENT_LIST_DIR}/manual_links.cmake]])" COMPONENT manual)
include(${CMAKE_CURRENT_LIST_DIR}/old_pages.cmake)
