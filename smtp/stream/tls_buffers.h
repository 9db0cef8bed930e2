// smtp/stream/tls_buffers.h
// TlsBuffers is the encrypted side of one OpenSSL connection. OpenSSL reads and writes these
// buffers and never a socket, so that several records take one system call. Private to tls_stream.
// Threads:  those of the connection.
// Lifetime: it outlives every read, write or handshake of the SSL.
#pragma once

#include <string>

#include "smtp/stream/read_buffer.h"

struct ssl_st;  // OpenSSL's SSL; its headers stay out of ours.

namespace holdfast::smtp {

struct TlsBuffers {
  explicit TlsBuffers(ssl_st* ssl);
  TlsBuffers(const TlsBuffers&) = delete;
  TlsBuffers& operator=(const TlsBuffers&) = delete;

  ReadBuffer received;  // OpenSSL reports SSL_ERROR_WANT_READ when this is empty.
  std::string unsent;
};

}  // namespace holdfast::smtp
