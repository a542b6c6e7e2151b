// Stores protobuf messages in a plain Log. A header names the type of each, so one log can hold
// several types.
#include <iostream>
#include <string>

#include <varve/varve.hpp>

#include "order.pb.h"

namespace {

shop::Order make_order(const char* customer, const char* product, unsigned quantity) {
  shop::Order order;
  order.set_customer(customer);
  order.set_product(product);
  order.set_quantity(quantity);
  return order;
}

int run(const char* directory) {
  varve::Log log = varve::Log::open(directory).value();
  varve::Batch batch;
  for (const shop::Order& order : {make_order("alice", "apples", 2), make_order("bob", "pears", 5)})
    batch.add(order.customer(), order.SerializeAsString()).header("type", order.GetTypeName());
  log.append(batch).value();

  shop::Order order;
  varve::Reader reader = log.reader(log.start_offset());
  for (const varve::RecordView& record : reader) {
    const auto type = record.headers.find("type");
    if (!record.value || !type || !type->value || varve::text(*type->value) != order.GetTypeName())
      continue;
    if (!order.ParseFromArray(record.value->data(), static_cast<int>(record.value->size()))) {
      std::cerr << "the record at offset " << record.offset.value << " is not an Order\n";
      return 1;
    }
    std::cout << record.offset.value << ' ' << order.customer() << " ordered " << order.quantity()
              << ' ' << order.product() << '\n';
  }
  reader.status().value();
  log.close().value();
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  try {
    return run(argc > 1 ? argv[1] : "orders.varve");
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
}
