# cmake -D source=... -D binary=... -D generator=... -D compiler=... -P skipped_modules.cmake
#
# A module without its library is an error, or, on request, is skipped with the modules that need it.

file(REMOVE_RECURSE "${binary}")
set(configure
    "${CMAKE_COMMAND}" -G "${generator}" -S "${source}" -B "${binary}"
    "-DCMAKE_CXX_COMPILER=${compiler}" -DVARVE_BUILD_CLI=OFF -DVARVE_BUILD_EXAMPLES=OFF
    -DVARVE_BUILD_TESTS=OFF -DVARVE_WITH_COMPRESS=ON -DVARVE_WITH_STREAM=ON -DVARVE_WITH_AUTH=ON)

function(expect_skipped expected)
  execute_process(COMMAND ${configure} -DVARVE_SKIP_UNAVAILABLE=ON ${ARGN} COMMAND_ERROR_IS_FATAL ANY)
  file(READ "${binary}/skipped-modules.txt" skipped)
  if(NOT skipped STREQUAL expected)
    message(FATAL_ERROR "skipped:\n${skipped}expected:\n${expected}")
  endif()
endfunction()

execute_process(COMMAND ${configure} -DCMAKE_DISABLE_FIND_PACKAGE_isal=ON -DCMAKE_DISABLE_FIND_PACKAGE_xxHash=ON
                RESULT_VARIABLE failed ERROR_VARIABLE error)
if(NOT failed OR NOT error MATCHES "VARVE_WITH_STREAM needs isal.*apt-get install libxxhash-dev libisal-dev\n")
  message(FATAL_ERROR "configuring without xxHash and ISA-L should have named both packages: ${error}")
endif()

file(REMOVE_RECURSE "${binary}")
expect_skipped(
  "varve::stream: no supported version of isal was found (Debian: libisal-dev)\nvarve::auth: it needs varve::stream\n"
  -DCMAKE_DISABLE_FIND_PACKAGE_isal=ON)
if(EXISTS "${binary}/varve-stream.pc" OR NOT EXISTS "${binary}/varve-compress.pc")
  message(FATAL_ERROR "exactly the modules that were not skipped should have been configured")
endif()

expect_skipped("" -DCMAKE_DISABLE_FIND_PACKAGE_isal=OFF)
if(NOT EXISTS "${binary}/varve-auth.pc")
  message(FATAL_ERROR "the modules should have returned with their library")
endif()
