// ops/bench/delayed_transport.h
// Makes a server seem distant: each write and the TLS handshake wait for one round trip first.
// Threads: as smtp::Transport.
// Errors:  kAborted if the transport is cancelled or closed during the wait.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>

#include "smtp/stream/transport.h"

namespace holdfast::bench {

// `latency` may be zero. `on_handshake` is called after a successful TLS handshake as server.
std::unique_ptr<smtp::Transport> MakeDelayedTransport(
    std::unique_ptr<smtp::Transport> inner, absl::Duration latency,
    std::function<void(const smtp::TlsFacts&)> on_handshake);

}  // namespace holdfast::bench
