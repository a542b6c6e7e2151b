// Which changes of a topic's settings can delete records.
#pragma once

#include <string>
#include <vector>

#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

// In the largest unit that is exact, such as "7 days".
VARVE_EXPORT std::string age_in_words(Millis age);

// One sentence for each way in which `after` deletes records that `before` keeps. It compares the
// rules and does not look at the records.
VARVE_EXPORT std::vector<std::string> deletion_warnings(const TopicSettings& before,
                                                        const TopicSettings& after);

}  // namespace varve::inline v0::stream
