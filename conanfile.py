import os
import re

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd, stdcpp_library
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, load, rmdir

required_conan_version = ">=2.0.9"

JSON = ["fmt", "nlohmann_json", "simdjson", "utfcpp"]

# For each with_NAME option: the modules that it turns on, and the packages that it needs.
PARTS = {
    "cli": ([], ["cli11", "date", *JSON]),
    "c": ([], []),
    "compress": ([], ["lz4", "snappy", "zlib", "zstd"]),
    "encrypt": ([], ["openssl", "utfcpp"]),
    "raft": ([], ["asio", "openssl", "varve-libraft"]),
    "tier": ([], ["fmt", "libcurl", "nlohmann_json", "openssl", "pugixml", "utfcpp"]),
    "stream": (["compress"], ["fmt", "isa-l", "utfcpp"]),
    "cluster": (["raft", "stream"], ["asio", "fmt", "openssl"]),
    "auth": (["stream"], ["libcurl", "nlohmann_json", "openssl", "utfcpp"]),
    "telemetry": (["stream"], ["libcurl", "nlohmann_json"]),
    "kafka": (["auth"], ["asio", "fmt", "openssl", "re2"]),
    "grpc": (["auth"], ["asio", "fmt", "grpc", "openssl", "protobuf", "utfcpp"]),
    "http": (["auth"], ["asio", "boost", "openssl", *JSON]),
}

# gRPC and spdlog come before the packages whose versions they pin.
VERSIONS = {
    "grpc": ">=1.50 <2",
    "spdlog": ">=1.10 <2",
    "librdkafka": ">=2 <3",
    "libcurl": ">=7.88 <9",
    "asio": ">=1.22 <2",
    "boost": ">=1.81 <2",
    "cli11": ">=2.1 <3",
    "crc32c": ">=1.1.1 <2",
    "date": ">=3.0.1 <4",
    "fmt": ">=9 <13",
    "isa-l": ">=2.30 <3",
    "lz4": ">=1.9 <2",
    "nlohmann_json": ">=3.11 <4",
    "openssl": ">=3 <4",
    "protobuf": ">=3.21 <8",
    "pugixml": ">=1.11 <2",
    "re2": ">=20220601 <20270101",
    "simdjson": ">=3.0.1 <5",
    "snappy": ">=1.1 <2",
    "utfcpp": ">=3.2 <5",
    "varve-libraft": "0.22.1",
    "xxhash": ">=0.8.1 <1",
    "zlib": ">=1.2.11 <2",
    "zstd": ">=1.4 <2",
}

# Only varve's sources include these, and nothing links them.
HEADERS_ONLY = {"asio", "boost", "xxhash"}

# The components to link, where that is not the whole package.
COMPONENTS = {
    "boost": ["headers"],
    "grpc": ["grpc++", "grpc++_reflection"],
    "librdkafka": ["rdkafka"],
    "openssl": ["ssl"],
    "protobuf": ["libprotobuf"],
}

# What the command needs of librdkafka to reach any broker and read any topic.
RDKAFKA_OPTIONS = ("ssl", "zlib", "zstd")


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
        **{f"with_{part}": [True, False] for part in PARTS},
    }
    default_options = {
        "shared": False,
        "fPIC": True,
        **{f"with_{part}": False for part in PARTS},
    }
    implements = ["auto_shared_fpic"]

    # Begin: only in a checkout.
    # Conan Center allows none of this, so packaging/make_recipes.py replaces it.
    default_options.update({f"librdkafka/*:{option}": True for option in RDKAFKA_OPTIONS})
    exports_sources = ("CMakeLists.txt", "cmake/*", "include/*", "proto/*", "src/*", "LICENSE",
                       "packaging/varve.json", "packaging/systemd/*")

    def set_version(self):
        header = load(self, os.path.join(self.recipe_folder, "include/varve/version.hpp"))
        self.version = re.search(r'VARVE_VERSION_STRING "([^"]+)"', header).group(1)

    def layout(self):
        cmake_layout(self)
    # End: only in a checkout.

    @staticmethod
    def _enabled(options):
        """The parts that the options name, and the modules that those need."""
        parts = {part for part in PARTS if options.get_safe(f"with_{part}")}
        for part in reversed(PARTS):
            if part in parts:
                parts.update(PARTS[part][0])
        return [part for part in PARTS if part in parts]

    def _packages(self, part):
        if part == "cli" and "kafka" in self._enabled(self.options):
            return [*PARTS[part][1], "librdkafka", "spdlog"]
        if self.settings.arch != "x86_64":  # Conan Center's isa-l refuses ARM
            return ["crc32c" if package == "isa-l" else package for package in PARTS[part][1]]
        return PARTS[part][1]

    def package_id(self):
        for part in self._enabled(self.info.options):
            setattr(self.info.options, f"with_{part}", True)

    def validate(self):
        is_portable = set(self._enabled(self.options)) <= {"c"}
        if self.settings.os != "Linux" and not (self.settings.os == "Macos" and is_portable):
            raise ConanInvalidConfiguration(
                "varve supports only Linux, and macOS for the core and with_c")
        check_min_cppstd(self, 20)
        if self.options.with_cli and self.options.with_kafka:
            missing = [f"-o 'librdkafka/*:{option}=True'" for option in RDKAFKA_OPTIONS
                       if not self.dependencies["librdkafka"].options.get_safe(option)]
            if missing:
                raise ConanInvalidConfiguration(f"the varve command needs {' '.join(missing)}")

    def requirements(self):
        needed = {"xxhash"}.union(*map(self._packages, self._enabled(self.options)))
        for package, versions in VERSIONS.items():
            if package in needed:
                traits = {"headers": True, "libs": False} if package in HEADERS_ONLY else {}
                wanted = f"[{versions}]" if versions.startswith((">", "~")) else versions
                self.requires(f"{package}/{wanted}", **traits)

    def build_requirements(self):
        if self.options.with_grpc:
            self.tool_requires("protobuf/<host_version>")

    def generate(self):
        toolchain = CMakeToolchain(self)
        enabled = self._enabled(self.options)
        for part in PARTS:
            variable = "VARVE_BUILD_CLI" if part == "cli" else f"VARVE_WITH_{part.upper()}"
            toolchain.cache_variables[variable] = part in enabled
        toolchain.cache_variables["VARVE_LIBRAFT"] = "package"
        toolchain.cache_variables["VARVE_USE_GOOGLE_CRC32C"] = "crc32c" in self._packages("stream")
        # The dependencies may be static libraries that cannot become part of a shared one.
        toolchain.cache_variables["VARVE_SPLIT_CLI"] = bool(self.options.shared)
        toolchain.cache_variables["VARVE_BUILD_TESTS"] = False
        toolchain.cache_variables["VARVE_BUILD_EXAMPLES"] = False
        toolchain.generate()
        dependencies = CMakeDeps(self)
        # The versions in CMakeLists.txt are minimums, also across major versions.
        for package in ("fmt", "libcurl"):
            dependencies.set_property(package, "cmake_config_version_compat", "AnyNewerVersion")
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
        rmdir(self, os.path.join(self.package_folder, "share", "doc"))

    def _add_library(self, name, library, requires):
        component = self.cpp_info.components[name]
        component.set_property("cmake_target_name", f"varve::{name}")
        component.set_property("pkg_config_name", library.replace("_", "-"))
        component.libs = [library]
        component.requires = requires
        if self.options.shared:
            component.defines = ["VARVE_SHARED"]

    def package_info(self):
        self.cpp_info.set_property("cmake_file_name", "varve")
        self.cpp_info.set_property("cmake_config_version_compat", "AnyNewerVersion")
        components = self.cpp_info.components
        self._add_library("core", "varve", ["xxhash::xxhash"])
        components["core"].system_libs = ["dl", "pthread"]
        enabled = self._enabled(self.options)
        for part in enabled:
            requires = ["core", *PARTS[part][0]]
            for package in self._packages(part):
                requires += [f"{package}::{one}" for one in COMPONENTS.get(package, [package])]
            if part == "c":
                requires += [one for one in ("compress", "encrypt") if one in enabled]
            if part == "stream" and "tier" in enabled:
                requires.append("tier")
            if part == "cli":
                components[part].requires = requires
            else:
                self._add_library(part, f"varve_{part}", requires)
        if "c" in enabled and not self.options.shared:
            # A C program is linked without the C++ runtime.
            components["c"].system_libs = [name for name in (stdcpp_library(self), "m") if name]
