// A series of the four requests of `varve queue`, through their handlers to a new broker in memory.
// Every request gets a response, and the responses agree with the earlier ones.
//
// An input is a series of a byte that selects the request, a size of one byte, and a body of that size.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "fuzz/fuzz.hpp"
#include "fuzz/mail_loop.hpp"
#include "kafka/api_table.hpp"
#include "kafka/client_quotas.hpp"
#include "kafka/samples.hpp"
#include "kafka/wire/own_apis.hpp"
#include "net/memory_pool.hpp"
#include "support/workload.hpp"
#include "varve/stream/broker.hpp"

namespace varve {
namespace {

namespace wire = kafka::wire;
using fuzz::must;
using wire::Code;
using Describe = wire::VarveQueuesRequest;
using Change = wire::VarveChangeQueueRequest;
using Resend = wire::VarveResendRequest;
using Work = wire::VarveWorkRequest;

constexpr std::size_t requests_max = 24;
constexpr std::int64_t first_jobs = 3;  // in the topic "t"

std::string job_value(std::int64_t offset) { return "job " + std::to_string(offset); }

template <class Message>
bool has_topic(const Message& message, const std::string& topic) {
  return std::ranges::count(message.topics, topic) != 0;
}

// What a connection does with a frame, without a socket.
class QueueServer {
 public:
  QueueServer() {
    broker_.create_topic("t").value();
    stream::Producer producer = broker_.producer().value();
    for (std::int64_t offset = 0; offset < first_jobs; ++offset) {
      const std::string value = job_value(offset);
      producer.append("t", {.value = bytes(value)}).value();
    }
    const auto& service = broker_.service();
    context_.service = {service, &service->direct()};
    context_.routed = service.get();
    context_.quotas = kafka::ClientQuotas::of(service->catalog());
    context_.mailbox = loop_.mailbox();
    context_.request_memory = std::make_shared<net::MemoryPool>(1u << 20);
    context_.response_memory = std::make_shared<net::MemoryPool>(1u << 20);
  }
  QueueServer(const QueueServer&) = delete;
  QueueServer& operator=(const QueueServer&) = delete;
  ~QueueServer() { context_.mailbox->close(); }

  template <class Request>
  typename Request::Response call(const Request& request) {
    const std::string sent = test::request_frame(request, 0);
    Bytes rest = bytes(sent).subspan(4);
    const kafka::ApiEntry& entry = *kafka::find_api(Request::api.key);
    const auto made = entry.make_call(
        {&context_, session_, &entry.api, wire::decode_header(rest).value_or(wire::RequestHeader()),
         std::make_shared<kafka::RequestBuffer>(context_.request_memory)});
    must(made->decode(rest), "an encoded request decodes");
    made->start([] {});
    loop_.run_until([&] { return made->is_complete(); });
    must(made->outcome.respond,
         "every request gets a response: " + made->outcome.disconnect.value_or(""));

    const std::string received = test::joined(made->encode(0).finish());
    typename Request::Response response;
    wire::Decoder decoder(bytes(received).subspan(8), 0, true);  // after the size and the id
    decoder.skip_tags();
    decoder(response);
    must(decoder.ok() && decoder.rest().empty(), "a response decodes");
    must(response.error != Code::unknown_server_error,
         "no request is an internal error: " + response.message.value_or(""));
    return response;
  }

 private:
  stream::Broker broker_ =
      stream::Broker::open(
          stream::make_memory_volume(),
          {.topic_defaults = {{"segment.bytes", "65536"}}, .partitions_max = 6, .threads = 3})
          .value();
  fuzz::MailLoop loop_;
  kafka::Context context_{.reporter = kafka::Reporter(nullptr)};
  std::shared_ptr<kafka::Session> session_ = std::make_shared<kafka::Session>();
};

// Sends requests, and checks what holds however soon locks expire and dead letters are copied.
class QueueClient {
 public:
  void run(const Describe& request) { (void)describe(request); }

  void run(const Change& request) {
    const auto response = server_.call(request);
    if (request.kind < Change::Kind::create || request.kind > Change::Kind::remove)
      must(response.error == Code::invalid_request, "an unknown change is refused");
    if (response.error != Code::none) return;
    const auto after = describe({request.name});
    if (request.kind == Change::Kind::remove) {
      must(after.error == Code::group_id_not_found && !after.has_settings,
           "a deleted queue is gone");
      jobs_.erase(request.name);
      return;
    }
    must(after.queues.size() == 1, "a changed queue exists");
    for (const std::string& topic : request.topics) {
      must(has_topic(after.queues.front(), topic), "a queue has the topics that it was given");
      must(after.queues.front().dead_letter_topic != topic,
           "a queue is not given its dead letters");
    }
  }

  void run(const Resend& request) {
    await_dead_letters(request.name);
    const auto response = server_.call(request);
    must(response.resent >= 0 && response.skipped >= 0 && response.remaining >= 0,
         "no count of letters is negative");
    must(response.resent <= std::max(request.letters_max, 0), "a resend keeps to its limit");
  }

  // Topic ids are random, so an id of zero stands for that of the last job that was taken.
  void run(Work request) {
    request.wait_ms = std::min(request.wait_ms, 0);
    if (request.job.topic_id == wire::Uuid()) request.job.topic_id = last_topic_;
    const auto response = server_.call(request);
    if (request.step < Work::Step::take || request.step > Work::Step::leave)
      must(response.error == Code::invalid_request, "an unknown step is refused");
    Jobs& jobs = jobs_[request.name];
    if (const auto& job = response.job) {
      must(request.step == Work::Step::take && has_topic(request, job->topic),
           "a worker gets only the jobs that it asks for");
      must(job->topic != "t" || job->at.offset >= first_jobs ||
               job->value.data == job_value(job->at.offset),
           "a job is the record at its offset");
      must(!jobs.finished.contains(key_of(job->at)), "a finished job is not delivered again");
      jobs.taken.insert(key_of(job->at));
      last_topic_ = job->at.topic_id;
    }
    const bool finishes = request.step == Work::Step::accept || request.step == Work::Step::reject;
    if (!finishes || response.error != Code::none) return;
    must(jobs.taken.contains(key_of(request.job)), "only a job that was taken can be finished");
    jobs.finished.insert(key_of(request.job));
  }

 private:
  using JobKey = std::tuple<wire::Uuid, std::int32_t, std::int64_t>;
  struct Jobs {
    std::set<JobKey> taken;
    std::set<JobKey> finished;
  };

  static JobKey key_of(const wire::JobLocation& at) {
    return {at.topic_id, at.partition, at.offset};
  }

  wire::VarveQueuesResponse describe(const Describe& request) {
    auto response = server_.call(request);
    for (const auto& queue : response.queues) {
      must(request.name ? queue.name == *request.name : queue.name >= request.from,
           "only the queues that were asked for are described");
      for (const auto& one : queue.partitions)
        must(std::min({one.ready, one.running, one.delayed, one.uncopied}) >= 0 &&
                 one.ready + one.running + one.delayed + one.uncopied <=
                     one.end_offset - one.start_offset,
             "a partition has no more jobs than unfinished records");
    }
    return response;
  }

  // They are copied in the background, and a resend sees only the copies.
  void await_dead_letters(const std::string& name) {
    constexpr int polls_max = 200;
    for (int polls = 0; polls < polls_max; ++polls) {
      const auto response = describe({name});
      if (response.queues.empty() || response.queues.front().uncopied <= 0) return;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  QueueServer server_;
  std::map<std::string, Jobs> jobs_;  // by queue
  wire::Uuid last_topic_{};
};

struct Step {
  std::uint8_t kind = 0;
  std::string body{};
};

std::vector<Step> unpack_steps(Bytes series) {
  std::vector<Step> steps;
  fuzz::Input input(series);
  for (Bytes head; steps.size() < requests_max && (head = input.take(2)).size() == 2;)
    steps.push_back({static_cast<std::uint8_t>(head[0]),
                     std::string(text(input.take(static_cast<std::size_t>(head[1]))))});
  return steps;
}

fuzz::Buffer pack_steps(const std::vector<Step>& steps) {
  fuzz::Buffer series;
  for (const auto& [kind, body] : steps) {
    fuzz::put_number(series, kind);
    fuzz::put_number(series, static_cast<std::uint8_t>(body.size()));
    fuzz::put_bytes(series, bytes(body));
  }
  return series;
}

template <class... Request>
fuzz::Buffer series_of(Request... requests) {
  const auto step_of = [](auto& request) {
    wire::Encoder encoder(0, true);
    encoder(request);
    return Step{static_cast<std::uint8_t>(request.api.key - Describe::api.key),
                test::joined(std::move(encoder).finish()).substr(4)};
  };
  return pack_steps({step_of(requests)...});
}

// Inserts a request of the seeds, removes a request, or changes the bytes of one.
void mutate_steps(std::vector<Step>& steps, test::Random& random) {
  static const std::vector<Step> samples = [] {
    std::vector<Step> all;
    for (const auto& [name, seed] : fuzz::seeds())
      std::ranges::copy(unpack_steps(seed), std::back_inserter(all));
    return all;
  }();
  const auto at = steps.begin() + static_cast<std::ptrdiff_t>(random.below(steps.size() + 1));
  if (at == steps.end() || random.one_in(4)) {
    steps.insert(at, samples[random.below(samples.size())]);
  } else if (random.one_in(6)) {
    steps.erase(at);
  } else {
    const std::size_t size = at->body.size();
    at->body.resize(UINT8_MAX);
    at->body.resize(
        LLVMFuzzerMutate(reinterpret_cast<std::uint8_t*>(at->body.data()), size, UINT8_MAX));
  }
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  using enum Work::Step;
  const auto work = [](Work::Step step, std::int64_t offset = 0, const char* member = "a") {
    return Work{step, "q", member, {"t"}, 0, {.offset = offset}};
  };
  const Change create{
      .name = "q",
      .configs = {{"errors.deadletterqueue.topic.name", "d"}, {"share.redelivery.backoff.ms", "0"}},
      .topics = {"t"}};
  const Change alter{
      .kind = Change::Kind::alter,
      .name = "q",
      .configs = {{"share.delivery.count.limit", "2"}, {"share.redelivery.backoff.ms", {}}},
      .topics = {"u"}};
  const Change remove{.kind = Change::Kind::remove, .name = "q"};
  return {{"seed-work", series_of(create, work(take), work(accept), work(take), work(renew, 1),
                                  work(take, 0, "b"), work(undo, 2, "b"), Describe{})},
          {"seed-resend", series_of(create, alter, work(take), work(release), work(take),
                                    work(reject), Resend{"q", 1, {1}, true}, Describe{"q"})},
          {"seed-delete", series_of(Change{.name = "q", .topics = {"t"}, .start = 5}, work(take),
                                    remove, work(leave), remove, work(take))}};
}

}  // namespace varve

extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size,
                                               std::size_t max_size, unsigned seed) {
  using namespace varve;
  test::Random random(seed);
  std::vector<Step> steps = unpack_steps(fuzz::input_bytes(data, size));
  for (auto left = random.between(1, 4); left > 0; --left) mutate_steps(steps, random);
  const fuzz::Buffer series = pack_steps(steps);
  if (series.empty() || series.size() > max_size) return size;
  std::memcpy(data, series.data(), series.size());
  return series.size();
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  std::unique_ptr<QueueClient> client;
  for (const Step& step : unpack_steps(fuzz::input_bytes(data, size))) {
    wire::QueueRequests::for_each([&]<class Request>(std::type_identity<Request>) {
      if (Request::api.key != Describe::api.key + step.kind % 4) return;
      Request request;
      wire::Decoder decoder(bytes(step.body), 0, true);
      decoder(request);
      if (!decoder.ok()) return;
      if (!client) client = std::make_unique<QueueClient>();
      client->run(request);
    });
  }
  return 0;
}
