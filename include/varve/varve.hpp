// All of varve's core. It has no include guard, so that a later include can add the optional parts.

#include "varve/batch.hpp"
#include "varve/batch_compactor.hpp"
#include "varve/batch_view.hpp"
#include "varve/bytes.hpp"
#include "varve/checkpoint.hpp"
#include "varve/cipher.hpp"
#include "varve/compression.hpp"
#include "varve/embedding.hpp"
#include "varve/environment.hpp"
#include "varve/error.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/file_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/handler_queue.hpp"
#include "varve/inspect.hpp"
#include "varve/join.hpp"
#include "varve/journal.hpp"
#include "varve/log.hpp"
#include "varve/log_store.hpp"
#include "varve/logger.hpp"
#include "varve/memory_storage.hpp"
#include "varve/metrics.hpp"
#include "varve/named_reader.hpp"
#include "varve/observer.hpp"
#include "varve/options.hpp"
#include "varve/prometheus.hpp"
#include "varve/reader.hpp"
#include "varve/record.hpp"
#include "varve/replication.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"
#include "varve/salvage.hpp"
#include "varve/shared_reader.hpp"
#include "varve/snapshot.hpp"
#include "varve/storage.hpp"
#include "varve/subscription.hpp"
#include "varve/types.hpp"
#include "varve/values.hpp"
#include "varve/version.hpp"
#include "varve/watch.hpp"
#include "varve/write_ahead.hpp"

// The parts that need another library. The single header has the same macros.
#ifdef VARVE_INCLUDE_ASIO
#include "varve/asio.hpp"
#endif
#ifdef VARVE_INCLUDE_FMT
#include "varve/fmt.hpp"
#endif
#ifdef VARVE_INCLUDE_STORAGE_CONTRACT
#include "varve/testing/storage_contract.hpp"
#endif
