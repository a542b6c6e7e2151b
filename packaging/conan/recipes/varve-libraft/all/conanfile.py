import os
from typing import Any

from conan import ConanFile
from conan.tools.cmake import CMake, CMakeToolchain, cmake_layout
from conan.tools.files import copy, get, load, rmdir, save

required_conan_version = ">=2.0.9"


class VarveLibraftConan(ConanFile):  # type: ignore[misc]  # Conan has no type information
    name = "varve-libraft"
    description = "The consensus core of libraft (C-Raft), with symbols that are private to varve"
    license = "LGPL-3.0-only WITH LGPL-3.0-linking-exception"
    url = "https://github.com/conan-io/conan-center-index"
    homepage = "https://github.com/cowsql/raft"
    topics = ("raft", "consensus", "replication")
    package_type = "static-library"
    settings: Any = "os", "arch", "compiler", "build_type"

    def export_sources(self) -> None:
        # copy() would export a symbolic link as a link.
        save(self, os.path.join(self.export_sources_folder, "CMakeLists.txt"),
             load(self, os.path.join(self.recipe_folder, "CMakeLists.txt")))

    def configure(self) -> None:
        for setting in ("compiler.cppstd", "compiler.libcxx"):
            self.settings.rm_safe(setting)

    def layout(self) -> None:
        cmake_layout(self, src_folder="src")

    def source(self) -> None:
        # Conan takes the format from the file name, and the second address has none.
        archive = self.conan_data["sources"][self.version]
        get(self, **archive, filename="raft.tar.gz", strip_root=True)

    def generate(self) -> None:
        toolchain = CMakeToolchain(self)
        toolchain.cache_variables["LIBRAFT_SOURCE_DIR"] = self.source_folder
        toolchain.generate()

    def build(self) -> None:
        cmake = CMake(self)
        cmake.configure(build_script_folder=self.export_sources_folder)
        cmake.build()

    def package(self) -> None:
        CMake(self).install()
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))
        for generated_by_conan in ("share", "lib/pkgconfig"):
            rmdir(self, os.path.join(self.package_folder, generated_by_conan))

    def package_info(self) -> None:
        self.cpp_info.set_property("cmake_file_name", "unofficial-varve-libraft")
        self.cpp_info.set_property("cmake_target_name", "unofficial::varve-libraft::varve-libraft")
        self.cpp_info.libs = ["varve_libraft"]
        self.cpp_info.includedirs = ["include/varve-libraft"]
