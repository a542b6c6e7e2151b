#include <memory>

#include <varve/forwarding_storage.hpp>
#include <varve/memory_storage.hpp>
#include <varve/testing/storage_contract.hpp>

namespace {

class MyStorage : public varve::ForwardingStorage {
 public:
  MyStorage() : ForwardingStorage(varve::make_memory_storage()) {}
};

TEST_CASE("my backend keeps the storage contract") {
  varve::testing::check_storage_contract([] { return std::make_shared<MyStorage>(); });
}

}  // namespace
