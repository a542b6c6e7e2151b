import os
import re

from conan import ConanFile
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, load, rmdir
from conan.tools.system.package_manager import Apt

required_conan_version = ">=2.0"


class VarveConan(ConanFile):
    name = "varve"
    description = "An embeddable, durable commit log"
    license = "MIT"
    topics = ("commit-log", "write-ahead-log", "event-store", "durability")
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {
        "shared": [True, False],
        "fPIC": [True, False],
        "with_cli": [True, False],
        "with_compress": [True, False],
        "with_raft": [True, False],
    }
    default_options = {
        "shared": False,
        "fPIC": True,
        "with_cli": False,
        "with_compress": False,
        "with_raft": False,
    }
    implements = ["auto_shared_fpic"]
    exports_sources = "CMakeLists.txt", "cmake/*", "include/*", "src/*", "LICENSE"

    def set_version(self):
        header = load(self, os.path.join(self.recipe_folder, "include/varve/version.hpp"))
        self.version = re.search(r'VARVE_VERSION_STRING "([^"]+)"', header).group(1)

    def layout(self):
        cmake_layout(self)

    def validate(self):
        check_min_cppstd(self, 20)

    def system_requirements(self):
        # There is no recipe of libraft, so it has to be there. If it is not, Conan says so, or installs it if it may.
        if self.options.with_raft:
            Apt(self).install(["libraft-dev"], check=True)

    def requirements(self):
        # Only its header, and only by our sources.
        self.requires("xxhash/[>=0.8.1 <1]", headers=True, libs=False)
        if self.options.with_cli:
            self.requires("cli11/[>=2.1 <3]")
            self.requires("date/[>=3.0.1 <4]")
            self.requires("fmt/[>=9 <12]")
            self.requires("nlohmann_json/[>=3.11 <4]")
            self.requires("utfcpp/[>=3.2 <5]")
        if self.options.with_compress:
            self.requires("lz4/[>=1.9 <2]")
            self.requires("snappy/[>=1.1 <2]")
            self.requires("zlib/[>=1.2.11 <2]")
            self.requires("zstd/[>=1.4 <2]")
        if self.options.with_raft:
            self.requires("asio/[>=1.22 <2]", headers=True, libs=False)
            self.requires("openssl/[>=3 <4]")

    def generate(self):
        toolchain = CMakeToolchain(self)
        toolchain.cache_variables["VARVE_BUILD_CLI"] = bool(self.options.with_cli)
        toolchain.cache_variables["VARVE_WITH_COMPRESS"] = bool(self.options.with_compress)
        toolchain.cache_variables["VARVE_WITH_RAFT"] = bool(self.options.with_raft)
        toolchain.cache_variables["VARVE_BUILD_TESTS"] = False
        toolchain.cache_variables["VARVE_BUILD_EXAMPLES"] = False
        toolchain.generate()
        dependencies = CMakeDeps(self)
        # CMakeLists.txt asks for 9 or later, as fmt's own package understands it.
        dependencies.set_property("fmt", "cmake_config_version_compat", "AnyNewerVersion")
        dependencies.generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self):
        CMake(self).install()
        copy(self, "LICENSE", self.source_folder, os.path.join(self.package_folder, "licenses"))
        # Conan writes its own.
        rmdir(self, os.path.join(self.package_folder, "lib", "cmake"))
        rmdir(self, os.path.join(self.package_folder, "lib", "pkgconfig"))

    def package_info(self):
        self.cpp_info.set_property("cmake_file_name", "varve")
        core = self.cpp_info.components["core"]
        core.set_property("cmake_target_name", "varve::core")
        core.set_property("pkg_config_name", "varve")
        core.libs = ["varve"]
        core.requires = ["xxhash::xxhash"]
        if self.options.with_cli:
            core.requires += ["cli11::cli11", "fmt::fmt", "nlohmann_json::nlohmann_json"]
            core.requires += ["date::date", "utfcpp::utfcpp"]
        if self.options.shared:
            core.defines = ["VARVE_SHARED"]
        if self.settings.os in ("Linux", "FreeBSD"):
            core.system_libs = ["pthread"]
        if self.options.with_compress:
            compress = self.cpp_info.components["compress"]
            compress.set_property("cmake_target_name", "varve::compress")
            compress.set_property("pkg_config_name", "varve-compress")
            compress.libs = ["varve_compress"]
            compress.requires = ["core", "lz4::lz4", "snappy::snappy", "zlib::zlib", "zstd::zstd"]
            if self.options.shared:
                compress.defines = ["VARVE_SHARED"]
        if self.options.with_raft:
            raft = self.cpp_info.components["raft"]
            raft.set_property("cmake_target_name", "varve::raft")
            raft.set_property("pkg_config_name", "varve-raft")
            raft.libs = ["varve_raft"]
            raft.requires = ["core", "asio::asio", "openssl::ssl"]
            raft.system_libs = ["raft"]
            if self.options.shared:
                raft.defines = ["VARVE_SHARED"]
