// An embedded broker. It prints what Kafka clients write to the topic "greetings":
//
//   kafka_broker data &
//   echo hello | kcat -b 127.0.0.1:9092 -P -t greetings
#include <chrono>
#include <iostream>

#include <varve/kafka/server.hpp>
#include <varve/stream/broker.hpp>

int main(int argc, char** argv) try {
  auto broker = varve::stream::Broker::open(argc > 1 ? argv[1] : "data").value();
  auto server =
      varve::kafka::Server::start(broker, {argc > 2 ? argv[2] : "127.0.0.1:9092"}).value();
  std::cout << "listening on " << server.address() << std::endl;

  auto consumer = broker.consumer({"greetings"}).value();
  auto producer = broker.producer().value();
  for (;;) {
    const auto message = consumer.next(std::chrono::seconds(1)).value();
    if (!message) continue;
    std::cout << varve::text(message->record.value.value_or(varve::Bytes{})) << std::endl;
    producer.append("replies", {.key = message->record.key, .value = message->record.value})
        .value();
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
