// An exactly-once pipeline: reads "words", writes each in upper case to "shouts", and commits the
// output together with the read position. Kill it at any time and run it again: every word is in
// "shouts" exactly once.
//
//   stream_pipeline DIRECTORY [WORD..]
#include <cctype>
#include <chrono>
#include <iostream>
#include <string>

#include <varve/stream/broker.hpp>

namespace stream = varve::stream;
using namespace std::chrono_literals;

namespace {

// Processes up to 100 records in one transaction. Returns false when there are none.
bool process_some(stream::Consumer& consumer, stream::Producer& producer) {
  stream::Transaction transaction = producer.begin().value();
  int count = 0;
  for (; count < 100; ++count) {
    const auto message = consumer.next(count == 0 ? 1s : 0s).value();
    if (!message) break;
    std::string word(varve::text(message->record.value.value_or(varve::Bytes())));
    for (char& c : word) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    producer.send("shouts", {message->record.key, varve::bytes(word)}).value();
  }
  if (count == 0) return false;

  // After a rebalance the transaction is aborted, and the consumer gets the records again.
  const auto committed = transaction.commit(consumer);
  if (committed || committed.error() == stream::Errc::rebalance_in_progress ||
      committed.error() == stream::Errc::illegal_generation ||
      committed.error() == stream::Errc::unknown_member_id)
    return true;
  throw varve::Exception(committed.error());
}

}  // namespace

int main(int argc, char** argv) try {
  stream::Broker broker = stream::Broker::open(argc > 1 ? argv[1] : "pipeline.varve").value();

  stream::Producer source = broker.producer().value();
  for (int i = 2; i < argc; ++i) source.send("words", {.value = varve::bytes(argv[i])}).value();
  source.flush().value();

  // The transactional id aborts whatever the previous run left open.
  stream::Producer producer = broker.producer({.transactional_id = "shouter"}).value();
  stream::Consumer consumer = broker.consumer({"words"}, {.group = "shouter"}).value();
  while (process_some(consumer, producer)) {
  }

  stream::Consumer output = broker.consumer({"shouts"}).value();
  while (const auto message = output.next(0s).value())
    std::cout << varve::text(message->record.value.value_or(varve::Bytes())) << '\n';
  broker.close().value();
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
