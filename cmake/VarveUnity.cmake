# Compiles many sources as one unit, so that they share the parsing of headers and the instantiation of
# templates. CMAKE_UNITY_BUILD=OFF turns it off. A project that embeds varve sees none of these settings.

if(NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
endif()
if(NOT DEFINED CMAKE_UNITY_BUILD_BATCH_SIZE)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 40)
endif()

# Gives the units of each target in and below `directory` equal sizes. A small last unit would cost
# almost as much as the others.
function(varve_balance_units directory)
  get_directory_property(targets DIRECTORY "${directory}" BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(size_max ${target} UNITY_BUILD_BATCH_SIZE)
    get_target_property(sources ${target} SOURCES)
    list(FILTER sources INCLUDE REGEX "\\.cpp$")
    list(LENGTH sources count)
    if(size_max AND count GREATER size_max)
      math(EXPR units "(${count} + ${size_max} - 1) / ${size_max}")
      math(EXPR size "(${count} + ${units} - 1) / ${units}")
      set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE ${size})
    endif()
  endforeach()
  get_directory_property(subdirectories DIRECTORY "${directory}" SUBDIRECTORIES)
  foreach(subdirectory IN LISTS subdirectories)
    varve_balance_units("${subdirectory}")
  endforeach()
endfunction()
