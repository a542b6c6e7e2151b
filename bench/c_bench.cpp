// The C API beside the C++ API that it wraps, with records of 100 bytes and Ack::os.
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include <varve/c.h>
#include <varve/log.hpp>

#include "support/files.hpp"
#include "support/payload.hpp"

namespace {

using namespace bench;

constexpr std::size_t batch_records = 100;

class ThroughC {
 public:
  explicit ThroughC(const Directory& directory) {
    require(varve_open(directory.path().c_str(), nullptr, &log_) == VARVE_OK, "cannot open");
  }
  ThroughC(const ThroughC&) = delete;
  ThroughC& operator=(const ThroughC&) = delete;
  ~ThroughC() { varve_close(log_); }

  std::uint64_t append(std::string_view value) {
    varve_record record{};
    record.value = {value.data(), value.size()};
    return append(&record, 1);
  }

  std::uint64_t append_batch(const Payload& payload, std::uint64_t number) {
    for (varve_record& record : batch_) record.value = {payload(number++).data(), payload.bytes()};
    return append(batch_.data(), batch_.size());
  }

  void sync() { require(varve_sync(log_) == VARVE_OK, "cannot sync"); }

  std::uint64_t scan(const Payload& payload) const {
    varve_reader* reader = nullptr;
    require(varve_reader_open(log_, 0, 0, &reader) == VARVE_OK, "cannot read");
    std::uint64_t number = 0;
    for (const varve_record_view* record = nullptr; varve_reader_next(reader, 0, &record) == 0;)
      payload.check(number++, {static_cast<const char*>(record->value.data), record->value.size});
    varve_reader_close(reader);
    return number;
  }

 private:
  std::uint64_t append(const varve_record* records, std::size_t count) {
    std::uint64_t offset = 0;
    require(varve_append(log_, records, count, VARVE_ACK_OS, &offset) == 0, "cannot append");
    return offset;
  }

  varve_log* log_ = nullptr;
  std::vector<varve_record> batch_{batch_records};
};

class ThroughCpp {
 public:
  explicit ThroughCpp(const Directory& directory)
      : log_(varve::Log::open(directory.path()).value()) {}

  std::uint64_t append(std::string_view value) {
    return log_.append({.value = varve::bytes(value)}, {varve::Ack::os}).value().value;
  }

  std::uint64_t append_batch(const Payload& payload, std::uint64_t number) {
    for (varve::Record& record : batch_) record.value = varve::bytes(payload(number++));
    return log_.append(batch_, {varve::Ack::os}).value().begin.value;
  }

  void sync() { log_.sync().value(); }

  std::uint64_t scan(const Payload& payload) const {
    varve::Reader reader = log_.reader({0});
    std::uint64_t number = 0;
    for (const varve::RecordView& record : reader)
      payload.check(number++, varve::text(*record.value));
    return number;
  }

 private:
  varve::Log log_;
  std::vector<varve::Record> batch_{batch_records};
};

constexpr std::uint64_t warm_up = 20'000;
std::uint64_t records() { return scaled(900'000); }

template <class Api>
void append(Sample& sample, bool batched) {
  const Directory directory;
  const Payload payload(100);
  Api api(directory);
  std::uint64_t number = 0;
  const auto append_until = [&](std::uint64_t end) {
    for (; batched && number < end; number += batch_records)
      require(api.append_batch(payload, number) == number, "wrong offset");
    for (; number < end; ++number) require(api.append(payload(number)) == number, "wrong offset");
  };
  append_until(warm_up);
  sample.time(records(), [&] { append_until(warm_up + records()); });
}

template <class Api>
void scan(Sample& sample) {
  const Directory directory;
  const Payload payload(100);
  Api api(directory);
  const std::uint64_t count = records();
  for (std::uint64_t number = 0; number < count; ++number) api.append(payload(number));
  api.sync();
  const auto scan_all = [&] { require(api.scan(payload) == count, "records are missing"); };
  scan_all();
  sample.time(count, scan_all);
}

const Registration samples([] {
  add("c/append/c", [](Sample& sample) { append<ThroughC>(sample, false); });
  add("c/append/cpp", [](Sample& sample) { append<ThroughCpp>(sample, false); });
  add("c/batch/c", [](Sample& sample) { append<ThroughC>(sample, true); });
  add("c/batch/cpp", [](Sample& sample) { append<ThroughCpp>(sample, true); });
  add("c/scan/c", scan<ThroughC>);
  add("c/scan/cpp", scan<ThroughCpp>);
});

}  // namespace
