// Compaction, retention and Kafka's topic settings, on a single node and in a cluster.
#pragma once

#include "stream/format/batch.hpp"
#include "stream/topic_suite.hpp"
#include "stream/transactional_client.hpp"
#include "varve/compress/codecs.hpp"

namespace varve::stream::suite {

// Of the batches with records in one fetch.
inline std::vector<BatchHeader> headers_in(const FetchedPartition& fetched) {
  std::vector<BatchHeader> headers;
  for (Bytes rest = fetched.batches; !rest.empty();) {
    const BatchHeader header = parse_batch_header(rest).value();
    REQUIRE(has_valid_crc(rest.first(header.size)));
    if (header.count > 0) headers.push_back(header);
    rest = rest.subspan(header.size);
  }
  return headers;
}

inline std::ptrdiff_t markers_in(const FetchedPartition& fetched) {
  return std::ranges::count_if(headers_in(fetched), &BatchHeader::control);
}

inline void start_compaction(ServiceCalls& rig) {
  REQUIRE(alter(rig, {{"cleanup.policy", ConfigOp::set, "compact"},
                      {"max.compaction.lag.ms", ConfigOp::set, "20"},
                      {"delete.retention.ms", ConfigOp::set, "20"}}) == Errc::none);
}

inline bool comes_true_in_time(TestClock& clock, const std::function<bool()>& condition) {
  return comes_true([&] {
    clock.advance(100ms);
    return condition();
  });
}

// The broker's expiration_interval is short. A record's key is the first character of its value.
inline void check_quiet_compaction(ServiceCalls& rig, TestClock& clock) {
  rig.create("t", 1, {{"message.timestamp.type", "LogAppendTime"}});
  const Record mixed[] = {{.value = bytes("keyless")},
                          {bytes("z"), bytes("zipped")},
                          {bytes("d"), bytes("deleted")},
                          {bytes("d")}};
  const auto first = rig.produce(encode_batch(mixed, {}, {{compress::zstd()}}).value());
  TransactionalClient client(rig, "id");
  for (const auto& [value, commit] :
       {std::pair("a1", true), {"b1", false}, {"c1", true}, {"a2", true}, {"c2", false}}) {
    client.write(value);
    REQUIRE(client.end(commit) == Errc::none);
  }
  REQUIRE(comes_true([&] { return markers_in(rig.fetch(0)) == 5; }));

  start_compaction(rig);
  const Strings kept{"zipped", "c1", "a2"};
  CHECK(comes_true_in_time(clock, [&] {
    const FetchedPartition fetched = rig.fetch(0);
    // Two markers have records, and one is the last of a producer that is still known.
    return markers_in(fetched) == 3 && fetched.aborted.empty() && rig.read() == kept;
  }));
  CHECK(rig.read(Isolation::read_uncommitted) == kept);
  const BatchHeader rewritten = headers_in(rig.fetch(0)).at(0);
  CHECK(rewritten.codec() == static_cast<int>(CodecId::zstd));
  CHECK(rewritten.log_append_time());
  CHECK(rewritten.max_timestamp == first.log_append_time);
  client.write("e1");
  REQUIRE(client.end(true) == Errc::none);
  CHECK(comes_true([&] { return rig.read() == Strings{"zipped", "c1", "a2", "e1"}; }));
}

// `meanwhile` runs while replicas still keep the records. It may use the topic "t".
inline void check_retention_by_record_time(ServiceCalls& rig, TestClock& clock,
                                           const std::function<void()>& meanwhile) {
  const TopicPartition aged{"aged", 0};
  rig.create(aged.topic, 1, {{"retention.ms", "86400000"}, {"segment.bytes", "16384"}});
  const std::string large(7000, 'x');  // one fills a segment
  const Record record{.value = bytes(large)};
  for (const auto age : {30h, 25h, 0h, 25h, 25h})
    rig.produce(encode_batch({&record, 1}, clock.now() - age).value(), aged);
  meanwhile();
  CHECK(rig.read(Isolation::read_committed, aged).size() == 5);
  const AlterConfigRequest change{aged.topic,
                                  {{"retention.timestamp.type", ConfigOp::set, "CreateTime"}}};
  REQUIRE(rig.call<Status>(&Catalog::alter_config, change).ok());
  CHECK(comes_true([&] { return rig.offset(ListOffset::earliest, aged).offset == 2; }));
  CHECK(rig.read(Isolation::read_committed, aged).size() == 3);
}

inline void check_kafka_settings(ServiceCalls& rig, const char* min_insync) {
  std::string replicas = "0:1";
  for (int i = 1; i < 1000; ++i) replicas += "," + std::to_string(i) + ":1";
  const TopicConfig config{{"compression.gzip.level", "9"},
                           {"compression.lz4.level", "17"},
                           {"compression.zstd.level", "-131072"},
                           {"errors.deadletterqueue.group.enable", "true"},
                           {"follower.replication.throttled.replicas", "*"},
                           {"leader.replication.throttled.replicas", replicas},
                           {"max.decompressed.message.bytes", "100"},
                           {"min.insync.replicas", min_insync},
                           {"remote.copy.lag.bytes", "1"},
                           {"remote.copy.lag.ms", "-1"},
                           {"remote.log.copy.disable", "true"},
                           {"remote.log.delete.on.disable", "true"},
                           {"retention.bytes", "-5"}};
  rig.create("t", 1, config);
  const std::string large(200, 'x');
  CHECK(rig.produce(batch_of({large})).status.ok());
  CHECK(rig.produce(batch_of(Strings(50, "small"), {{compress::lz4()}})).status.ok());
  CHECK(rig.produce(batch_of({"a", large}, {{compress::lz4()}})).record_errors.at(0).index == 1);

  std::vector<ConfigChange> resets;
  for (const auto& [name, value] : config) {
    CHECK(setting_of(rig, name).value == value);
    resets.push_back({name, ConfigOp::remove});
  }
  CHECK(alter(rig, resets) == Errc::none);
  for (const auto& [name, value] : TopicConfig{{"compression.gzip.level", "0"},
                                               {"compression.lz4.level", "18"},
                                               {"compression.zstd.level", "23"},
                                               {"retention.timestamp.type", "createtime"}})
    CHECK(alter(rig, {{name, ConfigOp::set, value}}) == Errc::invalid_config);

  for (const char* name : {"__consumer_offsets", "__transaction_state", "__share_group_state"}) {
    CHECK(rig.call<TopicResult>(&Catalog::resolve_topic, name, true).status.code ==
          Errc::invalid_topic);
  }
}

}  // namespace varve::stream::suite
