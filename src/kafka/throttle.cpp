#include "kafka/throttle.hpp"

#include <algorithm>
#include <utility>

#include "kafka/wire/queues.hpp"
#include "kafka/wire/records.hpp"
#include "kafka/wire/search.hpp"

namespace varve::inline v0::kafka {

Traffic traffic_of(int api_key) noexcept {
  constexpr int share_fetch = 78;
  if (api_key == wire::ProduceRequest::api.key) return Traffic::produce;
  const bool fetches = api_key == wire::FetchRequest::api.key || api_key == share_fetch ||
                       api_key == wire::VarveSearchRequest::api.key ||
                       api_key == wire::VarveWorkRequest::api.key;
  return fetches ? Traffic::fetch : Traffic::other;
}

Throttle::Duration Throttle::Meter::wait(std::size_t amount, Time now) {
  if (!bucket) return {};
  if (!turn) turn = bucket->spend(static_cast<double>(amount), now);
  return bucket->time_until(*turn, now);
}

Throttle::Duration Throttle::Meter::debt(std::size_t more, Time now) const {
  if (!bucket) return {};
  return bucket->time_until(bucket->spend(0, now) + static_cast<double>(more), now);
}

void Throttle::Meter::spend(std::size_t amount, Time now) const {
  if (bucket) bucket->spend(static_cast<double>(amount), now);
}

Throttle::Duration Throttle::Credit::wait(std::size_t amount, Time now) {
  next_bytes = static_cast<double>(amount);
  if (bucket && !turn) turn = bucket->first_turn(now);
  return remaining(now);
}

Throttle::Duration Throttle::Credit::remaining(Time now) const {
  return turn ? bucket->time_until(*turn, now) : Duration();
}

void Throttle::Credit::spend(Time now) {
  if (!bucket) return;
  last_bytes = next_bytes;
  turn = bucket->spend(last_bytes, now) + last_bytes;
}

void Throttle::Credit::switch_to(std::shared_ptr<TokenBucket> next, Time now) {
  if (next == bucket) return;
  if (turn) bucket->abandon(*turn, last_bytes, now);
  *this = {std::move(next)};
}

Throttle::Throttle(const Limits& limits, ClientQuotas& quotas, Time now) : quotas_(quotas) {
  const auto bucket_for = [now](std::uint64_t rate) {
    return rate == 0 ? nullptr : std::make_shared<TokenBucket>(static_cast<double>(rate), now);
  };
  requests_.bucket = bucket_for(limits.requests_per_second_max);
  bytes_of(Traffic::produce).connection.bucket = bucket_for(limits.bytes_per_second_max);
  bytes_of(Traffic::fetch).connection = bytes_of(Traffic::produce).connection;
  bytes_of(Traffic::other).connection.bucket = bucket_for(limits.bytes_per_second_max);
}

void Throttle::identify(const std::string& user, Bytes head, Time now) {
  const std::uint64_t revision = quotas_.revision();
  if (revision == revision_ && !quotas_exist_) return;
  auto header = wire::decode_header(head);
  if (!header) return;
  std::string client = std::move(header->client_id).value_or("");
  if (revision == revision_ && client == client_ && user == user_) return;
  const auto select = [&](Meter& meter, QuotaKind kind) {
    auto bucket = quotas_.bucket(kind, user, client, now);
    if (bucket != meter.bucket) meter = {std::move(bucket)};
  };
  produced_.switch_to(quotas_.bucket(QuotaKind::produce, user, client, now), now);
  select(bytes_of(Traffic::fetch).quota, QuotaKind::fetch);
  select(request_time_, QuotaKind::request_time);
  quotas_exist_ = !quotas_.table()->entries().empty();
  revision_ = revision;
  user_ = user;
  client_ = std::move(client);
}

Throttle::Duration Throttle::delay(Traffic traffic, std::size_t request_bytes, Time now) {
  ByteMeters& meters = bytes_of(traffic);
  const Time since = held_since_.value_or(now);
  const Duration hold_left = since + hold_max - now;
  const bool fetches = traffic == Traffic::fetch;
  const Duration for_quota =
      traffic == Traffic::produce ? produced_.wait(request_bytes, now) : meters.quota.wait(0, now);
  const Duration for_bytes = std::max(meters.connection.wait(request_bytes, now), for_quota);
  const Duration wait =
      std::max({requests_.wait(1, now), std::min(request_time_.wait(0, now), hold_left),
                fetches ? std::min(for_bytes, hold_left) : for_bytes});
  if (wait.count() > 0) held_since_ = since;
  return std::min<Duration>(wait, hold_max);  // the quota may change meanwhile
}

Throttle::Grant Throttle::start(Traffic traffic, Time now) {
  Grant grant{.delayed = std::exchange(held_since_, std::nullopt).has_value()};
  requests_.turn.reset();
  request_time_.turn.reset();
  if (traffic == Traffic::produce) produced_.spend(now);
  ByteMeters& meters = bytes_of(traffic);
  if (traffic == Traffic::fetch) {
    for (Meter* meter : {&meters.connection, &meters.quota}) {
      if (!meter->bucket) continue;
      if (meter->wait(0, now).count() > 0) return {0, true};  // the next fetch inherits the turn
      grant.records_bytes_max = static_cast<std::int32_t>(
          std::clamp<double>(meter->bucket->rate(), 1, grant.records_bytes_max));
    }
  }
  meters.connection.turn.reset();
  meters.quota.turn.reset();
  return grant;
}

void Throttle::close(Time now) { produced_.switch_to(nullptr, now); }

std::chrono::milliseconds Throttle::advice(Traffic traffic, std::size_t records_bytes,
                                           Time now) const {
  const ByteMeters& meters = bytes_.at(static_cast<std::size_t>(traffic));
  const Duration for_quota = traffic == Traffic::produce ? produced_.remaining(now)
                                                         : meters.quota.debt(records_bytes, now);
  Duration for_bytes = std::max(meters.connection.debt(records_bytes, now), for_quota);
  // A Java client sends nothing at all to this node while it pauses.
  if (traffic == Traffic::fetch) for_bytes = std::min<Duration>(for_bytes, hold_max);
  return std::chrono::ceil<std::chrono::milliseconds>(
      std::max({for_bytes, requests_.debt(0, now),
                std::min<Duration>(request_time_.debt(0, now), hold_max)}));
}

void Throttle::charge_response(Traffic traffic, std::size_t response_bytes, Time now) {
  const ByteMeters& meters = bytes_of(traffic);
  if (traffic == Traffic::fetch) {
    // Responses that were denied their records are free, or a low rate would be spent on them.
    if (meters.connection.turn || meters.quota.turn) return;
    meters.quota.spend(response_bytes, now);
  }
  meters.connection.spend(response_bytes, now);
}

void Throttle::charge_time_since(Time start) {
  if (!request_time_.bucket) return;
  const Time now = Time::clock::now();
  using Percent = std::chrono::duration<double, std::centi>;
  request_time_.bucket->spend(Percent(now - start).count(), now);
}

}  // namespace varve::inline v0::kafka
