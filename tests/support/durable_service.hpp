// DurableService: a program that stores everything that a log can make durable, goes on after
// errors, and remembers what was acknowledged.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/journal.hpp"
#include "varve/values.hpp"

namespace varve::test {

struct ServiceKind {
  const char* name = "";
  bool has_journal = false;
  bool is_replica = false;
  bool direct_io = true;  // of the journal
};

inline const std::vector<ServiceKind>& service_kinds() {
  static const std::vector<ServiceKind> kinds{
      {"plain"},
      {"journaled", true},
      {"journaled without direct I/O", true, false, false},
      {"replica", false, true},
      {"journaled replica", true, true},
  };
  return kinds;
}

class DurableService {
 public:
  using Disk = std::shared_ptr<StorageBackend>;

  DurableService(ServiceKind kind, Options options, std::size_t record_bytes)
      : kind_(kind), options_(std::move(options)), record_bytes_(record_bytes) {}

  // Closes what is open first. The journal's disk is used only by kinds that have one.
  Result<void> open(const Disk& log_disk, const Disk& journal_disk) {
    close();
    Options options = options_;
    if (kind_.has_journal) {
      VARVE_TRY_ASSIGN(journal_,
                       varve::Journal::open(journal_disk, {.write_back_bytes = 1u << 20,
                                                           .background = Background::manual,
                                                           .direct_io = kind_.direct_io}));
      options.journal = journal_;
    }
    if (kind_.is_replica) options.replicator = replicator_ = std::make_shared<LoneReplicator>();
    VARVE_TRY_ASSIGN(log_, Log::open(log_disk, options));
    if (kind_.is_replica) replicator_->log().commit(replicator_->log().end().offset);
    return {};
  }

  void close() {
    log_.reset();
    journal_.reset();
  }

  // Stops at the first error.
  Result<void> run(int rounds) {
    if (!log_) return Errc::closed;
    for (; rounds > 0; --rounds) {
      ++round_;
      for (int i = 0; i < 3; ++i) {
        const std::string value = numbered(record_bytes_ + static_cast<std::size_t>(i));
        VARVE_TRY_ASSIGN(const Offset offset, append_text(*log_, value, {}));
        records_[offset.value] = value;
      }
      if (round_ % 2 == 0) VARVE_TRY(store_state());
      if (round_ % 3 == 0) VARVE_TRY(store_positions());
      if (round_ % 4 == 0) VARVE_TRY(store_checkpoint());
      if (round_ % 5 == 0 && journal_) VARVE_TRY(journal_->write_back());
      if (options_.background == Background::manual) VARVE_TRY(log_->tick());
    }
    return {};
  }

  // A change whose call has failed may be there too.
  void require_all_acknowledged() const {
    const std::vector<std::string> values = read_values(*log_, Offset{0});
    for (const auto& [offset, value] : records_) {
      CAPTURE(offset);
      REQUIRE(offset < values.size());
      REQUIRE(values[offset] == value);
    }
    CHECK(round_of(load_value(*log_, "state").value().value_or("")) >= state_round_);
    if (kind_.is_replica) CHECK(round_of(text(replicator_->log().saved())) >= vote_round_);
    CHECK(log_->find_pin("audit").value().value_or(NamedPin()).offset >= pinned_);
    CHECK(log_->find_pin("worker").value().value_or(NamedPin()).offset >= committed_);
    auto checkpoint = log_->last_checkpoint().value();
    CHECK(round_of(checkpoint ? checkpoint->read_all().value() : "") >= checkpoint_round_);
  }

 private:
  std::string numbered(std::size_t size) const {
    std::string value = std::to_string(round_);
    value.resize(size, '.');
    return value;
  }

  static std::uint64_t round_of(std::string_view value) {
    return value.empty() ? 0 : std::stoull(std::string(value));
  }

  // It grows, so that it reaches pages that were never written.
  Result<void> store_state() {
    const std::string state = numbered(2500 + 250 * (round_ % 40));
    VARVE_TRY(store_value(*log_, "state", bytes(state)));
    state_round_ = round_;
    if (!kind_.is_replica) return {};
    VARVE_TRY(replicator_->log().save(bytes(state)));
    vote_round_ = round_;
    return {};
  }

  Result<void> store_positions() {
    VARVE_TRY_ASSIGN(const NamedPin pin, log_->pin("audit", log_->end_offset(),
                                                   {.this_replica_only = kind_.is_replica}));
    pinned_ = pin.offset;
    if (kind_.is_replica) return {};
    VARVE_TRY_ASSIGN(Reader worker, log_->open_reader("worker"));
    for (const RecordView& record : worker) REQUIRE(record.value);
    VARVE_TRY(worker.commit());
    committed_ = worker.next_offset();
    return {};
  }

  Result<void> store_checkpoint() {
    VARVE_TRY(log_->checkpoint(log_->end_offset(), bytes(numbered(10'000)), {Offset{0}}));
    checkpoint_round_ = round_;
    return {};
  }

  const ServiceKind kind_;
  const Options options_;
  const std::size_t record_bytes_;
  std::shared_ptr<LoneReplicator> replicator_;
  std::shared_ptr<varve::Journal> journal_;
  std::optional<Log> log_;
  std::uint64_t round_ = 0;

  // What was acknowledged.
  std::map<std::uint64_t, std::string> records_;
  std::uint64_t state_round_ = 0;
  std::uint64_t vote_round_ = 0;
  std::uint64_t checkpoint_round_ = 0;
  Offset pinned_{};
  Offset committed_{};
};

// Maps every segment, as a reader in another process does. The cache then keeps their pages.
inline std::vector<std::unique_ptr<StorageMapping>> map_segments(StorageBackend& disk) {
  std::vector<std::unique_ptr<StorageMapping>> mappings;
  const auto entries = disk.list().value();
  for (const FileEntry& entry : entries) {
    const auto file = disk.open(entry.name, OpenMode::read);
    const std::uint64_t size = file ? (*file)->size().value() : 0;
    if (!entry.name.ends_with(".log") || size == 0) continue;
    mappings.push_back((*file)->map(size, MapMode::read).value());
    (void)mappings.back()->populate({0}, {size});  // the writer may have shortened it since
  }
  return mappings;
}

}  // namespace varve::test
