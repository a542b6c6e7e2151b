// The installed storage contract, and its helpers for varve's other tests.
#pragma once

#include "catch.hpp"
#include "varve/testing/storage_contract.hpp"

namespace varve::test {

using namespace testing::detail;

// The errors of varve's own backends also say where they happened.
inline constexpr contract::Errors own_backend_errors{.have_context = true};

template <class MakeStorage>
void check_storage_contract(MakeStorage make_storage) {
  contract::check_all(make_storage(), own_backend_errors);
}

template <class T, class Code>
bool failed_with(const Result<T>& result, Code code) {
  return own_backend_errors.mismatch(result, code).empty();
}

}  // namespace varve::test
