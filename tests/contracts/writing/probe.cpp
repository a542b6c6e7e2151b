// Writes to a log through one interface of C++ or C: probe DIRECTORY INTERFACE.
//
// Each line of the input is a request, whose data is "=" and hexadecimal digits, or "-" if absent.
// The answer is "stored", or why not. A call that does not compile is left out, and says so.
#include <algorithm>
#include <chrono>
#include <future>
#include <iostream>
#include <iterator>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "forms.hpp"
#include "varve/c.h"
#include "varve/log.hpp"

namespace varve::test {
namespace {

using Data = std::optional<std::string>;
using Words = std::vector<std::string>;

const Error does_not_compile(Errc::invalid_argument, "it does not compile");

Data data_of(const std::string& word) {
  if (word == "-") return std::nullopt;
  std::string data;
  for (std::size_t at = 1; at < word.size(); at += 2)
    data += static_cast<char>(std::stoi(word.substr(at, 2), nullptr, 16));
  return data;
}

// Of the request "append FORM KEY VALUE [NAME VALUE].."
struct Given {
  explicit Given(const Words& words) : key(data_of(words.at(2))), value(data_of(words.at(3))) {
    for (std::size_t at = 4; at < words.size(); at += 2)
      headers.emplace_back(*data_of(words[at]), data_of(words.at(at + 1)));
  }

  Data key;
  Data value;
  std::vector<std::pair<std::string, Data>> headers;
};

// Returns call(arguments...), which must name its result's type so that a wrong call is seen.
template <class Call, class... Arguments>
Result<void> attempt(const Call& call, Arguments&&... arguments) {
  if constexpr (std::is_invocable_v<Call, Arguments...>) {
    const auto result = call(std::forward<Arguments>(arguments)...);
    return result ? Result<void>() : result.error();
  } else {
    return does_not_compile;
  }
}

#define VARVE_CALL(parameters, ...) [&] parameters -> decltype(__VA_ARGS__) { return __VA_ARGS__; }

// An interface has `plain` for a value, a key and a value or a vector of records, and `braced`.
struct Append {
  Result<void> plain(auto&... given) {
    return attempt(VARVE_CALL((auto&... all), log.append(all...)), given...);
  }
  Result<void> braced(auto&... given) {
    return attempt(VARVE_CALL((auto& key, auto& value, auto& headers, auto& time),
                              log.append({key, value, headers, time})),
                   given...);
  }

  Log& log;
};

struct AppendAsync {
  Result<void> plain(auto&... given) {
    return awaited(
        attempt(VARVE_CALL((auto&... all), log.append_async(all..., {}, done)), given...));
  }
  Result<void> braced(auto&... given) {
    return awaited(attempt(VARVE_CALL((auto& key, auto& value, auto& headers, auto& time),
                                      log.append_async({key, value, headers, time}, {}, done)),
                           given...));
  }
  Result<void> awaited(const Result<void>& started) {
    return started ? outcome.get_future().get() : started;
  }

  Log& log;
  std::promise<Result<void>> outcome{};
  SubmitHandler done = [this](const Result<OffsetRange>& offsets) {
    outcome.set_value(offsets ? Result<void>() : offsets.error());
  };
};

struct InBatch {
  Result<void> plain(auto&... given) {
    return attempt(VARVE_CALL((auto&... all), log.append(Batch().add(all...))), given...);
  }
  Result<void> braced(auto&... given) {
    return attempt(VARVE_CALL((auto& key, auto& value, auto& headers, auto& time),
                              log.append(Batch().add({key, value, headers, time}))),
                   given...);
  }

  Log& log;
};

template <class Value>
Result<void> add_header(std::vector<Header>& headers, const std::string& name, const Value& value) {
  if constexpr (requires { Header{name, value}; }) {
    headers.push_back({name, value});
    return {};
  } else {
    return does_not_compile;
  }
}

// Uses the shortest call that fits the record.
template <class Interface, class Form>
Result<void> append_as(Interface& to, const Given& given, Form (*make)(const std::string&)) {
  const auto formed = [&](const Data& data) {
    return data ? std::optional(make(*data)) : std::nullopt;
  };
  const auto key = formed(given.key);
  const auto value = formed(given.value);
  if (value && given.headers.empty()) return key ? to.plain(*key, *value) : to.plain(*value);
  std::vector<std::optional<Form>> values;
  values.reserve(given.headers.size());
  std::vector<Header> headers;
  for (const auto& [name, data] : given.headers)
    if (auto added = add_header(headers, name, values.emplace_back(formed(data))); !added)
      return added;
  return to.braced(key, value, headers, std::nullopt);
}

template <class Records, class Interface>
Result<void> append_temporaries(Interface& to, const Words& words) {
  Records records;
  if constexpr (requires { records.push_back({.value = bytes(std::string())}); }) {
    for (const std::string& word : std::span(words).subspan(1))
      records.push_back({.value = bytes(*data_of(word))});
    if constexpr (std::is_same_v<Records, Batch>)
      return Append{to.log}.plain(records);
    else
      return to.plain(records);
  } else {
    return does_not_compile;
  }
}

template <class Interface, class Records = std::vector<Record>>
Result<void> serve(Log& log, const Words& words) {
  Interface to{log};
  const std::string& request = words.at(0);
  if (request == "append")
    return with_form(words.at(1), [&](auto make) { return append_as(to, Given(words), make); });
  if (request == "temporaries") return append_temporaries<Records>(to, words);
  if (request == "array") {
    struct {
      char packet[8];
      char next[8];
    } message{{}, "secret"};
    data_of(words.at(1))->copy(message.packet, sizeof message.packet);
    return to.plain(message.packet);
  }
  if (request == "addresses") {
    const char* pointers[] = {words.at(1).c_str(), words.at(2).c_str()};
    const Result<void> stored = to.plain(pointers);
    return stored ? stored : to.plain(words);
  }
  const std::chrono::sys_time<std::chrono::microseconds> time(
      std::chrono::microseconds(std::stoll(words.at(1))));
  const Bytes value = bytes(request);
  const std::vector<Header> headers;
  return to.braced(std::nullopt, value, headers, time);
}

Result<void> serve_c(varve_log* log, const Words& words) {
  const auto view = [](const Data& data) {
    return data ? varve_bytes{data->data(), data->size()} : varve_bytes{};
  };
  const Given given(words);
  std::vector<varve_header> headers;
  headers.reserve(given.headers.size());
  for (const auto& [name, value] : given.headers)
    headers.push_back({{name.data(), name.size()}, view(value)});
  const varve_record record{
      view(given.key), view(given.value), headers.data(), headers.size(), 0, 0};
  if (varve_append(log, &record, 1, VARVE_ACK_DISK, nullptr) == VARVE_OK) return {};
  return Error(Errc::invalid_argument, varve_last_error());
}

template <class Serve>
void answer_requests(const Serve& one) {
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream in(line);
    const Result<void> stored = one(Words(std::istream_iterator<std::string>(in), {}));
    std::cout << (stored ? "stored" : stored.error().message()) << std::endl;
  }
}

int run(const char* directory, std::string_view interface) {
  if (interface == "C") {
    varve_log* log = nullptr;
    if (varve_open(directory, nullptr, &log) != VARVE_OK) return 1;
    answer_requests([&](const Words& words) { return serve_c(log, words); });
    return varve_close(log);
  }
  Result<Log> log = Log::open(directory);
  if (!log) return 1;
  answer_requests([&](const Words& words) {
    if (interface == "Append") return serve<Append>(*log, words);
    if (interface == "AppendAsync") return serve<AppendAsync>(*log, words);
    return serve<InBatch, Batch>(*log, words);
  });
  return log->close() ? 0 : 1;
}

}  // namespace
}  // namespace varve::test

int main(int count, char** arguments) {
  return count == 3 ? varve::test::run(arguments[1], arguments[2]) : 2;
}
