# Runs at installation (manual.cmake), and corrects the links that lead into or out of docs/. In the installed manual, docs/
# and the guides share one top folder. A link to any other file of the source becomes its path.
set(top "$ENV{DESTDIR}${top}")
list(JOIN guides "|" installed)

file(GLOB pages RELATIVE "${source}/docs" "${source}/docs/README.md" "${source}/docs/*/*.md")
foreach(page ${pages})
	file(READ "${source}/docs/${page}" text)
	string(REGEX REPLACE "\\]\\(\\.\\./((\\.\\./)?(${installed}))" "](\\1" text "${text}")
	string(REGEX REPLACE "\\[([^]]*)\\]\\(\\.\\./\\.\\./([^)#]*)[^)]*\\)" "\\1 (`\\2` in the source)" text "${text}")
	file(WRITE "${top}/${page}" "${text}")
endforeach()

foreach(guide ${guides})
	file(READ "${source}/${guide}" text)
	string(REGEX REPLACE "(\\]\\([./]*)docs/" "\\1" text "${text}")
	file(WRITE "${top}/${guide}" "${text}")
endforeach()
