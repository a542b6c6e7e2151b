// `varve serve` in a build without the Kafka server.
#include "../commands.hpp"

namespace varve::cli {

void add_serve_command(Command& varve) {
  varve.add_unavailable_command(
      "serve", "Run a broker for Kafka clients",
      "-DVARVE_WITH_COMPRESS=ON -DVARVE_WITH_STREAM=ON -DVARVE_WITH_AUTH=ON -DVARVE_WITH_KAFKA=ON");
}

}  // namespace varve::cli
