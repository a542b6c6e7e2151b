#include "varve/prometheus.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

namespace varve::inline v0 {
namespace {

std::string text_of(std::integral auto value) { return std::to_string(value); }

// The shortest that is read back as the same number, with an exponent only if that is far from 1.
std::string text_of(double value) {
  const bool plain = value == 0 || (value >= 1e-4 && value < 1e16);
  std::array<char, 32> digits{};
  const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), value,
                                 plain ? std::chars_format::fixed : std::chars_format::scientific);
  return {digits.data(), end.ptr};
}

class Text {
 public:
  void head(std::string_view name, std::string_view help, std::string_view type) {
    add("# HELP varve_", name, " ", help, "\n# TYPE varve_", name, " ", type, "\n");
  }

  template <class Value>
  void sample(std::string_view name, std::string_view suffix, const std::string& labels,
              Value value) {
    add("varve_", name, suffix, "{", labels, "} ", text_of(value), "\n");
  }

  std::string take() { return std::move(text_); }

 private:
  void add(const auto&... parts) { (text_.append(parts), ...); }

  std::string text_;
};

// The size of the UTF-8 sequence at the start of `text` (RFC 3629), or 0 if it is not valid.
std::size_t utf8_sequence_size(std::string_view text) noexcept {
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned lead = byte(0);
  if (lead < 0x80) return 1;
  const std::size_t size = lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
  if (lead < 0xC2 || lead > 0xF4 || text.size() < size) return 0;
  // The second byte rules out overlong forms, surrogates and code points above U+10FFFF.
  const unsigned least = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
  const unsigned most = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
  if (byte(1) < least || byte(1) > most) return 0;
  for (std::size_t i = 2; i < size; ++i)
    if (byte(i) < 0x80 || byte(i) > 0xBF) return 0;
  return size;
}

// One invalid byte would make Prometheus reject the whole page. It is written as the text \xNN,
// which keeps different names apart.
std::string label_of(std::string_view name, std::string_view value) {
  std::string label(name);
  label += "=\"";
  while (!value.empty()) {
    const std::size_t size = utf8_sequence_size(value);
    const char c = value.front();
    if (size == 0) {
      constexpr std::string_view digits = "0123456789abcdef";
      const std::size_t byte = static_cast<unsigned char>(c);
      label += {'\\', '\\', 'x', digits[byte / 16], digits[byte % 16]};
    } else if (c == '\n') {
      label += "\\n";
    } else {
      if (c == '"' || c == '\\') label += '\\';
      label += value.substr(0, size);
    }
    value.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return label + '"';
}
template <class One>
std::string label_of(const One& one) {
  return label_of("log", one.log);
}

double seconds(std::uint64_t nanoseconds) { return static_cast<double>(nanoseconds) / 1e9; }

void put(Text& text, std::string_view name, const std::string& label, const Histogram& histogram) {
  std::uint64_t so_far = 0;
  for (std::size_t i = 0; i < Histogram::bounds_count; ++i) {
    so_far += histogram.counts[i];
    const auto bound = static_cast<std::uint64_t>(Histogram::bound(i).count());
    text.sample(name, "_bucket", label + ",le=\"" + text_of(seconds(bound)) + '"', so_far);
  }
  text.sample(name, "_bucket", label + ",le=\"+Inf\"", histogram.count());
  text.sample(name, "_sum", label, seconds(histogram.sum_nanoseconds));
  text.sample(name, "_count", label, histogram.count());
}

}  // namespace

std::string prometheus_text(std::span<const LogMetrics> logs, MetricKinds kinds) {
  Text text;
  for (const MetricInfo& info : metric_table()) {
    if (kinds == MetricKinds::gauges && (!info.gauge || info.own)) continue;
    text.head(info.name, info.help, info.gauge ? "gauge" : "counter");
    for (const LogMetrics& one : logs)
      text.sample(info.name, "", label_of(one), one.metrics.*info.field);
  }
  if (kinds == MetricKinds::gauges) return text.take();
  for (const HistogramInfo& info : histogram_table()) {
    text.head(info.name, info.help, "histogram");
    for (const LogMetrics& one : logs) put(text, info.name, label_of(one), one.metrics.*info.field);
  }
  return text.take();
}

std::string prometheus_text(std::span<const LogReplication> logs) {
  Text text;
  const auto put_all = [&](std::string_view name, std::string_view help, auto value,
                           std::string_view type = "gauge") {
    text.head(name, help, type);
    for (const LogReplication& one : logs)
      text.sample(name, "", label_of(one), value(one.replication));
  };
  const auto put_members = [&](std::string_view name, std::string_view help, auto value) {
    text.head(name, help, "gauge");
    for (const LogReplication& one : logs)
      for (const Replication::Member& member : one.replication.members)
        if (const auto known = value(member))
          text.sample(name, "", label_of(one) + ',' + label_of("member", member.address), *known);
  };
  using Role = Replication::Role;
  using Member = Replication::Member;

  constexpr std::string_view role_name = "replication_role";
  text.head(role_name, "1 for the role that this replica has, 0 for the others.", "gauge");
  for (const LogReplication& one : logs)
    for (const Role role : {Role::follower, Role::candidate, Role::leader, Role::none})
      text.sample(role_name, "", label_of(one) + ',' + label_of("role", to_text(role)),
                  one.replication.role == role ? 1 : 0);
  put_all("replication_failed", "1 if this replica has failed and no longer participates.",
          [](const Replication& now) { return now.failure ? 1 : 0; });
  put_all("replication_epoch", "The latest epoch that this replica knows of.",
          [](const Replication& now) { return now.epoch.value; });
  put_all("replication_high_watermark",
          "Offset below which this replica knows records to be committed.",
          [](const Replication& now) { return now.high_watermark.value; });
  put_all("replication_voters", "Members that vote.", [](const Replication& now) {
    return std::count_if(now.members.begin(), now.members.end(),
                         [](const Member& member) { return member.votes; });
  });
  put_all(
      "replication_repaired_total", "Damaged entries repaired from other replicas.",
      [](const Replication& now) { return now.repaired; }, "counter");
  put_all(
      "replication_differences_total", "Ranges of the log that differ from the leader's.",
      [](const Replication& now) { return now.differences; }, "counter");
  put_members("replication_member_lag_entries", "Entries that the member lacks.",
              [](const Member& member) { return member.lag; });
  put_members("replication_member_last_contact_seconds",
              "Time since the leader last received a message from the member.",
              [](const Member& member) {
                std::optional<double> seconds;
                if (member.last_contact)
                  seconds = std::chrono::duration<double>(*member.last_contact).count();
                return seconds;
              });
  put_members("replication_member_in_sync", "1 if the member responds and is caught up.",
              [](const Member& member) {
                return member.lag ? std::optional<int>(member.in_sync ? 1 : 0) : std::nullopt;
              });
  return text.take();
}

}  // namespace varve::inline v0
