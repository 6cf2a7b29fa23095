# Runs at installation (manual.cmake). A link that leads out of docs/ becomes the path of that file in the source.
set(top "$ENV{DESTDIR}${top}")

file(GLOB pages RELATIVE "${source}/docs" "${source}/docs/README.md" "${source}/docs/*/*.md")
foreach(page ${pages})
	file(READ "${source}/docs/${page}" text)
	string(REGEX REPLACE "\\[([^]]*)\\]\\(\\.\\./\\.\\./([^)#]*)[^)]*\\)" "\\1 (`\\2` in the source)" text "${text}")
	file(WRITE "${top}/${page}" "${text}")
endforeach()
