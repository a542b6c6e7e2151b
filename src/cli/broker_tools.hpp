// What the commands on a log need of the broker: backup, restore, verify and salvage for a whole
// broker, and the codec of its partitions. split/log_program.cpp has stand-ins that load it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "command_line.hpp"
#include "commands.hpp"

namespace varve::cli {

enum class CopyPurpose : std::uint8_t { backup, restore };

// These return nullopt if the directory is not a broker's, or if this build has no broker.
std::optional<Exit> copy_if_broker(const CopyCommand& command, CopyPurpose purpose);
std::optional<Exit> verify_if_broker(const LookCommand& command);
std::optional<Exit> salvage_if_broker(const SalvageCommand& command);

// Also says what the copy lacks. Only in a build with a broker.
Exit print_broker_copy(const CopyCommand& command, std::uint64_t logs, std::uint64_t size_bytes,
                       std::optional<std::uint64_t> received_bytes = {});

// stream::batch_codec(), or null if this build has no broker. It lives as long as the program.
extern "C" [[gnu::visibility("default")]] const Codec* varve_partition_codec();

// These add the flags for brokers and clusters, and the action.
void on_backup(Command& command, CopyCommand& copy);
void on_restore(Command& command, CopyCommand& copy);

}  // namespace varve::cli
