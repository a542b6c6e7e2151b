# Gives the header-only libraries that varve compiles into itself names of their own. Otherwise the
# linker merges their inline functions with those of a host that uses another version or other
# macros. A library that only one file includes is renamed in that file.

set(varve_renames
    nlohmann
    asio
    # What Asio declares outside its namespace.
    asio_detail_posix_thread_function
    asio_signal_handler
    asio_handler_alloc_helpers
    asio_handler_cont_helpers
    asio_handler_invoke_helpers)
foreach(name IN ITEMS prefer query require require_concept)
  list(APPEND varve_renames asio_${name}_fn)
endforeach()
foreach(name IN ITEMS bulk_execute connect execute schedule set_done set_error set_value start submit)
  list(APPEND varve_renames asio_execution_${name}_fn)
endforeach()
list(TRANSFORM varve_renames REPLACE "(.+)" "\\1=varve_\\1")

# For varve's own directories only. A host's separately compiled Asio lacks these names.
add_compile_definitions(${varve_renames} ASIO_HEADER_ONLY)
