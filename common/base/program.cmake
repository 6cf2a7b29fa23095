# Writes the definition of this_release (program.h) to OUTPUT, unless it is there unchanged.
#
# cmake -DOUTPUT=FILE -DVERSION=0.2.0 -DLEVEL=WIRE_LEVEL [-DDC_COMMIT_ID=HASH] -P program.cmake
if(NOT DC_COMMIT_ID)
	set(DC_COMMIT_ID "$ENV{DC_COMMIT_ID}")
endif()
get_filename_component(top ${CMAKE_CURRENT_LIST_DIR}/../.. REALPATH)
if(NOT DC_COMMIT_ID AND EXISTS ${top}/.git)
	# With sudo the checkout belongs to another user.
	execute_process(COMMAND git -c safe.directory=${top} -C ${top} rev-parse --short=7 HEAD
		OUTPUT_VARIABLE DC_COMMIT_ID OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT DC_COMMIT_ID MATCHES "^[0-9a-f]+$")
	set(DC_COMMIT_ID unknown)
endif()
file(CONFIGURE OUTPUT ${OUTPUT} CONTENT [[
#include "common/base/program.h"
#include "common/wire/level.h"

const struct program_release this_release = {"${VERSION}", "${DC_COMMIT_ID}", ${LEVEL}};
]])
