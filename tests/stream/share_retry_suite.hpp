// Delayed redelivery and dead letters, for a single node and a cluster.
#pragma once

#include "stream/share_suite.hpp"

namespace varve::stream::suite {

// Each record's value, followed by those of its headers.
inline Strings dead_letters_in(ServiceCalls& rig, const std::string& topic) {
  Strings all;
  FetchedRecords records(rig.fetch(0, Isolation::read_committed, {topic, 0}), 0);
  while (const auto record = records.next().value()) {
    std::string& line = all.emplace_back(record->value ? text(*record->value) : "null");
    for (const Header& header : record->headers)
      line.append("|").append(text(header.value.value()));
  }
  return all;
}

inline void check_share_delays(ServiceCalls& rig, Broker& broker) {
  enqueue_records(rig, "delays", 3);
  broker.configure_group("delays", {{"share.redelivery.backoff.ms", "3600000"}}).value();
  auto consumer = broker.share_consumer({"delays"}, {"delays"}).value();
  const auto take = [&] { return consumer.next(patience).value().value().location(); };
  CHECK(consumer.acknowledge(take(), Disposition::release));
  CHECK(consumer.release_after(take(), 1h));
  const Location last = take();
  CHECK(code_of(consumer.release_after(last, -1ms)) == Errc::invalid_request);
  CHECK(code_of(consumer.release_after(last, 169h)) == Errc::invalid_request);
  CHECK(consumer.release_after(last, 30ms));
  CHECK(take().offset.value == 2);
  CHECK_FALSE(consumer.next(0ms).value());
}

inline void check_dead_letters(ServiceCalls& rig) {
  enqueue_records(rig, "mail", 3);
  const GroupConfig config{{"errors.deadletterqueue.topic.name", "mail.dead"},
                           {"share.delivery.count.limit", "2"}};
  CHECK(configure_group(rig, "mail", config) == Errc::invalid_config);
  rig.create("mail.dead");
  REQUIRE(configure_group(rig, "mail", config) == Errc::none);
  const ShareWorker a(rig, "mail");
  CHECK(a.take() == "0-3x1");
  CHECK(a.say(ShareVerdict::accept, 0, 1) == Errc::none);
  CHECK(a.say(ShareVerdict::reject, 1, 2) == Errc::none);
  CHECK(a.say(ShareVerdict::release, 2, 3) == Errc::none);
  CHECK(a.take() == "2-3x2");
  CHECK(a.say(ShareVerdict::release, 2, 3) == Errc::none);
  REQUIRE(comes_true([&] { return a.finds_nothing() && a.progress().start == 3; }));
  CHECK(dead_letters_in(rig, "mail.dead") ==
        Strings{"v|mail|0|1|mail|1|rejected", "v|mail|0|2|mail|2|delivery limit reached"});
}

// `interrupt` replaces the coordinator. Offset 1 of "kept" is then still delayed by an hour.
inline void check_retry_recovery(ServiceCalls& rig, const std::function<void()>& interrupt) {
  enqueue_records(rig, "kept", 3);
  rig.create("kept.dead");
  REQUIRE(configure_group(rig, "kept",
                          {{"errors.deadletterqueue.topic.name", "kept.dead"},
                           {"errors.deadletterqueue.copy.record.enable", "false"},
                           {"share.redelivery.backoff.ms", "3600000"}}) == Errc::none);
  {
    const ShareWorker a(rig, "kept");
    a.session->restrict_dead_letters("");
    CHECK(a.take() == "0-3x1");
    CHECK(a.say(ShareVerdict::reject, 0, 1) == Errc::none);
    CHECK(a.say(ShareVerdict::release, 1, 2) == Errc::none);
    a.session->await_dead_letters(patience);
    CHECK(a.progress().unfinished == 3);
    CHECK(a.progress().jobs_in(0, 7) == ShareJobs{4, 1, 1, 1});
  }
  interrupt();
  const ShareWorker b(rig, "kept", "b");
  if (rig.service().catalog().cluster()) {
    CHECK(ShareWorker(rig, "kept").say(ShareVerdict::accept, 2, 3) == Errc::none);
  } else {
    CHECK(b.take() == "2-3x2");
    CHECK(b.say(ShareVerdict::accept, 2, 3) == Errc::none);
  }
  REQUIRE(comes_true([&] { return b.finds_nothing() && b.progress().start == 1; }));
  CHECK(dead_letters_in(rig, "kept.dead").at(0) == "null|kept|0|0|kept|1|rejected");
}

}  // namespace varve::stream::suite
