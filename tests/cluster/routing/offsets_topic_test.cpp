#include "cluster/golden_samples.hpp"
#include "cluster/routing/calls.hpp"

namespace varve::cluster::routing {
namespace {

TEST_CASE("routing: the calls for the offsets topic keep their encoding", "[cluster][routing]") {
  check_golden({{"fetch", std::string(text(encode_call(stream::FetchOffsetsTopic{1, 2})))},
                {"seek", std::string(text(encode_call(stream::SeekOffsetsTopic{3})))}},
               "offsets_topic_level3.txt");
}

}  // namespace
}  // namespace varve::cluster::routing
