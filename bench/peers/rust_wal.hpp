// raft-engine, OkayWAL or nodedb-wal, from the library that ./dev bench builds from peers/rust.
#pragma once

#include <dlfcn.h>

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>

#include "support/files.hpp"

namespace bench {

// rust/lib.rs describes the functions.
class RustWal {
 public:
  // Skips the sample if $VARVE_BENCH_WAL_PEERS does not name the library.
  RustWal(const std::string& name, const fs::path& directory, std::string_view value)
      : peer_(find<Peer*(const char*, const char*, const char*, std::size_t)>("wal_peer_open")(
                  name.c_str(), directory.c_str(), value.data(), value.size()),
              find<void(Peer*)>("wal_peer_close")) {
    require(peer_ != nullptr, "the peer did not open");
  }

  void append(std::uint64_t stream, std::uint64_t index) {
    require(append_(peer_.get(), stream, index), "the peer refused a record");
  }

  // Keeps about the last `records` of stream 0. Any thread.
  void trim(std::uint64_t records) {
    require(find<bool(Peer*, std::uint64_t)>("wal_peer_trim")(peer_.get(), records),
            "the peer did not trim");
  }

  void check(std::uint64_t streams, std::uint64_t records) const {
    const auto held = find<std::int64_t(Peer*, std::uint64_t)>("wal_peer_records");
    const std::int64_t count = held(peer_.get(), streams);
    require(count < 0 || static_cast<std::uint64_t>(count) == records, "records are missing");
  }

 private:
  struct Peer;
  using Append = bool(Peer*, std::uint64_t, std::uint64_t);

  template <class Function>
  static Function* find(const char* name) {
    const char* path = ::secure_getenv("VARVE_BENCH_WAL_PEERS");
    if (path == nullptr) skip("the Rust peers are not built; ./dev bench needs cargo");
    static void* const library = ::dlopen(path, RTLD_NOW);
    void* const function = library != nullptr ? ::dlsym(library, name) : nullptr;
    if (function == nullptr) fail(std::string("cannot load ") + name + " from " + path);
    return reinterpret_cast<Function*>(function);
  }

  Append* append_ = find<Append>("wal_peer_append");
  std::unique_ptr<Peer, void (*)(Peer*)> peer_;
};

}  // namespace bench
