// The program that has only the commands on a log. It loads the one with every command for all else.
#include <dlfcn.h>
#include <sys/auxv.h>

#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <vector>

#include <fmt/format.h>

#include "cli/broker_tools.hpp"
#include "cli/program.hpp"
#include "hand_over.hpp"
#include "varve/stream/codec.hpp"

namespace varve::cli {
namespace {

// The library stays loaded.
template <class Function>
Result<Function*> load_function(const char* library, const char* name) {
  void* const loaded = ::dlopen(library, RTLD_LAZY | RTLD_LOCAL);
  void* const function = loaded != nullptr ? ::dlsym(loaded, name) : nullptr;
  if (function != nullptr) return reinterpret_cast<Function*>(function);
  const char* const advice =
      ::getauxval(AT_SECURE) != 0
          ? "a program with file capabilities or setuid loads only the system's libraries, so "
            "remove them and use systemd's AmbientCapabilities= instead"
          : "install varve with all its files. If that one is there, 'ldd' on it names the library "
            "that is missing";
  return Error(std::error_code(ELIBACC, std::generic_category()),
               fmt::format("this call needs {}; {}", library, advice));
}

int run_in(const char* library, int argc, char** argv) {
  const auto program = load_function<decltype(varve_run_command)>(library, "varve_run_command");
  return program.has_value() ? (*program)(argc, argv) : static_cast<int>(fail(program.error()));
}

[[noreturn]] Exit hand_over_to_broker() { throw HandOver{VARVE_CLI_LIBRARY}; }

// Only the broker can tell what any other directory is.
std::optional<Exit> hand_over_unless_log(const std::filesystem::path& directory) {
  std::error_code ignored;
  if (!std::filesystem::exists(directory / "MANIFEST", ignored)) hand_over_to_broker();
  return std::nullopt;
}

// A partition's log looks like any other until one of its batches is read.
class LoadedPartitionCodec final : public Codec {
 public:
  CodecId id() const noexcept override { return stream::batch_codec_id; }
  Levels levels() const noexcept override { return {}; }
  bool can_compress() const noexcept override { return false; }
  bool encodes_gaps() const noexcept override { return true; }
  std::size_t compressed_bytes_max(std::size_t size) const noexcept override { return size; }
  Result<std::size_t> compress(Bytes, std::span<std::byte>, int) const override {
    return Error(Errc::invalid_argument, "the codec of a partition cannot compress");
  }

  Result<std::optional<std::size_t>> decompress(Bytes in, std::span<std::byte> out) const override {
    static const auto codec =
        load_function<decltype(varve_partition_codec)>(VARVE_CLI_LIBRARY, "varve_partition_codec");
    if (!codec.has_value()) return codec.error();
    auto size = (*codec)()->decompress(in, out);
    if (size.has_value()) return size;
    // In a static build the library has its own copy of the core, whose codes differ from ours.
    const std::error_code code = size.error().code();
    if (std::string_view(code.category().name()) != error_category().name()) return size;
    return Error(static_cast<Errc>(code.value()), size.error().context());
  }
};

}  // namespace

std::optional<Exit> copy_if_broker(const CopyCommand& command, CopyPurpose /*purpose*/) {
  return hand_over_unless_log(command.from);
}

std::optional<Exit> verify_if_broker(const LookCommand& command) {
  return hand_over_unless_log(command.directory);
}

std::optional<Exit> salvage_if_broker(const SalvageCommand& command) {
  return hand_over_unless_log(command.directory);
}

const Codec* varve_partition_codec() {
  static const LoadedPartitionCodec codec;
  return &codec;
}

void on_backup(Command& command, CopyCommand& copy) {
  command.on_unparsed(hand_over_to_broker);
  // Without TO, a profile or a variable may name a broker.
  command.on_run([&copy] { return copy.to.empty() ? hand_over_to_broker() : run_backup(copy); });
}

void on_restore(Command& command, CopyCommand& copy) {
  command.on_unparsed(hand_over_to_broker);
  command.on_run([&copy] { return run_restore(copy); });
}

int varve_run_command(int argc, char** argv) {
  std::vector<CommandEntry> entries = log_commands();
  entries.push_back({"bench", add_bench_command});
  const CommandEntry* const named = named_entry(entries, argc, argv);
  const char* library = VARVE_CLI_LIBRARY;
  try {
    if (named != nullptr) return static_cast<int>(run_entries({named, 1}, argc, argv));
  } catch (const HandOver& larger) {
    library = larger.library;
  }
  return run_in(library, argc, argv);
}

}  // namespace varve::cli
