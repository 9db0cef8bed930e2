#include "smtp/stream/tls_buffers.h"

#include <openssl/bio.h>
#include <openssl/ssl.h>

#include "base/check.h"

namespace holdfast::smtp {
namespace {

TlsBuffers& BuffersOf(BIO* bio) { return *static_cast<TlsBuffers*>(BIO_get_data(bio)); }

int ReadReceived(BIO* bio, char* to, size_t size, size_t* count) {
  ReadBuffer& received = BuffersOf(bio).received;
  *count = received.view().copy(to, size);
  received.Consume(*count);
  BIO_clear_retry_flags(bio);
  if (*count > 0) return 1;
  BIO_set_retry_read(bio);
  return 0;
}

int AppendUnsent(BIO* bio, const char* bytes, size_t size, size_t* count) {
  BuffersOf(bio).unsent.append(bytes, size);
  *count = size;
  return 1;
}

long ControlBuffers(BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

const BIO_METHOD* NewBuffersMethod() {
  BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "buffers");
  HOLDFAST_CHECK(method != nullptr) << "out of memory for TLS";
  BIO_meth_set_read_ex(method, &ReadReceived);
  BIO_meth_set_write_ex(method, &AppendUnsent);
  BIO_meth_set_ctrl(method, &ControlBuffers);
  return method;
}

}  // namespace

TlsBuffers::TlsBuffers(SSL* ssl) {
  static const BIO_METHOD* const kMethod = NewBuffersMethod();
  BIO* const bio = BIO_new(kMethod);
  HOLDFAST_CHECK(bio != nullptr) << "out of memory for a TLS connection";
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
}

}  // namespace holdfast::smtp
