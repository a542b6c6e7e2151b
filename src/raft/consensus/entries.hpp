// The two forms of an entry. In the log it is a ReplicaEntry. In the engine and in AppendEntries it
// has a type, and a batch of records carries its count and checksum in a header.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "raft/protocol/messages.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

// The engine's allocator. Returns null if there is no memory.
void* allocate_entry(std::size_t bytes) noexcept;
void free_entry(void* memory) noexcept;

// The bytes of one entry in the engine's form, in memory that the engine can take over.
class EntryBuffer {
 public:
  EntryBuffer() = default;  // empty, and not for the engine
  // These may throw std::bad_alloc.
  explicit EntryBuffer(const ReplicaEntry& stored);
  static EntryBuffer copy_of(Bytes data) { return {0, data}; }
  // A command without records.
  static EntryBuffer note(Bytes content);
  // Another kind of command without records.
  static EntryBuffer of_readers(const ReaderTable& table);

  // Lets replicas acknowledge this batch of records before they sync it. The log does not store that.
  void allow_caching() noexcept;

  void* release() noexcept { return memory_.release(); }  // the caller must free_entry() it
  std::size_t size() const noexcept { return size_; }
  Bytes bytes() const noexcept { return {static_cast<const std::byte*>(memory_.get()), size_}; }

 private:
  struct Free {
    void operator()(void* memory) const noexcept { free_entry(memory); }
  };

  EntryBuffer(std::size_t head_bytes, Bytes body);

  std::unique_ptr<void, Free> memory_;
  std::size_t size_ = 0;
};

struct OwnedEntry {
  std::uint64_t term = 0;
  std::uint8_t type = 0;
  EntryBuffer buffer;

  WireEntry view() const noexcept { return {term, type, buffer.bytes()}; }
};

// Returns the batch in an entry of type entry_command, which it borrows from.
ReplicaEntry batch_of(const WireEntry& command) noexcept;
std::uint32_t records_of(const WireEntry& entry) noexcept;
bool allows_caching(const WireEntry& entry) noexcept;
// Returns the body that the log stores for an entry without records.
std::vector<std::byte> own_body(const WireEntry& entry);
// Returns the content of a stored note, which it borrows from; nullopt for any other entry.
std::optional<Bytes> note_in(const ReplicaEntry& stored) noexcept;
// Return the table in an entry; nullopt for any other entry.
std::optional<ReaderTable> readers_in(const WireEntry& entry);
std::optional<ReaderTable> readers_in(const ReplicaEntry& stored);

// Whether an entry from a peer can be stored and read again. One that cannot would fail the log of
// every replica.
bool is_valid(const WireEntry& entry);
bool is_valid(const FetchedEntry& entry) noexcept;

}  // namespace varve::inline v0::raft
