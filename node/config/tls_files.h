// node/config/tls_files.h
// Validates a certificate, its key and a CA file, so that errors show before the first connection.
// Threads: functions without state.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

namespace holdfast::node {

struct TlsFinding {
  std::string field;  // "certificate_file", "key_file" or "authority_file".
  std::string text;
  // The certificate is usable, but peers may reject it: it has expired, or is not valid yet.
  bool warning = false;
};

// Checks readable PEM files; an empty path is skipped. It checks every certificate of
// `authority_file`, and the first one of `certificate_file`, which is the node's own.
std::vector<TlsFinding> InspectTlsFiles(const std::string& certificate_file,
                                        const std::string& key_file,
                                        const std::string& authority_file, absl::Time now);

}  // namespace holdfast::node
