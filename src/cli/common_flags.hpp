// Flags that several commands share, so that they have the same names, forms and help.
#pragma once

#include <filesystem>
#include <string_view>

#include "command_line.hpp"
#include "parse.hpp"
#include "readings.hpp"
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

// place_readings() at the current time.
Readings current_place_readings(std::string_view text);

// parse_place() of the first reading at the current time. Warns if that reading is not
// conventional, or if it assumed UTC and the local zone is another.
Result<Place> read_place(std::string_view text);

void add_key_file(Command& command, std::shared_ptr<const Cipher>& cipher);

}  // namespace varve::cli
