// smtp/stream/tcp_progress.h
// What the kernel knows of a TCP connection's sending side. Apart from tcp_stream.cc because the
// kernel's own header and the C library's can't be included together.
// Threads: thread-safe; system calls that never wait.
#pragma once

#include <cstddef>
#include <cstdint>

namespace holdfast::smtp {

// Bytes that the peer's kernel has acknowledged since the connection began; 0 if that can't be had.
uint64_t AcknowledgedBytes(int socket);
// So many bytes leave within 10 ms and without waiting for an acknowledgement, if they are written
// now. 0: earlier ones are still on their way, or the kernel doesn't tell.
size_t BytesLeavingAtOnce(int socket);
// The connection was reset, or given up by the kernel: what still stands in its queue will never be
// sent.
bool IsBroken(int socket);

}  // namespace holdfast::smtp
