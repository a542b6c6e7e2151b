"""A recipe that offers a system library under the names that ConanCenter gives it."""

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration

# name: version, CMake package, CMake target, libraries, {component: (target, libraries)}.
# Without a CMake package the system's own is used: it has the protobuf compiler.
PACKAGES = {
    "asio": ("1.30.2", "asio", "asio::asio", [], {}),
    "boost": ("1.81.0", "Boost", "boost::boost", [], {"headers": ("Boost::headers", [])}),
    "cli11": ("2.4.1", "CLI11", "CLI11::CLI11", [], {}),
    "crc32c": ("1.1.2", "Crc32c", "Crc32c::crc32c", ["crc32c"], {}),
    "date": ("3.0.1", "date", "date::date", [], {}),
    "fmt": ("12.0.0", "fmt", "fmt::fmt", ["fmt"], {}),
    "grpc": ("1.51.1", None, "grpc::grpc", [], {
        "grpc++": ("gRPC::grpc++", ["grpc++", "grpc", "gpr"]),
        "grpc++_reflection": ("gRPC::grpc++_reflection", ["grpc++_reflection"])}),
    "isa-l": ("2.30.0", "isa-l", "isa-l::isa-l", ["isal"], {}),
    "libcurl": ("8.0.0", "CURL", "CURL::libcurl", ["curl"], {}),
    "librdkafka": ("2.0.2", "RdKafka", "RdKafka::rdkafka++", [], {
        "rdkafka": ("RdKafka::rdkafka", ["rdkafka"])}),
    "lz4": ("1.9.4", "lz4", "LZ4::lz4_static", ["lz4"], {}),
    "nlohmann_json": ("3.11.2", "nlohmann_json", "nlohmann_json::nlohmann_json", [], {}),
    "openssl": ("3.0.0", "OpenSSL", "openssl::openssl", [], {
        "crypto": ("OpenSSL::Crypto", ["crypto"]), "ssl": ("OpenSSL::SSL", ["ssl", "crypto"])}),
    "protobuf": ("3.21.12", None, "protobuf::protobuf", [], {
        "libprotobuf": ("protobuf::libprotobuf", ["protobuf"])}),
    "pugixml": ("1.13", "pugixml", "pugixml::pugixml", ["pugixml"], {}),
    "re2": ("20220601", "re2", "re2::re2", ["re2"], {}),
    "simdjson": ("3.0.1", "simdjson", "simdjson::simdjson", ["simdjson"], {}),
    "snappy": ("1.1.9", "Snappy", "Snappy::snappy", ["snappy"], {}),
    "spdlog": ("1.10.0", "spdlog", "spdlog::spdlog", ["spdlog"], {}),
    "utfcpp": ("3.2.3", "utf8cpp", "utf8cpp", [], {}),
    "xxhash": ("0.8.1", "xxHash", "xxHash::xxhash", [], {}),
    "zlib": ("1.2.13", "ZLIB", "ZLIB::ZLIB", ["z"], {}),
    "zstd": ("1.5.4", "zstd", "zstd::libzstd_static", ["zstd"], {}),
}


class StandIn(ConanFile):
    package_type = "static-library"
    settings = "arch"
    options = {"ssl": [True, False], "zlib": [True, False], "zstd": [True, False]}
    default_options = {"ssl": False, "zlib": False, "zstd": False}

    def set_version(self):
        self.version = PACKAGES[self.name][0]

    def validate(self):
        if self.name == "isa-l" and str(self.settings.arch).startswith("arm"):
            raise ConanInvalidConfiguration("isa-l does not support ARM")

    def requirements(self):
        if self.name == "grpc":  # its CMake package looks for RE2
            self.requires("re2/[*]")

    def package_info(self):
        _, package, target, libraries, components = PACKAGES[self.name]
        if package:
            self.cpp_info.set_property("cmake_file_name", package)
        else:
            self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.set_property("cmake_target_name", target)
        parts = [(self.cpp_info.components[name], *rest) for name, rest in components.items()]
        for info, own_target, own_libraries in parts or [(self.cpp_info, target, libraries)]:
            info.set_property("cmake_target_name", own_target)
            info.system_libs = own_libraries
            info.includedirs = []
            info.libdirs = []
            info.requires = ["re2::re2"] if self.name == "grpc" else []
