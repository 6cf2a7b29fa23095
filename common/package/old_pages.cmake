# Messages, alerts and manual pages of earlier releases name pages that have moved since. Each of those names gets a short
# page that leads to today's pages. A symbolic link would not do: the page's own links are relative to its folder.

# old_page(name pages...)
function(old_page name)
	get_filename_component(folder ${name} DIRECTORY)
	string(REGEX REPLACE ".+" "../" top "${folder}")
	set(text "# This page has moved\n\n")
	foreach(page ${ARGN})
		string(APPEND text "- [${page}.md](${top}${page}.md)\n")
	endforeach()
	string(APPEND text "\n[README.md](${top}README.md) is the index of the manual.\n")
	file(CONFIGURE OUTPUT old_pages/${name}.md CONTENT "${text}")
	install(FILES ${CMAKE_CURRENT_BINARY_DIR}/old_pages/${name}.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder}
		COMPONENT manual)
endfunction()

# Of 0.1.0 and 0.2.0.
old_page(by-hand how-to/set-up-by-hand)
old_page(disaster how-to/restore how-to/rescue-files how-to/site-is-gone reference/catalog reference/rescue)
old_page(libvirt how-to/libvirt how-to/remount how-to/restart-a-lost-guest)
old_page(monitoring reference/alerts reference/monitoring how-to/serve-the-page how-to/prometheus)
old_page(networks reference/networks how-to/check-the-network how-to/behind-nat how-to/use-a-tunnel)
old_page(operate reference/problems reference/status how-to/replace-a-disk how-to/replace-a-machine
	how-to/replace-a-server how-to/change-the-votes)
old_page(postgresql how-to/postgresql)
old_page(projects reference/projects how-to/create-a-project)
old_page(security reference/security how-to/turn-tls-on how-to/issue-a-certificate how-to/replace-the-ca)
old_page(setup tutorial/three-sites how-to/add-a-machine how-to/set-up-by-hand)
old_page(two-rooms reference/small-clusters how-to/set-up-two-rooms how-to/cluster-manager)
old_page(upgrade how-to/upgrade how-to/roll-back reference/release-notes)
foreach(name hypervisors nfs posix promises)
	old_page(${name} reference/${name})
endforeach()
foreach(name design formats page-cache recipes traps)
	old_page(${name} internals/${name})
endforeach()
