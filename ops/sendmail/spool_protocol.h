// ops/sendmail/spool_protocol.h
// The protocol on the Unix socket between sendmail, which any user may run, and the spooler. A
// field consists of a one-letter tag, a length and the value.
//
//   spooler                          sendmail
//   kDomain, kAccount, kFullName
//                                    kList; or kConnect; or kKey, kMoment, kSender, kRecipient...,
//                                    kInvalidRecipient..., options such as kMailBack, and kText
//   kDone or kConnection
//
// Threads: one at a time.
// Owns:    the socket.
// Errors:  false or nullopt: the peer disconnected, timed out or violated the protocol. The outcome
//          of the message is then unknown.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast::sendmail {

enum class Tag : char {
  kDomain = 'd',    // The domain of this machine's addresses.
  kAccount = 'a',   // The caller's account name.
  kFullName = 'f',  // May be empty.
  kKey = 'k',       // 16 hexadecimal digits, the same when a message is offered again.
  kMoment = 'm',    // When sendmail was called: Unix time in seconds.
  kSender = 's',    // Empty: the null sender.
  kRecipient = 'r',
  kInvalidRecipient = 'i',     // Not an address: the sender gets a bounce.
  kRecipientParameters = 'p',  // RCPT TO parameters for the preceding recipient of either kind.
  kMailParameters = 'q',       // MAIL FROM parameters.
  kVerp = 'v',                 // The two delimiters.
  kMailBack = 'b',             // A refusal is also mailed to the sender.
  kText = 't',
  kList = 'l',  // Lists the caller's spooled mail; for root, all of it.
  kDone = 'e',  // An exit code of sysexits.h, a space, and a message for the caller.
};

// What the answer to kList covers. It stands in place of the exit code, before the entries in the
// format of mailq_format.h.
enum class Listed {
  kPart = 0,  // The caller's own mail.
  kSpool = 1,
  kSpoolOfRemoteRelay = 2,  // All of it, and the settings name the nodes.
};

struct FieldHead {
  Tag tag = Tag::kDone;
  uint64_t bytes = 0;
};

class SpoolConnection {
 public:
  // `seconds`: the timeout of each read and write.
  SpoolConnection(int socket, int seconds);
  ~SpoolConnection();
  SpoolConnection(const SpoolConnection&) = delete;
  SpoolConnection& operator=(const SpoolConnection&) = delete;

  bool Send(Tag tag, std::string_view value);

  std::optional<FieldHead> ReadHead();
  // Reads the value that follows `head`. Fails if it is longer than `bytes_max`.
  std::optional<std::string> ReadValue(const FieldHead& head, size_t bytes_max);
  // Reads up to `size` bytes of a value. Returns 0 on error.
  size_t ReadSome(char* into, size_t size);

  int socket() const { return socket_; }

 private:
  bool SendAll(std::string_view bytes);

  const int socket_;
};

// Connects to the spooler. Returns -1 and sets errno on failure.
int ConnectTo(const std::string& path);

}  // namespace holdfast::sendmail
