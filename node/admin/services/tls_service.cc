#include "node/admin/services/tls_service.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_views.h"
#include "proto/tls.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kCertificateNameBytesMax = 253;
// The clock of a CA may be ahead of ours.
constexpr absl::Duration kIssuerClockSkew = absl::Minutes(5);

// It excludes kAcmePrefix.
bool IsCertificateName(const std::string& name) {
  return name.size() <= kCertificateNameBytesMax && std::ranges::all_of(name, [](unsigned char c) {
           return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.' || c == '*';
         });
}

const char* CertificateValidity(const CertificateFacts& facts, absl::Time now) {
  if (!facts.ValidAt(now)) return now < facts.not_before ? "not yet valid" : "expired";
  return facts.ExpiresSoon(now) ? "expires soon" : "valid";
}

void DescribeCertificate(const StoredCertificate& stored, absl::Time now,
                         admin::TlsCertificate* out) {
  const CertificateFacts& facts = stored.facts;
  out->set_name(stored.name);
  out->mutable_hosts()->Assign(facts.names.begin(), facts.names.end());
  out->set_issuer(facts.issuer);
  SetTimestamp(facts.not_before, out->mutable_not_before());
  SetTimestamp(facts.not_after, out->mutable_not_after());
  out->set_validity(CertificateValidity(facts, now));
  out->set_self_signed(facts.self_signed);
  out->set_sha256(facts.sha256);
  SetTimestamp(stored.author.changed, out->mutable_stored());
  out->set_actor(stored.author.actor);
}

// Null if the node's default certificate is not among `all`.
const StoredCertificate* DefaultCertificateOf(const RelayNode& node,
                                              const std::vector<StoredCertificate>& all) {
  if (node.certificates.empty()) return nullptr;
  const std::string sha256 = absl::BytesToHexString(node.certificates.front().certificate_sha256);
  const auto found = std::ranges::find_if(
      all, [&](const StoredCertificate& one) { return one.facts.sha256 == sha256; });
  return found == all.end() ? nullptr : &*found;
}

class TlsService final : public AdminMethods<admin::Tls> {
 public:
  explicit TlsService(const TlsServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(TlsImport, Import);
  HOLDFAST_ADMIN_METHOD(TlsList, List);
  HOLDFAST_ADMIN_METHOD(TlsRemove, Remove);

 private:
  absl::Status Import(const AdminCall& call, const admin::TlsImportRequest& request,
                      admin::TlsImportResponse* response) {
    std::vector<PemFile> files;
    for (const auto& file : request.files()) files.push_back({file.name(), file.content()});
    HOLDFAST_ASSIGN_OR_RETURN(const CertifiedKey certified, ReadCertificatePem(files));
    const CertificateFacts& facts = certified.facts;
    const std::string name =
        absl::AsciiStrToLower(request.name().empty() ? facts.names.front() : request.name());
    if (!IsCertificateName(name)) {
      return absl::InvalidArgumentError(
          "invalid certificate name: give --name with 1 to 253 of the characters a-z A-Z 0-9 - _ . "
          "*");
    }
    const absl::Time now = parts_.clock.Now();
    if (facts.not_before > now + kIssuerClockSkew && !request.force()) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "the certificate is not valid before {}; import it then, or use --force",
                        CertificateDate(facts.not_before));
    }
    if (certified.lacks_issuer) {
      response->add_warnings(
          format("the certificate of its issuer, {}, is missing; unless that is a root CA, import "
                 "it again with the chain",
                 facts.issuer));
    }
    if (facts.self_signed) response->add_warnings("the certificate is self-signed");
    if (!request.force()) HOLDFAST_RETURN_IF_ERROR(CheckNotNeeded(name, &facts));
    CompareWithCluster(name, facts, response);
    DescribeCertificate({name, "", facts, {call.Audited(), now}}, now,
                        response->mutable_certificate());
    return parts_.store.Put(name, certified,
                            NoteOf(call, format("{}, SHA-256 {}", name, facts.sha256)),
                            call.deadline, request.force());
  }

  void CompareWithCluster(const std::string& name, const CertificateFacts& facts,
                          admin::TlsImportResponse* response) const {
    const std::vector<StoredCertificate> all = parts_.store.All();
    const auto is_covered = [&](const std::string& host) {
      return facts.Covers(host) || AnotherCovers(all, name, host);
    };
    if (const std::optional<StoredCertificate> before = parts_.store.Find(name)) {
      response->set_replaced(true);
      for (const std::string& host : before->facts.names) {
        if (!is_covered(host)) response->add_warnings(format("{} is no longer covered", host));
      }
    }
    for (const RelayNode& node : parts_.identities.Current().nodes) {
      const bool has_file =
          !node.certificates.empty() && DefaultCertificateOf(node, all) == nullptr;
      if (node.name.empty() || has_file || is_covered(node.name)) continue;
      response->add_warnings(
          format("no stored certificate covers {}, the hostname of node {}", node.name, node.id));
    }
  }

  bool AnotherCovers(const std::vector<StoredCertificate>& all, const std::string& except,
                     const std::string& host) const {
    return std::ranges::any_of(all, [&, now = parts_.clock.Now()](const StoredCertificate& one) {
      return one.name != except && one.facts.ValidAt(now) && one.facts.Covers(host);
    });
  }

  absl::Status List(const AdminCall&, const admin::TlsListRequest&,
                    admin::TlsListResponse* response) const {
    const std::vector<StoredCertificate> all = parts_.store.All();
    for (const StoredCertificate& one : all)
      DescribeCertificate(one, parts_.clock.Now(), response->add_certificates());
    for (const RelayNode& node : parts_.identities.Current().nodes) {
      admin::TlsNode& out = *response->add_nodes();
      out.set_node_id(node.id);
      out.set_hostname(node.name);
      if (const StoredCertificate* const stored = DefaultCertificateOf(node, all)) {
        out.set_source("stored");
        out.set_certificate(stored->name);
      } else if (node.name.empty()) {
        out.set_source("unknown");
      } else {
        out.set_source(node.certificates.empty() ? "none" : "file");
      }
    }
    return absl::OkStatus();
  }

  // Fails if a node would lose its certificate when `name` is replaced, or removed (null).
  absl::Status CheckNotNeeded(const std::string& name, const CertificateFacts* replacement) const {
    const std::optional<StoredCertificate> stored = parts_.store.Find(name);
    if (!stored || !stored->facts.ValidAt(parts_.clock.Now())) return absl::OkStatus();
    const std::vector<StoredCertificate> all = parts_.store.All();
    for (const RelayNode& node : parts_.identities.Current().nodes) {
      const StoredCertificate* const presented = DefaultCertificateOf(node, all);
      const bool covers = stored->facts.Covers(node.name);
      const bool loses = replacement != nullptr
                             ? covers && !replacement->Covers(node.name)
                             : covers || (presented != nullptr && presented->name == name);
      if (!loses || AnotherCovers(all, name, node.name)) continue;
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "no stored certificate would cover {}, the hostname of node {}: {}, or use "
                        "--force; if ACME is on, it then orders one",
                        node.name, node.id,
                        replacement != nullptr ? "give another --name" : "import one first");
    }
    return absl::OkStatus();
  }

  absl::Status Remove(const AdminCall& call, const admin::TlsRemoveRequest& request,
                      admin::TlsRemoveResponse*) {
    const std::string name = absl::AsciiStrToLower(request.name());
    if (!request.force()) HOLDFAST_RETURN_IF_ERROR(CheckNotNeeded(name, nullptr));
    return parts_.store.Remove(name, NoteOf(call, name), call.deadline);
  }

  const TlsServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeTlsService(const TlsServiceParts& parts) {
  return std::make_unique<TlsService>(parts);
}

}  // namespace holdfast::node
