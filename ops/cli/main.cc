#include <openssl/crypto.h>

#include <iostream>

#include "ops/cli/commands/cli.h"

int main(int argc, char** argv) {
  // gRPC's threads may still use OpenSSL while the process exits.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  return holdfast::cli::RunCli(arguments, {std::cin, std::cout, std::cerr});
}
