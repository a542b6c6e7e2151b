# Begin: only in a checkout.
# vcpkg keys its binary cache on the files of a port, not on the sources that the port builds. So this
# port builds either an archive inside the port, which make_port.sh puts there, or the checkout around
# it with the cache turned off.
if(EXISTS "${CURRENT_PORT_DIR}/sources.tar")
  set(SOURCE_PATH "${CURRENT_BUILDTREES_DIR}/src")
  file(REMOVE_RECURSE "${SOURCE_PATH}")
  file(ARCHIVE_EXTRACT INPUT "${CURRENT_PORT_DIR}/sources.tar" DESTINATION "${SOURCE_PATH}")
else()
  get_filename_component(SOURCE_PATH "${CURRENT_PORT_DIR}/../../../.." ABSOLUTE)
  if(NOT _VCPKG_EDITABLE)
    message(
      FATAL_ERROR
        "vcpkg would cache this build and reuse it after varve's sources change. Either add --editable "
        "to vcpkg install, or run '${SOURCE_PATH}/packaging/vcpkg/make_port.sh DIR' and use DIR as the "
        "overlay.")
  endif()
endif()
# End: only in a checkout.

vcpkg_check_features(
  OUT_FEATURE_OPTIONS options
  FEATURES
    auth VARVE_WITH_AUTH
    c VARVE_WITH_C
    cli VARVE_BUILD_CLI
    cluster VARVE_WITH_CLUSTER
    compress VARVE_WITH_COMPRESS
    encrypt VARVE_WITH_ENCRYPT
    grpc VARVE_WITH_GRPC
    http VARVE_WITH_HTTP
    kafka VARVE_WITH_KAFKA
    raft VARVE_WITH_RAFT
    stream VARVE_WITH_STREAM
    telemetry VARVE_WITH_TELEMETRY
    tier VARVE_WITH_TIER)

vcpkg_cmake_configure(
  SOURCE_PATH "${SOURCE_PATH}"
  OPTIONS -DVARVE_BUILD_TESTS=OFF -DVARVE_BUILD_EXAMPLES=OFF -DVARVE_INSTALL=ON -DVARVE_LIBRAFT=package
          -DVARVE_SPLIT_CLI=OFF # vcpkg_copy_tools moves only the executable
          ${options})
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/varve)
vcpkg_fixup_pkgconfig()
if("cli" IN_LIST FEATURES)
  vcpkg_copy_tools(TOOL_NAMES varve AUTO_CLEAN)
endif()
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include" "${CURRENT_PACKAGES_DIR}/debug/share"
     "${CURRENT_PACKAGES_DIR}/share/doc")

file(INSTALL "${CURRENT_PORT_DIR}/usage" DESTINATION "${CURRENT_PACKAGES_DIR}/share/${PORT}")
vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE")
