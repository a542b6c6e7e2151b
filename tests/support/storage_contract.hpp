// The installed storage contract, and its helpers for varve's other tests.
#pragma once

#include "catch.hpp"
#include "varve/testing/storage_contract.hpp"

namespace varve::test {

using testing::check_storage_contract;
using namespace testing::detail;

}  // namespace varve::test
