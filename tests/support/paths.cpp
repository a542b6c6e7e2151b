#include "support/paths.hpp"

#include "support/platform.hpp"

namespace varve::test {

const std::filesystem::path tests_dir = VARVE_TEST_DIR;
const std::filesystem::path docs_dir = tests_dir.parent_path() / "docs";
const std::filesystem::path varve_command = VARVE_TEST_CLI;
const bool is_posix_variant = VARVE_TEST_POSIX != 0;

}  // namespace varve::test
