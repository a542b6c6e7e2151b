#include "record_printer.hpp"

#include <unistd.h>

#include "cli/common_flags.hpp"
#include "json/json_writer.hpp"

namespace varve::cli {

void add_print_flags(Command& command, PrintOptions& options) {
  const auto [json, keys] = add_output_format(command, options.lines);
  const auto set_format = [&options](const std::string& text) -> Result<void> {
    if (text == "json") {
      options.lines.json = true;
      return {};
    }
    Result<RecordFormat> format = RecordFormat::parse(text);
    if (!format) return format.error();
    options.format = *std::move(format);
    return {};
  };
  command
      .option("--format", "FORMAT", set_format,
              "Print each record like '%p %o %k=%v\\n'. Fields: %t topic, %p partition, %o offset, "
              "%k key, %v or %s value, %K and %V their sizes, %h headers, %T time in milliseconds. "
              "Modifiers: %v{hex}, %v{base64}, %v{json}, %T{iso}, %h{%k:%v;}")
      .excludes(json)
      .excludes(keys);
}

RecordPrinter::RecordPrinter(const PrintOptions& options, Output& output)
    : options_(options), output_(output), terminal_(is_terminal(STDOUT_FILENO)) {}

void RecordPrinter::print(std::string_view topic, std::int32_t partition, std::int64_t offset,
                          const Record& record) {
  ++printed_;
  if (options_.format) {
    text_.clear();
    options_.format->append(text_, {topic, partition, offset, record, printed_}, terminal_);
    output_.raw(text_);
  } else if (options_.lines.json) {
    text_ = R"({"topic":)";
    json_form::write_data(text_, bytes(topic));
    json_form::write_integer(text_, R"(,"partition":)", partition);
    json_form::write_integer(text_, R"(,"offset":)", offset);
    text_ += ',';
    json_form::write_fields(text_, record);
    text_ += '}';
    output_.line(text_);
  } else {
    format_record_line(options_.lines, record.key, record.value, text_);
    output_.line(text_);
  }
}

}  // namespace varve::cli
