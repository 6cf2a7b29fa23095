# Installs the manual, as the component "manual": docs/, the guides that administrators need, and the old names of pages.
set(guides bench/README.md cli/lab/drill/README.md cli/lab/drill/real/README.md)

install(DIRECTORY docs/ DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT manual)
foreach(guide ${guides})
	get_filename_component(folder ${guide} DIRECTORY)
	install(FILES ${guide} DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder} COMPONENT manual)
endforeach()
install(CODE "
	set(source [[${CMAKE_SOURCE_DIR}]])
	set(guides ${guides})
	get_filename_component(top [[${CMAKE_INSTALL_DOCDIR}]] ABSOLUTE BASE_DIR \"\${CMAKE_INSTALL_PREFIX}/\")
	include([[${CMAKE_CURRENT_LIST_DIR}/manual_links.cmake]])" COMPONENT manual)
include(${CMAKE_CURRENT_LIST_DIR}/old_pages.cmake)
