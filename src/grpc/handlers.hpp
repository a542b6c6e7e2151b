// The handlers of varve.v1.Broker. reactor.cpp maps the RPCs to them.
#pragma once

#include "grpc/call.hpp"

namespace varve::inline v0::grpc {

// produce.cpp
void produce(Call& call);
void init_producer(Call& call);

// consume.cpp
void consume(Call& call);
void consume_stream(Call& call);
void commit_offsets(Call& call);
void fetch_offsets(Call& call);

// topics.cpp
void create_topic(Call& call);
void delete_topic(Call& call);
void list_topics(Call& call);
void describe_topic(Call& call);
void alter_topic_config(Call& call);
void create_partitions(Call& call);
void get_servers(Call& call);

}  // namespace varve::inline v0::grpc
