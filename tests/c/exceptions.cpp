// No exception crosses the C API: each allocation of each call fails in turn.
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <iostream>
#include <stdexcept>
#include <string>
#include <string_view>

#include <varve/c.h>

#include "support/shortage.hpp"

namespace {

void check(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what + "; last error: " + varve_last_error());
}

// Repeats the call with memory that runs out later each time, until that no longer stops it.
// Returns how often it did.
template <class Call>
std::uint64_t starve(const char* name, int expected, Call call) {
  for (std::uint64_t after = 0;; ++after) {
    varve::test::Shortage shortage(after, 1);
    const int status = call();
    shortage.end();
    if (status == expected) return after;
    check(status == -ENOMEM && shortage.struck(), name + (" returned " + std::to_string(status)));
  }
}

void copy_results(const varve_log* log, const std::string& directory) {
  const varve_record_view* record = nullptr;
  starve("read_one", 0, [&] { return varve_read_one(log, 0, &record); });
  varve_record_free(record);

  const varve_named_log named{"log", log};
  const varve_metrics* metrics = nullptr;
  starve("metrics", 0, [&] { return varve_metrics_collect(&named, 1, &metrics); });
  varve_metrics_free(metrics);

  const varve_verify_report* report = nullptr;
  starve("verify", 0, [&] { return varve_verify(directory.c_str(), &report); });
  varve_verify_report_free(report);

  const int refused = varve_read_one(log, 99, &record);
  const varve_error* error = nullptr;
  varve::test::Shortage shortage(0, 1);
  const int taken = varve_error_take(refused, &error);
  shortage.end();
  check(taken == VARVE_ERROR_OFFSET_OUT_OF_RANGE && error->available_offsets == nullptr &&
            std::string_view(error->message).starts_with("no memory"),
        "an error that cannot be copied keeps its status");
  varve_error_free(error);
}

void run(const std::string& directory) {
  const char* const settings[] = {"segment_bytes=16384", nullptr};
  const varve_header header{{"name", 4}, {"value", 5}};
  const varve_record record{{}, {"value", 5}, &header, 1, 0, 0};
  varve_log* log = nullptr;
  varve_reader* reader = nullptr;
  const varve_record_view* view = nullptr;
  std::uint64_t offset = 0;

  check(starve("open", 0, [&] { return varve_open(directory.c_str(), settings, &log); }) > 0,
        "open allocates");
  for (int i = 0; i < 3; ++i)
    starve("append", 0, [&] { return varve_append(log, &record, 1, VARVE_ACK_DISK, nullptr); });
  starve("sync", 0, [&] { return varve_sync(log); });
  starve("reader_open", 0, [&] { return varve_reader_open(log, 0, 0, &reader); });
  check(starve("next", 0, [&] { return varve_reader_next(reader, 0, &view); }) > 0,
        "next allocates");
  check(view->offset == 0 && view->header_count == 1, "a failed read skips no record");
  const varve_record_block* block = nullptr;
  check(starve("block", 0, [&] { return varve_reader_next_block(reader, 2, 999, &block); }) > 0,
        "a block allocates");
  check(block->count == 2 && block->offsets[0] == 1, "a failed block skips no record");
  starve("wait", 0, [&] { return varve_wait_readable(log, 0, 0, 0); });
  starve("find_time", 0, [&] { return varve_find_time(log, 0, &offset); });
  starve("pin_set", 0, [&] { return varve_pin_set(log, "a name that is allocated", 1, 0); });
  starve("pin_get", 0, [&] { return varve_pin_get(log, "a name that is allocated", &offset); });

  varve_pins* pins = nullptr;
  starve("pins", 0, [&] { return varve_log_pins(log, &pins); });
  varve_pins_free(pins);
  copy_results(log, directory);

  const auto thrower = [](void*, const varve_pin*) { throw std::logic_error("from the visitor"); };
  starve("pin_list", VARVE_ERROR_INTERNAL, [&] { return varve_pin_list(log, thrower, nullptr); });
  check(std::string_view(varve_last_error()) == "from the visitor", "the exception's message");

  varve_options* options = nullptr;
  varve_checkpoint* checkpoint = nullptr;
  starve("options_new", 0, [&] { return varve_options_new(&options); });
  varve_options_free(options);
  starve("checkpoint_open", VARVE_NOT_FOUND,
         [&] { return varve_checkpoint_open(log, &checkpoint); });

  starve("pin_remove", 0, [&] { return varve_pin_remove(log, "a name that is allocated"); });
  starve("a refusal", VARVE_ERROR_OFFSET_OUT_OF_RANGE,
         [&] { return varve_truncate_suffix(log, 99); });
  starve("truncate_prefix", 0, [&] { return varve_truncate_prefix(log, 1); });
  varve_reader_close(reader);

  varve::test::Shortage shortage(0, 1);
  const int closed = varve_close(log);
  shortage.end();
  check(closed == -ENOMEM || closed == VARVE_OK, "close");
  check(varve_open(directory.c_str(), settings, &log) == VARVE_OK, "a failed close unlocks");
  check(varve_end_offset(log) >= 3 && varve_close(log) == VARVE_OK, "the records are kept");
}

}  // namespace

int main() try {
  const std::string directory = "exceptions-log";
  std::filesystem::remove_all(directory);
  run(directory);
  std::filesystem::remove_all(directory);
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
