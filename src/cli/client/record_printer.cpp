#include "record_printer.hpp"

#include <unistd.h>

#include <utility>

#include "cli/common_flags.hpp"
#include "json/json_writer.hpp"

namespace varve::cli {
namespace {

// librdkafka returns a header's name as a C string, but stores its value right after the whole name.
std::size_t distance_to_value(const char* name, const void* value) {
  return reinterpret_cast<std::uintptr_t>(value) - reinterpret_cast<std::uintptr_t>(name) - 1;
}

bool stores_value_after_name() {
  const Owned<rd_kafka_headers_t, rd_kafka_headers_destroy> list(rd_kafka_headers_new(1));
  rd_kafka_header_add(list.get(), "a\0b", 3, "c", 1);
  const char* name = nullptr;
  const void* value = nullptr;
  std::size_t size = 0;
  rd_kafka_header_get_all(list.get(), 0, &name, &value, &size);
  return distance_to_value(name, value) == 3;
}

// A name may have null bytes.
std::string_view whole_header_name(const char* name, const void* value) {
  static const bool has_size = stores_value_after_name();
  if (!has_size || value == nullptr) return name;
  return {name, distance_to_value(name, value)};
}

}  // namespace

Record record_of(const rd_kafka_message_t& message, std::vector<Header>& headers) {
  const auto field = [](const void* data, std::size_t size) -> std::optional<Bytes> {
    if (data == nullptr) return std::nullopt;
    return Bytes(static_cast<const std::byte*>(data), size);
  };
  headers.clear();
  if (rd_kafka_headers_t* list = nullptr;
      rd_kafka_message_headers(&message, &list) == RD_KAFKA_RESP_ERR_NO_ERROR) {
    const char* name = nullptr;
    const void* value = nullptr;
    std::size_t size = 0;
    while (rd_kafka_header_get_all(list, headers.size(), &name, &value, &size) ==
           RD_KAFKA_RESP_ERR_NO_ERROR)
      headers.push_back({whole_header_name(name, value), field(value, size)});
  }
  Record record{field(message.key, message.key_len), field(message.payload, message.len), headers};
  rd_kafka_timestamp_type_t type{};
  if (const std::int64_t time = rd_kafka_message_timestamp(&message, &type);
      type != RD_KAFKA_TIMESTAMP_NOT_AVAILABLE)
    record.timestamp = Timestamp(std::chrono::milliseconds(time));
  return record;
}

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
    if (held_.empty() && !(record.key && split_topics_.contains(topic)))
      output_.line(text_);
    else if (held_all_)
      held_all_ = held_.add({std::string(topic), partition}, record, text_);
  } else {
    format_record_line(options_.lines, record.key, record.value, text_);
    output_.line(text_);
  }
}

void RecordPrinter::keep_order_of_keys(const PartitionOffsets& partitions) {
  std::string_view previous;
  for (const auto& [id, offset] : partitions)
    if (std::exchange(previous, id.topic) == id.topic) split_topics_.insert(id.topic);
}

Result<void> RecordPrinter::finish() { return held_all_ ? held_.print(output_) : held_all_; }

}  // namespace varve::cli
