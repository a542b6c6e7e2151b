// An outbox: orders are appended to a log, and a relay delivers them to another system later.
//
// The named reader "outbox" stores the relay's position. Orders are deleted only after their
// delivery, however long the other system is down and however often this program restarts. Delivery is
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

constexpr std::uint64_t batch_size = 100;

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

void relay(varve::Reader& reader, std::uint64_t orders) {
  varve::Offset delivered = reader.next_offset();
  for (std::uint64_t i = 1; i <= orders && reader.advance() && deliver(reader.record()); ++i) {
    delivered = reader.next_offset();
    if (i % batch_size == 0) reader.commit().value();  // each commit syncs
  }
  reader.commit(delivered).value();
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
  varve::Log log =
      varve::Log::open(argv[1], {.segment_bytes = 64u << 10, .delete_consumed = true}).value();
  // Only durable orders may leave: a power loss could take the others and reuse their offsets.
  varve::Reader reader = log.open_reader("outbox", {.visible = varve::Visible::durable}).value();
  if (command == "place")
    place(log, orders);
  else
    relay(reader, orders);
  std::cerr << log.end_offset() - log.find_pin("outbox").value()->offset << " orders are waiting\n";
  log.close().value();
  return 0;
} catch (const std::exception& error) {
  std::cerr << "outbox: " << error.what() << '\n';
  return 1;
}
