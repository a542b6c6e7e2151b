# What VARVE_FAST_COMPILE changes for every target. None of it is exported.

include(CheckCXXCompilerFlag)
include(CheckLinkerFlag)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # By default gcc starts to collect its garbage at a size that every unity file exceeds. In KiB.
  add_compile_options(--param=ggc-min-heapsize=524288 -pipe)
  # Without it, -O0 emits a function for each instantiation of std::move and std::forward.
  check_cxx_compiler_flag(-ffold-simple-inlines VARVE_HAS_FOLD_SIMPLE_INLINES)
  if(VARVE_HAS_FOLD_SIMPLE_INLINES)
    add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-ffold-simple-inlines>)
  endif()
endif()

# mold, if it works here and the user chose no linker.
if(NOT CMAKE_LINKER_TYPE AND NOT "${CMAKE_CXX_FLAGS} ${CMAKE_EXE_LINKER_FLAGS}" MATCHES "-fuse-ld=|--ld-path=")
  unset(VARVE_HAS_MOLD CACHE) # it may have been installed or removed since the last run
  check_linker_flag(CXX -fuse-ld=mold VARVE_HAS_MOLD)
  if(VARVE_HAS_MOLD)
    add_link_options($<$<LINK_LANGUAGE:CXX>:-fuse-ld=mold>)
  endif()
endif()
