// ops/cli/remote/tls_diagnosis.h
// gRPC does not tell why a connection failed. This repeats the connection and the TLS handshake to
// find the cause. It sends no request.
// Threads: any; blocks for a few seconds at most, plus the name lookup.
#pragma once

#include <string>

#include "proto/bundle.pb.h"

namespace holdfast::cli {

// The cause and, where there is one, the remedy.
std::string DiagnoseConnection(const std::string& address, const admin::AdminBundle& credentials);

// A line if the administrator's certificate expires within 30 days; otherwise empty.
std::string ExpiryWarning(const admin::AdminBundle& credentials, const std::string& context);

}  // namespace holdfast::cli
