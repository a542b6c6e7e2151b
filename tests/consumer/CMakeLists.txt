# What varve is to a project that uses it: installed and found by CMake or pkg-config, or embedded.
# Each test configures, builds and runs a small project outside this build, from examples/hello.cpp.
# Those with the label `integration` run in ./dev integration consumer.

set(prefix "${CMAKE_CURRENT_BINARY_DIR}/prefix")

function(varve_consumer_test name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "INSTALLED;QUICK" "SOURCE;RUN;REFUSED" "SETTINGS")
  set(test "consumer: ${name}")
  string(MAKE_C_IDENTIFIER "${name}" folder)
  add_test(
    NAME "${test}"
    COMMAND
      ${CMAKE_COMMAND} #
      -D "source=${arg_SOURCE}" #
      -D "binary=${CMAKE_CURRENT_BINARY_DIR}/${folder}" #
      -D "run=${arg_RUN}" #
      -D "refused=${arg_REFUSED}" #
      -D "generator=${CMAKE_GENERATOR}" #
      -P "${CMAKE_CURRENT_SOURCE_DIR}/build_and_run.cmake" -- #
      "-DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}"
      "-DCMAKE_CXX_COMPILER_LAUNCHER=${CMAKE_CXX_COMPILER_LAUNCHER}"
      "-DCMAKE_PREFIX_PATH=${prefix}" #
      "-DBUILD_SHARED_LIBS=${BUILD_SHARED_LIBS}" #
      ${arg_SETTINGS})
  set_tests_properties("${test}" PROPERTIES LABELS consumer TIMEOUT 600)
  if(NOT arg_QUICK)
    set_property(TEST "${test}" APPEND PROPERTY LABELS integration)
  endif()
  if(arg_INSTALLED)
    set_tests_properties("${test}" PROPERTIES FIXTURES_REQUIRED installed)
  endif()
endfunction()

add_test(NAME "consumer: install" #
         COMMAND ${CMAKE_COMMAND} --install "${PROJECT_BINARY_DIR}" --prefix "${prefix}")
set_tests_properties("consumer: install" PROPERTIES LABELS consumer FIXTURES_SETUP installed)
if(TARGET varve_cli)
  include(GNUInstallDirs)
  add_test(NAME "consumer: the installed command starts"
           COMMAND "${prefix}/${CMAKE_INSTALL_BINDIR}/varve" --version)
  set_tests_properties("consumer: the installed command starts" PROPERTIES LABELS consumer FIXTURES_REQUIRED installed)
endif()

varve_consumer_test("find_package" INSTALLED QUICK SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/find_package" RUN hello)
varve_consumer_test(
  "an absent component is refused" INSTALLED
  SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/find_package"
  SETTINGS -DCOMPONENTS=nonesuch
  REFUSED "without its component 'nonesuch'")
varve_consumer_test(
  "a version above the installed one is refused" INSTALLED
  SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/find_package"
  SETTINGS "-DWANTED_VERSION=${PROJECT_VERSION_MAJOR}.99"
  REFUSED "requested version \"${PROJECT_VERSION_MAJOR}.99\"")
varve_consumer_test("ThreadSanitizer reports no false race" INSTALLED RUN run_threads
                    SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/thread_sanitizer")
varve_consumer_test("the storage contract on a backend of one's own" INSTALLED RUN backend_test
                    SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/storage_contract")
if(TARGET varve_c)
  varve_consumer_test("a project without C++" INSTALLED SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/c_only" RUN hello)
endif()
if(TARGET varve_compress)
  varve_consumer_test("a component" INSTALLED SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/compress" RUN compressed)
  set(packages "${CMAKE_CURRENT_SOURCE_DIR}/other_packages")
  varve_consumer_test(
    "what a component needs may go by other names" INSTALLED
    SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/compress"
    SETTINGS -DCMAKE_FIND_PACKAGE_PREFER_CONFIG=ON "-Dzstd_DIR=${packages}" "-Dlz4_DIR=${packages}"
    RUN compressed)
endif()
if(TARGET varve_raft)
  varve_consumer_test(
    "an optional component without its dependency is passed over" INSTALLED
    SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/find_package"
    SETTINGS -DOPTIONAL_COMPONENTS=raft -Draft_INCLUDE_DIR=
    RUN hello)
  varve_consumer_test("a replicated log" INSTALLED SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/raft" RUN alone)
  if(NOT BUILD_SHARED_LIBS AND VARVE_LIBRAFT STREQUAL "system")
    varve_consumer_test(
      "another version of the Raft engine is refused" INSTALLED
      SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/raft"
      SETTINGS "-Draft_INCLUDE_DIR=${CMAKE_CURRENT_SOURCE_DIR}/other_packages/raft"
      REFUSED "version \"0.18.3\", but required is exact version")
  endif()
endif()
if(TARGET varve_kafka)
  varve_consumer_test("a host with its own Asio" INSTALLED SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/own_asio" RUN host)
endif()
add_test(NAME "consumer: no symbol can bind to a host's header-only library"
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/check_symbols.py" "${CMAKE_NM}" "${prefix}")
set_tests_properties("consumer: no symbol can bind to a host's header-only library"
                     PROPERTIES LABELS consumer FIXTURES_REQUIRED installed)
set(modules "")
foreach(module IN LISTS varve_modules)
  if(TARGET varve::${module})
    list(APPEND modules ${module})
  endif()
endforeach()
list(JOIN modules "," modules)
varve_consumer_test("every module brings its dependencies" INSTALLED RUN hello
                    SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/modules" SETTINGS "-DMODULES=${modules}")
varve_consumer_test("the examples alone" INSTALLED SOURCE "${PROJECT_SOURCE_DIR}/examples" RUN hello)
varve_consumer_test("a host's own dependencies are taken" SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/own_targets")
# Each file by itself, which nothing else does here; once is enough.
varve_consumer_test("add_subdirectory" SOURCE "${CMAKE_CURRENT_SOURCE_DIR}/add_subdirectory" RUN hello
                    SETTINGS "-DCMAKE_UNITY_BUILD=${BUILD_SHARED_LIBS}")

function(varve_script_test name script)
  add_test(NAME "consumer: ${name}"
           COMMAND ${CMAKE_COMMAND} -D "source=${PROJECT_SOURCE_DIR}"
                   -D "binary=${CMAKE_CURRENT_BINARY_DIR}/${script}" -D "generator=${CMAKE_GENERATOR}"
                   -D "compiler=${CMAKE_CXX_COMPILER}" -P "${CMAKE_CURRENT_SOURCE_DIR}/${script}.cmake")
  set_tests_properties("consumer: ${name}" PROPERTIES LABELS "consumer;integration")
endfunction()
varve_script_test("a later version satisfies a request for 0.1" later_version)
varve_script_test("an embedded varve is optimized unless its host chooses" optimization)
set_tests_properties("consumer: an embedded varve is optimized unless its host chooses" PROPERTIES LABELS consumer)
if(TARGET varve_auth)
  varve_script_test("a module without its library is skipped on request" skipped_modules)
endif()
add_test(NAME "consumer: Conan and vcpkg offer every module"
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/check_recipes.py")
set_tests_properties("consumer: Conan and vcpkg offer every module" PROPERTIES LABELS consumer)

find_program(VARVE_PKG_CONFIG NAMES pkg-config pkgconf)
mark_as_advanced(VARVE_PKG_CONFIG)
if(VARVE_PKG_CONFIG)
  add_test(NAME "consumer: pkg-config"
           COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/pkg_config/build_and_run.sh" "${CMAKE_CXX_COMPILER}"
                   "${prefix}" "${CMAKE_CURRENT_BINARY_DIR}/pkg_config")
  set_tests_properties("consumer: pkg-config" PROPERTIES LABELS "consumer;integration" FIXTURES_REQUIRED installed)
endif()
