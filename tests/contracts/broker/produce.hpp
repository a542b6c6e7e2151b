// Appends through each call of a Producer, with each form of text or bytes.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <istream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/batch.hpp"
#include "varve/stream/producer.hpp"

namespace varve::test {

inline std::string take_word(std::istream& words) {
  std::string word;
  words >> word;
  return word;
}

// "-" is absent. Otherwise hexadecimal digits follow an "x".
inline std::optional<std::string> decode(const std::string& word) {
  if (word == "-") return std::nullopt;
  std::string decoded;
  for (std::size_t at = 1; at < word.size(); at += 2)
    decoded += static_cast<char>(std::stoi(word.substr(at, 2), nullptr, 16));
  return decoded;
}

struct ProducerCall {
  stream::Producer& producer;
  std::string topic;
  std::string name;

  void operator()(const AnyRecord& record) const {
    if (name == "append") {
      producer.append(topic, record).value();
    } else if (name == "append_batch") {
      const std::vector<Record> records{record.view()};
      producer.append_batch(topic, records).value();
    } else if (name == "append_async") {
      producer.append_async(topic, record, {}).value();
    } else {
      producer.send(topic, record).value();
    }
    producer.flush().value();
  }
};

// KEY VALUE NANOSECONDS|- [HEADER_NAME HEADER_VALUE]..
template <class Convert>
void append_converted(const ProducerCall& call, std::istream& words, Convert convert) {
  std::deque<std::string> texts;
  std::deque<decltype(convert(texts.front()))> converted;
  const auto take_field = [&]() -> BytesField {
    const auto given = decode(take_word(words));
    if (!given) return std::nullopt;
    return converted.emplace_back(convert(texts.emplace_back(*given)));
  };
  Record record;
  record.key = take_field();
  record.value = take_field();
  if (const std::string time = take_word(words); time != "-")
    record.timestamp =
        std::chrono::sys_time<std::chrono::nanoseconds>(std::chrono::nanoseconds(std::stoll(time)));
  std::vector<Header> headers;
  for (std::string name; words >> name;) {
    const std::string& kept = texts.emplace_back(decode(name).value());
    headers.push_back({kept, take_field()});
  }
  record.headers = headers;
  call(record);
}

// Returns false if it does not compile.
template <class Array>
bool append_array(const ProducerCall& call, Array& array) {
  if constexpr (requires { AnyRecord{.value = array}; }) {
    call({.value = array});
    return true;
  }
  return false;
}

// TOPIC CALL FORM, and what that form takes. Returns false if it does not compile.
inline bool produce(stream::Producer& producer, std::istream& words) {
  const ProducerCall call{producer, take_word(words), take_word(words)};
  const std::string form = take_word(words);
  using Text = const std::string&;
  if (form == "string") append_converted(call, words, [](Text one) { return one; });
  if (form == "string_view")
    append_converted(call, words, [](Text one) { return std::string_view(one); });
  if (form == "pointer") append_converted(call, words, [](Text one) { return one.c_str(); });
  if (form == "Bytes") append_converted(call, words, [](Text one) { return bytes(one); });
  if (form == "vector") {
    append_converted(call, words,
                     [](Text one) { return std::vector<std::uint8_t>(one.begin(), one.end()); });
  }
  if (form == "temporaries") {
    Batch batch;
    for (std::string word; words >> word;) batch.add({.value = decode(word).value()});
    producer.append_batch(call.topic, batch).value();
  }
  if (form == "array") {
    char array[8]{};
    decode(take_word(words)).value().copy(array, sizeof array);
    return append_array(call, array);
  }
  if (form == "addresses") {
    std::vector<const char*> pointers{"order-1", "paid by card"};
    return append_array(call, pointers);
  }
  return true;
}

}  // namespace varve::test
