# varve_set_warnings(<target>): our warnings, for our own sources only. Nothing here is exported.
# In a project that embeds varve, that project's warnings apply neither to varve's sources nor to its
# headers, as with an installed varve.
function(varve_set_warnings target)
  if(NOT varve_IS_TOP_LEVEL)
    target_compile_options(${target} PRIVATE -w)
    set_property(TARGET ${target} APPEND PROPERTY INTERFACE_SYSTEM_INCLUDE_DIRECTORIES
                                                  "$<BUILD_INTERFACE:${varve_SOURCE_DIR}/include>")
    return()
  endif()
  if(CMAKE_CXX_COMPILER_ID MATCHES "GNU|Clang")
    target_compile_options(
      ${target}
      PRIVATE -Wall
              -Wextra
              -Wpedantic
              -Wconversion
              -Wsign-conversion
              -Wshadow
              -Wnon-virtual-dtor
              -Wold-style-cast)
  endif()
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang" AND target STREQUAL "varve")
    # See detail/base/mutex.hpp. The second one checks the order of the locks.
    target_compile_options(${target} PRIVATE -Wthread-safety -Wthread-safety-beta)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
    # Wrong about "literal" + std::string when optimizing: https://gcc.gnu.org/PR105651
    target_compile_options(${target} PRIVATE -Wno-restrict -Wno-stringop-overflow)
    # At -O3, wrong about the strings in temporary aggregates such as {{}, offset}.
    target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-Wno-maybe-uninitialized>)
  endif()
  if(VARVE_WERROR)
    target_compile_options(${target} PRIVATE -Werror)
  endif()
endfunction()
