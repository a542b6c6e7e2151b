// Appends: checks the caller's records and passes them on without copying their bytes.
#include "c/append.hpp"

#include <chrono>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "c/completions.hpp"
#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/status.hpp"
#include "varve/detail/base/thread_buffer.hpp"

namespace varve::inline v0::c {
namespace {

// What is wrong with the record, or null.
[[gnu::always_inline]] inline const char* fault_of(const varve_record& record) {
  if (!is_valid(record.key) || !is_valid(record.value))
    return "its key or value has a size but no data";
  if (record.flags > VARVE_RECORD_HAS_TIMESTAMP) return "it has unknown flags; zero it before use";
  if (record.flags == 0 && record.timestamp_ms != 0)
    return "it has a timestamp; also set VARVE_RECORD_HAS_TIMESTAMP in its flags";
  if (record.header_count == 0) return nullptr;
  if (record.headers == nullptr) return "it has a header_count but no headers";
  for (const varve_header& header : std::span(record.headers, record.header_count))
    if (!is_valid(header.name) || !is_valid(header.value)) return "a header has a size but no data";
  return nullptr;
}

[[gnu::cold]] int refuse_record(std::size_t index, const char* fault) {
  return fail(Error(Errc::invalid_argument, "record " + std::to_string(index) + ": " + fault));
}

[[gnu::always_inline]] inline void convert(const varve_record& from, Record& to) {
  to.key = to_bytes(from.key);
  to.value = to_bytes(from.value);
  if (from.flags != 0) to.timestamp = Timestamp(std::chrono::milliseconds(from.timestamp_ms));
}

// One record without headers, which needs no buffer.
int append_plain(Log& log, const varve_record& from, Ack ack, uint64_t* first_offset) {
  if (const char* fault = fault_of(from)) return refuse_record(0, fault);
  Record record;
  convert(from, record);
  const auto offset = log.append(record, {.ack = ack});
  if (offset && first_offset != nullptr) *first_offset = offset->value;
  return status_of(offset);
}

// `headers` has room for all of them, so that the records' spans stay valid.
void convert_headers(std::span<const varve_record> from, std::span<Record> to,
                     std::vector<Header>& headers) {
  for (std::size_t i = 0; i < from.size(); ++i) {
    for (const varve_header& header : std::span(from[i].headers, from[i].header_count))
      headers.push_back({text(to_bytes(header.name).value_or(Bytes())), to_bytes(header.value)});
    to[i].headers = std::span(headers).last(from[i].header_count);
  }
}

// Returns the status of `use`, which borrows the converted records.
template <class Use>
int with_records(std::span<const varve_record> from, Use use) {
  detail::ThreadBuffer<std::vector<Record>> records;
  records->clear();
  records->reserve(from.size());
  std::size_t header_count = 0;
  for (const varve_record& record : from) {
    if (const char* fault = fault_of(record)) return refuse_record(records->size(), fault);
    convert(record, records->emplace_back());
    header_count += record.header_count;
  }
  detail::ThreadBuffer<std::vector<Header>> headers;
  if (header_count != 0) {
    headers->clear();
    headers->reserve(header_count);
    convert_headers(from, *records, *headers);
  }
  return use(std::span<const Record>(*records));
}

[[gnu::noinline]] int append_batch(Log& log, std::span<const varve_record> from,
                                   const AppendOptions& options, uint64_t* first_offset) {
  return with_records(from, [&](std::span<const Record> records) {
    const auto offsets = log.append(records, options);
    if (offsets && first_offset != nullptr) *first_offset = offsets->begin.value;
    return status_of(offsets);
  });
}

[[gnu::always_inline]] inline int convert_ack(int from, Ack& to) {
  to = from == VARVE_ACK_OS ? Ack::os : Ack::disk;
  if (from == VARVE_ACK_DISK || from == VARVE_ACK_OS) return VARVE_OK;
  return fail(VARVE_ERROR_INVALID_ARGUMENT,
              "invalid argument: ack must be VARVE_ACK_DISK or VARVE_ACK_OS");
}

int convert_options(const varve_append_options* from, AppendOptions& to) {
  using std::chrono::milliseconds;
  if (from == nullptr) return VARVE_OK;
  if (from->flags > (VARVE_EXPECT_END | VARVE_EXPECT_EPOCH))
    return fail(VARVE_ERROR_INVALID_ARGUMENT,
                "invalid argument: the options have unknown flags; zero them before use");
  if ((from->flags & VARVE_EXPECT_END) != 0) to.expected_end = Offset{from->expected_end};
  if ((from->flags & VARVE_EXPECT_EPOCH) != 0) to.expected_epoch = Epoch{from->expected_epoch};
  if ((from->expected_end != 0 && !to.expected_end) ||
      (from->expected_epoch != 0 && !to.expected_epoch))
    return fail(VARVE_ERROR_INVALID_ARGUMENT,
                "invalid argument: set VARVE_EXPECT_END or VARVE_EXPECT_EPOCH in flags for each "
                "expected value");
  to.room_timeout =
      from->room_timeout_ms < 0 ? milliseconds::max() : milliseconds(from->room_timeout_ms);
  return convert_ack(from->ack, to.ack.emplace());
}

int start_append(Log& log, std::span<const varve_record> from, const varve_append_options* options,
                 SubmitHandler done) {
  AppendOptions converted;
  if (const int status = convert_options(options, converted)) return status;
  return with_records(from, [&](std::span<const Record> records) {
    return status_of(log.append_async(records, converted, std::move(done)));
  });
}

}  // namespace

int append_through(const AppendCall& append, std::span<const varve_record> from,
                   const varve_append_options* options, uint64_t* first_offset) {
  AppendOptions converted;
  if (const int status = convert_options(options, converted)) return status;
  return with_records(from, [&](std::span<const Record> records) {
    const auto offsets = append(records, converted);
    if (offsets && first_offset != nullptr) *first_offset = offsets->begin.value;
    return status_of(offsets);
  });
}

}  // namespace varve::inline v0::c

VARVE_C_EXPORT int varve_append(varve_log* log, const varve_record* records, size_t count, int ack,
                                uint64_t* first_offset) {
  namespace c = varve::c;
  if (log == nullptr || records == nullptr) return c::fail_null(__func__, "log and records");
  varve::Ack level{};
  if (const int status = c::convert_ack(ack, level)) return status;
  return c::shielded([&] {
    if (count == 1 && records->header_count == 0)
      return c::append_plain(log->log, *records, level, first_offset);
    return c::append_batch(log->log, {records, count}, {.ack = level}, first_offset);
  });
}

VARVE_C_EXPORT int varve_append_with(varve_log* log, const varve_record* records, size_t count,
                                     const varve_append_options* options, uint64_t* first_offset) {
  namespace c = varve::c;
  if (log == nullptr || records == nullptr) return c::fail_null(__func__, "log and records");
  varve::AppendOptions converted;
  if (const int status = c::convert_options(options, converted)) return status;
  return c::shielded([&] {
    return c::append_batch(log->log, {records, count}, converted, first_offset);
  });
}

VARVE_C_EXPORT int varve_append_async(varve_log* log, const varve_record* records, size_t count,
                                      const varve_append_options* options,
                                      varve_append_handler done, void* context) {
  namespace c = varve::c;
  if (log == nullptr || records == nullptr) return c::fail_null(__func__, "log and records");
  return c::shielded([&] {
    varve::SubmitHandler handler;
    if (done != nullptr) {
      handler = [done, context](const varve::Result<varve::OffsetRange>& offsets) {
        done(context, c::status_of(offsets), offsets ? offsets->begin.value : 0);
      };
    }
    return c::start_append(log->log, {records, count}, options, std::move(handler));
  });
}

VARVE_C_EXPORT int varve_completions_append(varve_completions* completions, uint64_t tag,
                                            varve_log* log, const varve_record* records,
                                            size_t count, const varve_append_options* options) {
  namespace c = varve::c;
  if (completions == nullptr || log == nullptr || records == nullptr)
    return c::fail_null(__func__, "completions, log and records");
  return c::shielded([&] {
    return c::start_append(log->log, {records, count}, options, completions->append_handler(tag));
  });
}
