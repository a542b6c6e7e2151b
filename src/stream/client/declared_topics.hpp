// What a node of a cluster needs of the declared topics before it can change their settings.
#pragma once

#include "options/declared_topics.hpp"
#include "stream/api/catalog.hpp"

namespace varve::inline v0::stream {

// Returns a topic's `config` with those declared settings that make it keep more records.
VARVE_EXPORT TopicConfig with_declared_retention(const Catalog& catalog, TopicConfig config,
                                                 const DeclaredTopic& wanted);

}  // namespace varve::inline v0::stream
