// Durable appends to libraft's own disk backend, without any consensus. It has no blocking call, so
// one event loop keeps as many appends outstanding as varve's sample has threads.
extern "C" {
#include <raft.h>
#include <raft/uv.h>
}

#include <cstdint>
#include <vector>

#include "support/files.hpp"
#include "support/payload.hpp"

namespace {

using namespace bench;

class Backend {
 public:
  explicit Backend(const fs::path& directory) {
    require(uv_loop_init(&loop_) == 0 && raft_uv_tcp_init(&transport_, &loop_) == 0 &&
                raft_uv_init(&io_, &loop_, directory.c_str(), &transport_) == 0,
            "cannot create libraft's backend");
    require(io_.init(&io_, 1, "127.0.0.1:1") == 0, io_.errmsg);  // never started, so never bound
    raft_term term = 0;
    raft_id vote = 0;
    raft_snapshot* snapshot = nullptr;
    raft_index start = 0;
    raft_entry* entries = nullptr;
    std::size_t count = 0;
    require(io_.load(&io_, &term, &vote, &snapshot, &start, &entries, &count) == 0, io_.errmsg);
  }
  Backend(const Backend&) = delete;
  Backend& operator=(const Backend&) = delete;
  ~Backend() {
    io_.close(&io_, [](raft_io*) {});
    uv_run(&loop_, UV_RUN_DEFAULT);
    raft_uv_close(&io_);
    raft_uv_tcp_close(&transport_);
    uv_loop_close(&loop_);
  }

  // Keeps `outstanding` appends in flight for that long. Returns their latencies.
  Latencies run(std::size_t outstanding, double seconds) {
    latencies_ = Latencies();
    std::vector<Request> requests(outstanding);
    for (Request& request : requests) submit(request);
    repeating_ = true;
    for (const Stopwatch watch; watch.seconds() < seconds;) uv_run(&loop_, UV_RUN_ONCE);
    repeating_ = false;
    while (in_flight_ > 0) uv_run(&loop_, UV_RUN_ONCE);
    require(!failed_, "an append failed");
    return latencies_;
  }

 private:
  struct Request {
    raft_io_append append{};
    Backend* backend = nullptr;
    std::uint64_t began = 0;
  };

  void submit(Request& request) {
    request.append.data = &request;
    request.backend = this;
    request.began = ticks();
    if (io_.append(&io_, &request.append, &entry_, 1, appended) == 0)
      ++in_flight_;
    else
      failed_ = true;
  }

  static void appended(raft_io_append* append, int status) {
    Request& request = *static_cast<Request*>(append->data);
    Backend& backend = *request.backend;
    --backend.in_flight_;
    backend.latencies_.add(ticks() - request.began);
    if (status != 0) backend.failed_ = true;
    if (backend.repeating_ && !backend.failed_) backend.submit(request);
  }

  uv_loop_t loop_{};
  raft_uv_transport transport_{};
  raft_io io_{};
  std::string value_{Payload(104)(0)};  // libraft wants a multiple of 8
  raft_entry entry_{1, RAFT_COMMAND, {value_.data(), value_.size()}, nullptr};
  Latencies latencies_;
  std::size_t in_flight_ = 0;
  bool repeating_ = false;
  bool failed_ = false;
};

void durable(Sample& sample, std::size_t outstanding) {
  const double seconds = quick() ? 0.1 : 0.25;
  const Directory directory;
  Backend backend(directory.path());
  backend.run(outstanding, seconds / 8);
  const Stopwatch watch;
  Latencies latencies = backend.run(outstanding, seconds);
  sample.took(watch.seconds(), latencies.size());
  sample.set(latencies);
}

const Registration samples([] {
  for (const std::size_t count : {4u, 16u, 64u})
    add("libraft/durable/" + std::to_string(count),
        [=](Sample& sample) { durable(sample, count); });
});

}  // namespace
