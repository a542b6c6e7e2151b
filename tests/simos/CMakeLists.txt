# A simulated operating system. It replaces calls of the C library in the programs that link it.
add_library(varve_simos OBJECT descriptors.cpp disk.cpp fiber.cpp libc_files.cpp libc_sockets.cpp
                               libc_threads.cpp network.cpp scheduler.cpp whole_program.cpp)
target_include_directories(varve_simos PUBLIC "${PROJECT_SOURCE_DIR}/tests")
target_link_libraries(varve_simos PUBLIC varve::core ${CMAKE_DL_LIBS})
target_compile_options(varve_simos PRIVATE -O2 -U_FORTIFY_SOURCE)
set_target_properties(varve_simos PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_simos)
