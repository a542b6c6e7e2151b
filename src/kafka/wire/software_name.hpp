// A client software name that changes the answer to ApiVersions.
#pragma once

namespace varve::inline v0::kafka::wire {

// A client of this name is offered Metadata and Fetch without topic IDs. The command sends it, because
// librdkafka 2.4 to at least 2.8 uses freed memory once it sees a topic's ID change.
inline constexpr const char* software_without_topic_ids = "varve-without-topic-ids";

}  // namespace varve::inline v0::kafka::wire
