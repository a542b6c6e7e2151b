// Certificates, made as those who run nodes make them.
#pragma once

#include <cstdlib>
#include <string>

#include "support/catch.hpp"
#include "support/temp_dir.hpp"
#include "varve/tls.hpp"

namespace varve::test {

// Who signs them.
class Authority {
 public:
  Authority() { make("authority", ""); }

  // A certificate for who has that name or address, as in "IP:127.0.0.1" or "DNS:node.example".
  Tls issue(const std::string& whom) const {
    make(whom, " -CA " + path("authority.pem") + " -CAkey " + path("authority.key") +
                   " -addext subjectAltName=" + whom);
    return {path(whom + ".pem"), path(whom + ".key"), path("authority.pem")};
  }

 private:
  std::string path(const std::string& file) const { return directory_.path() / file; }

  void make(const std::string& name, const std::string& how) const {
    const std::string command =
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj "
        "/CN=" +
        name + " -keyout " + path(name + ".key") + " -out " + path(name + ".pem") + how + " 2>" +
        path("errors");
    REQUIRE(std::system(command.c_str()) == 0);
  }

  TempDir directory_;
};

}  // namespace varve::test
