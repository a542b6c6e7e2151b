// An outbox: orders are appended to a log, and a relay delivers them to another system later.
//
// The named pin "outbox" is the relay's position. It also keeps retention from deleting undelivered
// orders, however long the other system is down and however often this program restarts. Delivery is
// at least once: after a crash, the orders since the last stored position are delivered again, so
// the receiver should ignore offsets that it has seen.
//
//   outbox DIR place 5000    # append 5,000 orders
//   outbox DIR relay 100     # print up to 100 undelivered orders
//   varve pin list DIR
#include <charconv>
#include <cstdint>
#include <exception>
#include <iostream>
#include <string>
#include <string_view>

#include <varve/varve.hpp>

namespace {

constexpr std::string_view pin_name = "outbox";
constexpr std::uint64_t batch_size = 100;

varve::Log open_outbox(const char* directory) {
  varve::Options options;
  options.segment_bytes = 64u << 10;
  options.retention.bytes = 128u << 10;  // of delivered orders; the pin keeps the others
  varve::Log log = varve::Log::open(directory, options).value();
  if (!log.find_pin(pin_name).value()) log.pin(pin_name, log.start_offset()).value();
  return log;
}

void place(varve::Log& log, std::uint64_t orders) {
  varve::Batch batch;
  for (std::uint64_t i = 1; i <= orders; ++i) {
    const std::string order = std::to_string(log.end_offset().value + batch.size());
    batch.add("order-" + order, R"({"order": )" + order + R"(, "item": "coffee", "quantity": 2})");
    if (batch.size() < batch_size && i < orders) continue;
    log.append(batch).value();
    batch.clear();
  }
}

// Stands in for a call to a message broker or a web service.
bool deliver(const varve::RecordView& order) {
  std::cout << order.offset << ' ' << varve::text(order.value.value_or(varve::Bytes())) << '\n';
  return std::cout.flush().good();
}

void relay(varve::Log& log, std::uint64_t orders) {
  varve::Offset delivered = log.find_pin(pin_name).value()->offset;
  // Only durable orders may leave: a power loss could take the others and reuse their offsets.
  varve::Reader reader = log.reader(delivered, {.visible = varve::Visible::durable});
  for (std::uint64_t i = 1; i <= orders && reader.advance() && deliver(reader.record()); ++i) {
    delivered = reader.next_offset();
    if (i % batch_size == 0) log.pin(pin_name, delivered).value();  // each move syncs
  }
  log.pin(pin_name, delivered).value();
  reader.status().value();
}

bool parse(std::string_view text, std::uint64_t& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace

int main(int argc, char** argv) try {
  const std::string_view command = argc == 4 ? argv[2] : "";
  std::uint64_t orders = 0;
  if ((command != "place" && command != "relay") || !parse(argv[3], orders)) {
    std::cerr << "usage: outbox DIR place|relay COUNT\n";
    return 2;
  }
  varve::Log log = open_outbox(argv[1]);
  if (command == "place")
    place(log, orders);
  else
    relay(log, orders);
  std::cerr << log.end_offset() - log.find_pin(pin_name).value()->offset << " orders are waiting\n";
  log.close().value();
  return 0;
} catch (const std::exception& error) {
  std::cerr << "outbox: " << error.what() << '\n';
  return 1;
}
