#include "cluster_sim/store.hpp"

#include "cluster_sim/coverage.hpp"

namespace varve::cluster_sim {
namespace {

Error store_error(std::errc code) { return {std::make_error_code(code), "the simulated store"}; }

int calling_host() { return simos::this_thread->process->host->id; }

}  // namespace

Result<void> Store::request(std::function<void()> effect, const std::stop_token& stop) {
  // An operator would give up.
  if (calling_host() != 0) await(simos::forever, [&] { return !hangs || stop.stop_requested(); });
  if (stop.stop_requested()) return store_error(std::errc::operation_canceled);
  const auto is_lost = [this] { return is_shaky && scheduler().random().one_in(6); };
  const bool arrives = !is_down && !cut_since.contains(calling_host()) && !is_lost();
  const Time one_way = scheduler().vary(is_shaky || !arrives ? 300ms : 10ms);
  if (arrives) scheduler().at(scheduler().now() + one_way, std::move(effect));
  scheduler().sleep(2 * one_way);
  if (arrives && !is_lost()) return {};
  count("store.failure");
  return store_error(std::errc::resource_unavailable_try_again);
}

Result<void> Store::put(std::string_view key, const tier::Body& body, const std::stop_token& stop) {
  note(Detail::events, fmt::format("put {}", key));
  check_claim(key);
  std::string bytes;
  for (const Bytes part : body.parts()) bytes += text(part);
  const auto effect = [this, name = std::string(key), bytes] {
    objects[name] = {bytes, scheduler().now()};
  };
  if (held_ || held_text.empty() || key.find(held_text) == std::string_view::npos)
    return request(effect, stop);
  count("store.held");
  held_text.clear();
  held_ = effect;
  on_hold(calling_host());
  await(simos::forever, [&] { return !held_ || stop.stop_requested(); });
  return held_ ? store_error(std::errc::operation_canceled) : Result<void>();
}

Result<std::uint64_t> Store::get(std::string_view key, const tier::Sink& sink,
                                 const std::stop_token& stop) {
  if (const auto done = request([] {}, stop); !done) return done.error();
  const auto found = objects.find(key);
  if (found == objects.end()) return store_error(std::errc::no_such_file_or_directory);
  const std::string copy = found->second.bytes;
  if (const auto taken = sink(0, bytes(copy)); !taken) return taken.error();
  return copy.size();
}

Result<std::vector<tier::ObjectInfo>> Store::list(std::string_view prefix,
                                                  const std::stop_token& stop) {
  const auto listed = std::make_shared<std::vector<tier::ObjectInfo>>();
  const auto effect = [this, listed, start = std::string(prefix)] {
    for (auto at = objects.lower_bound(start); at != objects.end() && at->first.starts_with(start);
         ++at)
      listed->push_back({at->first, at->second.bytes.size()});
  };
  if (const auto done = request(effect, stop); !done) return done.error();
  return std::move(*listed);
}

Result<void> Store::remove(std::string_view key, const std::stop_token& stop) {
  note(Detail::events, fmt::format("remove {}", key));
  check_claim(key);
  if (key.ends_with(".segment")) {
    const bool is_scratch = key.starts_with("partitions/scratch-");
    count_deletion(calling_host() == 0 ? Deletion::pruned_object
                   : is_scratch        ? Deletion::object_of_topic
                                       : Deletion::expired_object);
  }
  return request([this, name = std::string(key)] { erase(name); }, stop);
}

void Store::check_claim(std::string_view key) const {
  if (is_unclaimed && calling_host() != 0 && key != "probe")
    violate("a restored broker changes no object before the claim", std::string(key));
}

void Store::erase(const std::string& key) {
  if (objects.erase(key) != 0) erased.insert(key);
}

void Store::heal() {
  is_down = hangs = is_shaky = false;
  held_text.clear();
  if (held_) std::exchange(held_, nullptr)();
}

}  // namespace varve::cluster_sim
