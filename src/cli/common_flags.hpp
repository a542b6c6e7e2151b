// Flags that several commands share, so that they have the same names, forms and help.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string_view>

#include "command_line.hpp"
#include "parse.hpp"
#include "record_input.hpp"
#include "record_output.hpp"
#include "varve/cipher.hpp"

namespace varve::cli {

void add_directory(Command& command, std::filesystem::path& directory);
Flag add_json(Command& command, bool& json);

// --key-separator, --raw, --json and --max-record-bytes.
void add_input_format(Command& command, InputFormat& format);

// --json and --keys.
std::pair<Flag, Flag> add_output_format(Command& command, OutputFormat& format);

// Rounds up to whole pages.
Result<std::uint32_t> parse_segment_bytes(std::string_view text);

// parse_place() at the current time. Unless the local zone is UTC, a time of day needs its zone.
Result<Place> read_place(std::string_view text);

// The same for a command that deletes. A date needs its zone too, and "-1M" is refused.
Result<Place> read_place_to_delete(std::string_view text);

// The position after an offset or a time. Refuses a day, which does not say whether it is included.
Result<Place> read_place_after(std::string_view text);

// --by. The present value of `kind` is the default.
Flag add_time_kind(Command& command, TimeKind& kind);

Flag add_key_file(Command& command, std::shared_ptr<const Cipher>& cipher);

}  // namespace varve::cli
