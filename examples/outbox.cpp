// An outbox with its state in the same log. Either command may be killed at any time.
//
//   outbox DIR place 5000    # take 5,000 orders
//   outbox DIR relay 100     # print up to 100 undelivered orders
#include <chrono>
#include <cstdint>
#include <exception>
#include <iostream>
#include <string>

#include <varve/varve.hpp>

using namespace std::chrono_literals;

namespace {

// The state is the number of cups sold. Each record is an order, and holds its number of cups.
void place(const char* path, std::uint64_t orders) {
  // No delete_consumed: only a checkpoint may delete records, and it waits for the relay.
  auto log = varve::Log::open(path, {.segment_bytes = 64 << 10}).value();
  if (!log.find_pin("outbox").value()) log.open_reader("outbox").value();

  auto checkpoint = log.last_checkpoint().value();
  std::uint64_t sold = checkpoint ? std::stoull(checkpoint->read_all().value()) : 0;
  varve::Reader replay = log.reader(checkpoint ? checkpoint->info().offset : varve::Offset{0});
  while (const auto order = replay.next().value())
    sold += std::stoull(std::string(varve::text(order->value.value())));
  checkpoint.reset();  // these two keep files open, and so their disk space
  replay = log.reader(log.end_offset());

  const auto save = [&] {
    const std::string state = std::to_string(sold);
    const auto saved = log.checkpoint(log.end_offset(), varve::bytes(state));
    if (!saved && saved.error() != varve::Errc::no_space) saved.value();
  };
  for (save(); orders > 0; --orders) {
    const std::uint64_t cups = 1 + log.end_offset().value % 3;
    const std::string order = std::to_string(cups);
    const auto offset = log.append({.value = varve::bytes(order)}, {.room_timeout = 2s}).value();
    sold += cups;
    std::cout << offset << ' ' << sold << std::endl;
    if (offset.value % 500 == 499) save();
  }
  log.close().value();
}

void relay(const char* path, std::uint64_t orders) {
  auto log = varve::Log::open(path, {.access = varve::Access::read_only}).value();
  varve::Reader outbox = log.open_reader("outbox").value();
  std::cout.exceptions(std::ios::badbit);  // stands in for a broker or a web service
  while (const auto order = outbox.next().value()) {
    // The receiver drops repeats by this id. A restored log uses offsets again, but no epoch.
    std::cout << order->offset << ' ' << varve::text(order->value.value())
              << " id=" << order->epoch.value << '-' << order->offset << std::endl;
    if (orders % 100 == 0) outbox.commit().value();
    if (--orders == 0) break;
  }
  outbox.commit().value();
}

}  // namespace

int main(int argc, char** argv) try {
  const std::string command = argc == 4 ? argv[2] : "";
  if ((command != "place" && command != "relay") || std::stoll(argv[3]) < 1) {
    std::cerr << "usage: outbox DIR place|relay COUNT\n";
    return 2;
  }
  (command == "place" ? place : relay)(argv[1], std::stoull(argv[3]));
  return 0;
} catch (const std::exception& error) {
  std::cout.exceptions({});
  std::cerr << "outbox: " << error.what() << '\n';
  return 1;
}
