vcpkg_check_linkage(ONLY_STATIC_LIBRARY)

vcpkg_download_distfile(
  archive
  URLS "https://deb.debian.org/debian/pool/main/r/raft/raft_0.22.1.orig.tar.gz"
       "https://snapshot.debian.org/file/b0dbe987c4db8372cab97b3c424435789e72e28e"
  FILENAME raft_0.22.1.orig.tar.gz
  SHA512 389adb181acc77731f5a8a4092e322640e585c0b50f49d4b5636d670b0dbf7cb8a7d8c9fc51e54fa6698c3577ccb792a3d53123aa45fdab003085d2379e1a671)
vcpkg_extract_source_archive(SOURCE_PATH ARCHIVE "${archive}")

vcpkg_cmake_configure(SOURCE_PATH "${CURRENT_PORT_DIR}" OPTIONS "-DLIBRAFT_SOURCE_DIR=${SOURCE_PATH}")
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(PACKAGE_NAME unofficial-varve-libraft)
vcpkg_fixup_pkgconfig()
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include" "${CURRENT_PACKAGES_DIR}/debug/share")

vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE")
