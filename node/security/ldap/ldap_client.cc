#include "node/security/ldap/ldap_client.h"

#include <ldap.h>
#include <openldap.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/security/ldap/ldap_certificate.h"
#include "node/security/ldap/ldap_socket.h"
#include "smtp/stream/system_roots.h"

namespace holdfast::node {
namespace {

// OpenLDAP's default limit. Active Directory allows 1,000.
constexpr int kLdapPageEntries = 500;
constexpr size_t kLdapReferencesMax = 10;
constexpr size_t kLdapLoginServersMax = 3;

struct FreeLdapMessage {
  void operator()(LDAPMessage* message) const { ldap_msgfree(message); }
};
using LdapMessage = std::unique_ptr<LDAPMessage, FreeLdapMessage>;

std::string TakeLdapText(char* text) {
  std::string copy = text == nullptr ? "" : text;
  ldap_memfree(text);
  return copy;
}

std::string_view ViewOf(const berval& value) { return {value.bv_val, value.bv_len}; }

// A server's text, as one short line.
std::string ServerText(std::string_view text) {
  std::string line = MendUtf8(Trimmed(text.substr(0, 200)));
  std::ranges::replace_if(line, IsAsciiControl, ' ');
  return line;
}

struct LdapResult {
  int code = LDAP_OTHER;
  std::string text;
  std::string cookie;  // Empty: there are no more pages.
};

absl::Status SearchStatus(const LdapResult& result) {
  if (result.code == LDAP_SUCCESS) return absl::OkStatus();
  const char* advice = "";
  if (result.code == LDAP_SIZELIMIT_EXCEEDED || result.code == LDAP_ADMINLIMIT_EXCEEDED)
    advice = "; raise the server's size limit for this account (olcLimits in OpenLDAP)";
  if (result.code == LDAP_NO_SUCH_OBJECT) advice = "; check `base`, and the account's read access";
  if (result.code == LDAP_REFERRAL) advice = "; referrals are not followed, so check `base`";
  const bool is_transient = result.code == LDAP_BUSY || result.code == LDAP_UNAVAILABLE ||
                            result.code == LDAP_TIMELIMIT_EXCEEDED || result.code == LDAP_OTHER;
  return MakeStatus(
      is_transient ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
      "the search ended with {}{}", result.text, advice);
}

// The attributes of an entry whose values are incomplete, with the index of the next value.
using LdapRanges = std::map<std::string, uint64_t>;

}  // namespace

class LdapClient::Impl {
 public:
  explicit Impl(std::function<bool()> is_stopping) : socket_(std::move(is_stopping)) {}
  ~Impl() {
    socket_.Allow(absl::Milliseconds(100));
    Close();
  }

  absl::Status Connect(const DirectoryServer& server, std::string authority_file) {
    if (authority_file.empty()) authority_file = smtp::SystemRootsFile();
    socket_.Allow(kLdapConnectTime);
    HOLDFAST_RETURN_IF_ERROR(OpenSocket(server));
    if (!server.implicit_tls && socket_.is_loopback()) return absl::OkStatus();
    HOLDFAST_RETURN_IF_ERROR(PrepareTls(server, authority_file, LDAP_OPT_X_TLS_HARD));
    if (ldap_install_tls(ldap_) == LDAP_SUCCESS) return CheckTlsVersion();
    if (socket_.failure() != nullptr) return Failure("the TLS handshake failed");
    const std::string cause = ExplainFailedHandshake(server, authority_file);
    Close();
    return MakeStatus(absl::StatusCode::kUnavailable, "the TLS handshake failed: {}", cause);
  }

  absl::Status Bind(const std::string& dn, std::string password) {
    berval credential = {password.size(), password.data()};
    int id = 0;
    if (ldap_sasl_bind(ldap_, dn.c_str(), LDAP_SASL_SIMPLE, &credential, nullptr, nullptr, &id) !=
        LDAP_SUCCESS)
      return Failure("the bind failed");
    HOLDFAST_ASSIGN_OR_RETURN(const LdapResult result, AwaitResult(id, LDAP_RES_BIND));
    if (result.code == LDAP_SUCCESS) return absl::OkStatus();
    // 389 Directory Server reports a lockout as a constraint violation.
    const bool is_wrong =
        result.code == LDAP_INVALID_CREDENTIALS || result.code == LDAP_INAPPROPRIATE_AUTH ||
        result.code == LDAP_NO_SUCH_OBJECT || result.code == LDAP_CONSTRAINT_VIOLATION;
    return MakeStatus(
        is_wrong ? absl::StatusCode::kUnauthenticated : absl::StatusCode::kUnavailable,
        "the bind ended with {}", result.text);
  }

  absl::Status Search(const Query& query, const Visitor& visit) {
    socket_.Allow(query.time_max);
    std::string cookie;
    do {
      // No other request is sent before the page has ended.
      std::vector<std::pair<LdapEntry, LdapRanges>> incomplete;
      const auto take = [&](LDAPMessage* message) -> absl::Status {
        LdapEntry entry;
        HOLDFAST_ASSIGN_OR_RETURN(LdapRanges ranges, ReadEntry(message, &entry));
        if (ranges.empty()) return visit(entry);
        if (incomplete.size() > 2 * size_t{kLdapPageEntries})
          return absl::FailedPreconditionError("the server ignores the size of pages");
        incomplete.emplace_back(std::move(entry), std::move(ranges));
        return absl::OkStatus();
      };
      HOLDFAST_ASSIGN_OR_RETURN(cookie, Ask(query, &cookie, take));
      for (auto& [entry, ranges] : incomplete) {
        HOLDFAST_RETURN_IF_ERROR(CompleteEntry(std::move(ranges), &entry));
        HOLDFAST_RETURN_IF_ERROR(visit(std::exchange(entry, {})));
      }
    } while (!cookie.empty());
    return absl::OkStatus();
  }

  std::vector<std::string> references;

 private:
  using TakeEntry = std::function<absl::Status(LDAPMessage*)>;

  bool Set(int option, const void* value) {
    return ldap_set_option(ldap_, option, value) == LDAP_OPT_SUCCESS;
  }

  absl::Status Failure(std::string_view what) const {
    int code = LDAP_OTHER;
    ldap_get_option(ldap_, LDAP_OPT_RESULT_CODE, &code);
    const char* why = code == LDAP_SERVER_DOWN ? "the connection was lost" : ldap_err2string(code);
    if (socket_.failure() != nullptr) why = socket_.failure();
    return MakeStatus(code == LDAP_FILTER_ERROR ? absl::StatusCode::kFailedPrecondition
                                                : absl::StatusCode::kUnavailable,
                      "{}: {}", what, why);
  }

  void Close() {
    if (ldap_ != nullptr) ldap_unbind_ext(std::exchange(ldap_, nullptr), nullptr, nullptr);
  }

  absl::Status OpenSocket(const DirectoryServer& server) {
    // The library's first call reads its configuration, and is not thread-safe.
    static const int kInitialized = [] {
      int level = 0;
      return ldap_get_option(nullptr, LDAP_OPT_DEBUG_LEVEL, &level);
    }();
    HOLDFAST_ASSIGN_OR_RETURN(const int descriptor, socket_.Connect(server));
    const int version = LDAP_VERSION3;
    const int never = LDAP_DEREF_NEVER;
    ber_len_t bytes_max = kLdapEntryBytesMax;
    if (kInitialized != LDAP_OPT_SUCCESS ||
        ldap_init_fd(descriptor, LDAP_PROTO_TCP, server.url.c_str(), &ldap_) != LDAP_SUCCESS) {
      close(descriptor);
      return absl::UnavailableError("libldap cannot use the connection");
    }
    if (!Set(LDAP_OPT_PROTOCOL_VERSION, &version) || !Set(LDAP_OPT_REFERRALS, LDAP_OPT_OFF) ||
        !Set(LDAP_OPT_DEREF, &never) ||
        ldap_get_option(ldap_, LDAP_OPT_SOCKBUF, &buffer_) != LDAP_OPT_SUCCESS ||
        ber_sockbuf_ctrl(buffer_, LBER_SB_OPT_SET_MAX_INCOMING, &bytes_max) != 1 ||
        !socket_.AttachTo(buffer_))
      return Failure("libldap has refused an option");
    return absl::OkStatus();
  }

  // The options are this connection's own, so ldap.conf and the environment cannot weaken them.
  absl::Status PrepareTls(const DirectoryServer& server, const std::string& authority_file,
                          int verification) {
    const int version = LDAP_OPT_X_TLS_PROTOCOL_TLS1_2;
    const int is_server = 0;
    if (access(authority_file.c_str(), R_OK) != 0 ||
        !Set(LDAP_OPT_X_TLS_REQUIRE_CERT, &verification) ||
        !Set(LDAP_OPT_X_TLS_PROTOCOL_MIN, &version) ||
        !Set(LDAP_OPT_X_TLS_CACERTFILE, authority_file.c_str()) ||
        !Set(LDAP_OPT_X_TLS_NEWCTX, &is_server)) {
      return MakeStatus(absl::StatusCode::kUnavailable,
                        "cannot read certificate authorities from `{}`", authority_file);
    }
    if (!server.implicit_tls) {
      int id = 0;
      if (ldap_start_tls(ldap_, nullptr, nullptr, &id) != LDAP_SUCCESS)
        return Failure("STARTTLS failed");
      HOLDFAST_ASSIGN_OR_RETURN(const LdapResult result, AwaitResult(id, LDAP_RES_EXTENDED));
      if (result.code != LDAP_SUCCESS) {
        return MakeStatus(absl::StatusCode::kUnavailable,
                          "TLS is required, but STARTTLS ended with {}", result.text);
      }
    }
    return absl::OkStatus();
  }

  // With GnuTLS, libldap ignores LDAP_OPT_X_TLS_PROTOCOL_MIN.
  absl::Status CheckTlsVersion() {
    char* name = nullptr;
    ldap_get_option(ldap_, LDAP_OPT_X_TLS_VERSION, &name);
    const std::string version = TakeLdapText(name);  // "TLS1.2", or "TLSv1.2" with OpenSSL.
    const size_t number = version.find("1.");
    if (version.starts_with("TLS") && number != version.npos && version.substr(number) >= "1.2")
      return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kUnavailable,
                      "the server uses {}, but TLS 1.2 or later is required", version);
  }

  // libldap discards the cause and the certificate. A second handshake, without verification, gets
  // the certificate. The caller must close that connection unused.
  std::string ExplainFailedHandshake(const DirectoryServer& server,
                                     const std::string& authority_file) {
    Close();
    absl::Status status = OpenSocket(server);
    if (status.ok()) status = PrepareTls(server, authority_file, LDAP_OPT_X_TLS_NEVER);
    if (!status.ok()) return std::string(Message(status));
    if (ldap_install_tls(ldap_) != LDAP_SUCCESS) {
      if (socket_.failure() != nullptr) return socket_.failure();
      return "the server must offer TLS 1.2 or later on this port, and must not require a client "
             "certificate";
    }
    berval der = {};
    ldap_get_option(ldap_, LDAP_OPT_X_TLS_PEERCERT, &der);
    const std::unique_ptr<void, decltype(&ber_memfree)> owned(der.bv_val, ber_memfree);
    return ExplainRefusedCertificate(ViewOf(der), server.host, authority_file);
  }

  absl::StatusOr<LdapMessage> NextMessage(int id) {
    while (ber_sockbuf_ctrl(buffer_, LBER_SB_OPT_DATA_READY, nullptr) > 0 ||
           socket_.Await(POLLIN)) {
      timeval no_wait = {};
      LDAPMessage* message = nullptr;
      const int type = ldap_result(ldap_, id, LDAP_MSG_ONE, &no_wait, &message);
      LdapMessage owned(message);
      if (type > 0) return owned;
      if (type < 0) break;
    }
    return Failure("there was no complete answer");
  }

  absl::StatusOr<LdapResult> ReadResult(LDAPMessage* message, int type) {
    LdapResult result;
    char* detail = nullptr;
    LDAPControl** controls = nullptr;
    int parsed = ldap_msgtype(message) != type
                     ? LDAP_DECODING_ERROR
                     : ldap_parse_result(ldap_, message, &result.code, nullptr, &detail, nullptr,
                                         &controls, /*freeit=*/0);
    const std::string said = ServerText(TakeLdapText(detail));
    result.text = format("`{}{}{}`", ldap_err2string(result.code), said.empty() ? "" : ": ", said);
    if (LDAPControl* const page = ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, nullptr)) {
      ber_int_t estimate = 0;
      berval cookie = {};
      parsed = ldap_parse_pageresponse_control(ldap_, page, &estimate, &cookie);
      result.cookie = ViewOf(cookie);
      ber_memfree(cookie.bv_val);
    }
    ldap_controls_free(controls);
    if (parsed != LDAP_SUCCESS) return absl::UnavailableError("the server's answer is malformed");
    return result;
  }

  absl::StatusOr<LdapResult> AwaitResult(int id, int type) {
    HOLDFAST_ASSIGN_OR_RETURN(const LdapMessage message, NextMessage(id));
    return ReadResult(message.get(), type);
  }

  // With a `cookie`, one page of the subtree; otherwise the base entry. Returns the next cookie.
  absl::StatusOr<std::string> Ask(Query query, std::string* cookie, const TakeEntry& take) {
    std::vector<char*> names;
    for (std::string& name : query.attributes) names.push_back(name.data());
    names.push_back(nullptr);
    LDAPControl* controls[] = {nullptr, nullptr};
    if (cookie != nullptr) {
      berval value = {cookie->size(), cookie->data()};
      if (ldap_create_page_control(ldap_, kLdapPageEntries, &value, /*iscritical=*/0, controls) !=
          LDAP_SUCCESS)
        return Failure("the search failed");
    }
    int id = 0;
    const int sent = ldap_search_ext(
        ldap_, query.base.c_str(), cookie != nullptr ? LDAP_SCOPE_SUBTREE : LDAP_SCOPE_BASE,
        query.filter.c_str(), names.data(), 0, controls, nullptr, nullptr, LDAP_NO_LIMIT, &id);
    ldap_control_free(controls[0]);
    if (sent != LDAP_SUCCESS) return Failure("the search failed");
    while (true) {
      HOLDFAST_ASSIGN_OR_RETURN(const LdapMessage message, NextMessage(id));
      if (ldap_msgtype(message.get()) == LDAP_RES_SEARCH_ENTRY) {
        HOLDFAST_RETURN_IF_ERROR(take(message.get()));
      } else if (ldap_msgtype(message.get()) == LDAP_RES_SEARCH_REFERENCE) {
        NoteReference(message.get());
      } else {
        HOLDFAST_ASSIGN_OR_RETURN(LdapResult result,
                                  ReadResult(message.get(), LDAP_RES_SEARCH_RESULT));
        HOLDFAST_RETURN_IF_ERROR(SearchStatus(result));
        return std::move(result.cookie);
      }
    }
  }

  void NoteReference(LDAPMessage* message) {
    char** urls = nullptr;
    ldap_parse_reference(ldap_, message, &urls, nullptr, /*freeit=*/0);
    if (urls != nullptr && urls[0] != nullptr && references.size() < kLdapReferencesMax &&
        !std::ranges::contains(references, ServerText(urls[0])))
      references.push_back(ServerText(urls[0]));
    ldap_memvfree(reinterpret_cast<void**>(urls));
  }

  // Adds the values of `message` to `entry`.
  absl::StatusOr<LdapRanges> ReadEntry(LDAPMessage* message, LdapEntry* entry) {
    BerElement* reader = nullptr;
    berval name = {};
    bool is_valid = ldap_get_dn_ber(ldap_, message, &reader, &name) == LDAP_SUCCESS;
    entry->dn = ViewOf(name);
    LdapRanges ranges;
    while (is_valid) {
      berval* values = nullptr;
      is_valid = ldap_get_attribute_ber(ldap_, message, reader, &name, &values) == LDAP_SUCCESS;
      if (!is_valid || name.bv_val == nullptr) break;
      const std::optional<LdapAttribute> attribute = ParseLdapAttribute(ViewOf(name));
      is_valid = attribute.has_value();
      for (const berval* one = values; attribute && one != nullptr && one->bv_val != nullptr; ++one)
        entry->attributes[attribute->type].emplace_back(ViewOf(*one));
      if (attribute && attribute->next_value) ranges[attribute->type] = *attribute->next_value;
      ber_memfree(values);
    }
    ber_free(reader, /*freebuf=*/0);
    if (!is_valid) return absl::UnavailableError("the server has sent a malformed entry");
    return ranges;
  }

  absl::Status CompleteEntry(LdapRanges ranges, LdapEntry* entry) {
    const std::string dn = entry->dn;
    while (!ranges.empty()) {
      Query query{dn, "(objectClass=*)", {}, {}};
      for (const auto& [type, next] : ranges)
        query.attributes.push_back(format("{};range={}-*", type, next));
      const LdapRanges asked = std::exchange(ranges, {});
      bool has_answer = false;
      const auto take = [&](LDAPMessage* message) -> absl::Status {
        HOLDFAST_ASSIGN_OR_RETURN(ranges, ReadEntry(message, entry));
        size_t bytes = 0;
        for (const auto& [type, values] : entry->attributes) {
          for (const std::string& value : values) bytes += value.size() + 1;
        }
        has_answer = bytes <= kLdapEntryBytesMax;
        return has_answer ? absl::OkStatus() : absl::CancelledError();
      };
      const absl::Status status = Ask(std::move(query), nullptr, take).status();
      if (!status.ok() && !absl::IsCancelled(status)) return status;
      if (has_answer && ranges != asked) continue;
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "the values of `{}` are incomplete, or take more than {} MiB",
                        ServerText(dn), kLdapEntryBytesMax >> 20);
    }
    return absl::OkStatus();
  }

  LdapSocket socket_;
  LDAP* ldap_ = nullptr;
  Sockbuf* buffer_ = nullptr;  // Owned by `ldap_`.
};

LdapClient::LdapClient(std::function<bool()> is_stopping)
    : impl_(std::make_unique<Impl>(std::move(is_stopping))) {}
LdapClient::~LdapClient() = default;

absl::Status LdapClient::Connect(const DirectoryServer& server, const std::string& authority_file) {
  return impl_->Connect(server, authority_file);
}

absl::Status LdapClient::Open(const DirectoryServer& server, const std::string& authority_file,
                              const std::string& dn, const std::string& password) {
  // To a server that reads it as a C string, a password that begins with NUL is empty too.
  if (!dn.empty() && (password.empty() || password.contains('\0')))
    return absl::UnauthenticatedError("the password is empty, or contains NUL");
  HOLDFAST_RETURN_IF_ERROR(impl_->Connect(server, authority_file));
  return impl_->Bind(dn, dn.empty() ? "" : password);
}

absl::Status LdapClient::Search(const Query& query, const Visitor& visit) {
  return impl_->Search(query, visit);
}

const std::vector<std::string>& LdapClient::references() const { return impl_->references; }

absl::Status CheckLdapPassword(const DirectorySettings& directory, const std::string& dn,
                               const std::string& password) {
  if (dn.empty() || dn.contains('\0')) return absl::UnauthenticatedError("the user has no entry");
  absl::Status status = absl::UnavailableError("the directory has no servers");
  const size_t count = directory.servers.size();
  const size_t first = *directory.login_server;
  for (size_t i = first; i < first + std::min(count, kLdapLoginServersMax); ++i) {
    const DirectoryServer& server = directory.servers[i % count];
    status = LdapClient().Open(server, directory.authority_file, dn, password);
    if (!absl::IsUnavailable(status)) break;
    status = absl::UnavailableError(format("{}: {}", server.url, Message(status)));
    *directory.login_server = (i + 1) % count;
  }
  return status;
}

}  // namespace holdfast::node
