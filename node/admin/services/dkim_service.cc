#include "node/admin/services/dkim_service.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_views.h"
#include "node/common/error_detail.h"
#include "node/objects/dkim_checks.h"
#include "node/security/dkim/dkim_making.h"
#include "node/security/dkim/dkim_publish.h"
#include "node/security/dkim/dkim_records.h"
#include "proto/dkim.grpc.pb.h"
#include "smtp/dkim/dkim_key.h"

namespace holdfast::node {
namespace {

constexpr int kDkimPerCallMax = 100;
// An RSA key takes up to a second on a busy machine, and all processors work on them.
constexpr size_t kKeysPerCall = 40;

std::string_view StateName(record::DkimKey::State state) {
  switch (state) {
    case record::DkimKey::SIGNING:
      return "signing";
    case record::DkimKey::RETIRING:
      return "retiring";
    default:
      return "waiting";
  }
}

void FillRecords(const smtp::DkimName& name, const record::DkimKey& key, admin::DkimKey* out) {
  for (const DnsRecord& record : RecordsToPublish(name, key)) {
    admin::DkimRecord& one = *out->add_records();
    one.set_name(record.name);
    one.set_type(record.type);
    one.set_value(record.value);
    one.set_zone_value(record.type == "TXT" ? smtp::DkimZoneText(record.value)
                                            : record.value + ".");
  }
}

class DkimService final : public AdminMethods<admin::Dkim> {
 public:
  explicit DkimService(const DkimServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(DkimAdd, Add);
  HOLDFAST_ADMIN_METHOD(DkimList, List);
  HOLDFAST_ADMIN_METHOD(DkimCheck, Check);
  HOLDFAST_ADMIN_METHOD(DkimRemove, Remove);
  HOLDFAST_ADMIN_METHOD(DkimRotate, Rotate);
  HOLDFAST_ADMIN_METHOD(DkimImport, Import);

 private:
  // A key to be generated.
  struct Wish {
    std::string domain;
    std::vector<DomainKey> others;  // All known keys of the domain, past and present.
    DomainKey key;                  // Its selector, algorithm, bits and zone.
  };

  // Generates and commits all the keys.
  absl::Status Make(std::vector<Wish>& wishes, const ChangeNote& note, absl::Time deadline) const {
    std::vector<DkimKeySpec> keys;
    for (const Wish& wish : wishes) {
      HOLDFAST_RETURN_IF_ERROR(
          CheckDkimName({wish.domain, wish.key.selector}, wish.key.key.cname_zone()));
      keys.push_back({wish.key.key.bits(), wish.key.key.algorithm() == record::DkimKey::ED25519});
    }
    HOLDFAST_ASSIGN_OR_RETURN(const std::vector<smtp::DkimKey> made, MakeDkimKeys(keys));
    std::vector<RecordEdit> edits;
    for (size_t i = 0; i < wishes.size(); ++i) {
      edits.push_back(
          EditFor({wishes[i].domain, wishes[i].key.selector}, made[i], &wishes[i].key.key));
    }
    return parts_.records.Change(edits, note, deadline);
  }

  RecordEdit EditFor(const smtp::DkimName& name, const smtp::DkimKey& key,
                     record::DkimKey* open) const {
    open->set_created_us(absl::ToUnixMicros(parts_.clock.Now()));
    open->set_since_us(open->created_us());
    open->set_public_key(key.PublicKey());
    open->set_bits(key.bits());
    open->set_algorithm(key.is_ed25519() ? record::DkimKey::ED25519 : record::DkimKey::RSA);
    RecordEdit edit = parts_.records.EditOf(kDkimKind, DkimRecordName(name));
    edit.open = open->SerializeAsString();
    edit.secret = key.Pem();
    return edit;
  }

  // Describes the key, with the DNS records to publish if `with_records` is set.
  void Show(const std::string& domain, const std::vector<DomainKey>& keys, const DomainKey& key,
            bool with_records, admin::DkimKey* out) const {
    out->set_domain(domain);
    out->set_selector(key.selector);
    out->set_state(std::string(StateName(key.key.state())));
    out->set_detail(DescribeKey(key, keys, parts_.clock.Now()));
    out->set_bits(key.key.bits());
    out->set_published(key.key.shown_us() != 0);
    out->set_algorithm(key.key.algorithm() == record::DkimKey::ED25519 ? "ed25519" : "rsa");
    out->set_name_servers_answered(key.key.servers_answered());
    out->set_name_servers_shown(key.key.servers_shown());
    SetTimestamp(absl::FromUnixMicros(key.key.created_us()), out->mutable_created());
    if (key.key.state() == record::DkimKey::RETIRING) {
      SetTimestamp(absl::FromUnixMicros(key.key.needed_until_us()), out->mutable_needed_until());
    }
    if (with_records) FillRecords({domain, key.selector}, key.key, out);
  }

  // Another cluster may sign for the same domain. If all selectors seem taken, DNS has a wildcard.
  void AvoidPublishedSelectors(std::vector<Wish>& wishes) const {
    constexpr int kSelectorsTriedMax = 8;
    const absl::Time now = parts_.clock.Now();
    for (Wish& wish : wishes) {
      if (!wish.key.key.cname_zone().empty()) continue;
      const absl::Time deadline =
          std::min(parts_.clock.Now() + absl::Seconds(2), now + absl::Seconds(10));
      std::vector<DomainKey> taken = wish.others;
      for (int i = 0; i < kSelectorsTriedMax; ++i) {
        taken.push_back(
            {NextSelector(taken, wish.key.key.algorithm(), /*by_cname=*/false, now), {}});
        if (parts_.watch.IsPublished(wish.domain, taken.back().selector, deadline)) continue;
        wish.key.selector = taken.back().selector;
        break;
      }
    }
  }

  // The selector that the operator gave, or else the next free one.
  absl::StatusOr<std::string> SelectorFor(const std::string& domain,
                                          const std::vector<DomainKey>& keys,
                                          const record::DkimKey& wanted,
                                          const std::string& selector) const {
    if (selector.empty()) {
      std::string next =
          NextSelector(keys, wanted.algorithm(), !wanted.cname_zone().empty(), parts_.clock.Now());
      return next.empty() ? StillNeeded(domain) : absl::StatusOr<std::string>(next);
    }
    const auto taken = std::find_if(keys.begin(), keys.end(),
                                    [&](const DomainKey& key) { return key.selector == selector; });
    if (taken == keys.end()) return selector;
    if (taken->key.state() == record::DkimKey::REMOVED) return StillRemembered(domain, selector);
    return WithRemedy(
        AtField("selector", MakeStatus(absl::StatusCode::kAlreadyExists,
                                       "{} already has the key {}", domain, selector)),
        {"dkim rotate", {domain}}, ": run {} to create a new one");
  }

  absl::Status Add(const AdminCall& call, const admin::DkimAddRequest& given,
                   admin::DkimAddResponse* response) const {
    HOLDFAST_ASSIGN_OR_RETURN(const admin::DkimAddRequest request, CheckedDkimRequest(given));
    const std::string& domain = request.domain();
    std::vector<Wish> wishes(1);
    Wish& wish = wishes.front();
    wish.domain = domain;
    wish.others = DomainKeys(*parts_.records.Current(), domain);
    record::DkimKey& wanted = wish.key.key;
    wanted.set_bits(request.bits() == 0 ? smtp::kDkimBitsDefault : request.bits());
    wanted.set_cname_zone(request.cname_zone());
    if (request.ed25519()) HOLDFAST_RETURN_IF_ERROR(WishEd25519(request, &wish));
    HOLDFAST_ASSIGN_OR_RETURN(wish.key.selector,
                              SelectorFor(domain, wish.others, wanted, request.selector()));
    if (request.selector().empty()) AvoidPublishedSelectors(wishes);
    const std::string name = DkimRecordName({domain, wish.key.selector});
    HOLDFAST_RETURN_IF_ERROR(Make(wishes, NoteOf(call, name), call.deadline));
    Show(domain, wish.others, wish.key, /*with_records=*/true, response->mutable_key());
    return absl::OkStatus();
  }

  // An Ed25519 key accompanies an RSA key, and by default uses the same CNAME zone.
  static absl::Status WishEd25519(const admin::DkimAddRequest& request, Wish* wish) {
    const std::vector<DomainKey> keys = KeysInUse(wish->others);
    const auto rsa = std::find_if(keys.begin(), keys.end(), [](const DomainKey& key) {
      return key.key.algorithm() == record::DkimKey::RSA;
    });
    if (rsa == keys.end()) {
      return WithRemedy(AtField("ed25519", absl::FailedPreconditionError(
                                               "an Ed25519 key signs only together with an RSA "
                                               "key, because many receivers verify only RSA")),
                        {"dkim add", {wish->domain}}, ": run {} first");
    }
    wish->key.key.set_algorithm(record::DkimKey::ED25519);
    if (request.cname_zone().empty() && request.selector().empty()) {
      wish->key.key.set_cname_zone(rsa->key.cname_zone());
    }
    return absl::OkStatus();
  }

  static absl::Status StillRemembered(const std::string& domain, const std::string& selector) {
    return AtField("selector", MakeStatus(absl::StatusCode::kFailedPrecondition,
                                          "{} was the selector of a removed key of {}, and its "
                                          "record may still be cached: choose another one",
                                          selector, domain));
  }

  static absl::Status StillNeeded(const std::string& domain) {
    return WithRemedy(MakeStatus(absl::StatusCode::kFailedPrecondition,
                                 "both selectors of {} are in use: mail in transit still needs the "
                                 "record of its last key",
                                 domain),
                      {"dkim list", {domain}}, " (see {})");
  }

  absl::Status List(const AdminCall&, const admin::DkimListRequest& request,
                    admin::DkimListResponse* response) const {
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    std::string only;
    if (!request.domain().empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(only, AtField("domain", CleanDomain(request.domain())));
    }
    const std::span<const RecordRow> all =
        only.empty() ? records->All(kDkimKind) : DkimKeysOf(*records, only);
    const std::vector<std::string> domains = DomainsOf(all);
    if (!only.empty() && domains.empty()) return NoKey(only);
    for (const std::string& domain : domains) {
      const std::vector<DomainKey> keys = KeysInUse(DomainKeys(*records, domain));
      for (const DomainKey& key : keys) {
        Show(domain, keys, key, /*with_records=*/!only.empty(), response->add_keys());
      }
    }
    return absl::OkStatus();
  }

  static absl::Status NoKey(const std::string& domain) {
    return WithRemedy(MakeStatus(absl::StatusCode::kNotFound, "{} has no DKIM key", domain),
                      {"dkim add", {domain}}, ": run {} to create one");
  }

  absl::Status Check(const AdminCall& call, const admin::DkimCheckRequest& request,
                     admin::DkimCheckResponse* response) const {
    if (request.domains_size() > kDkimPerCallMax) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "at most {} domains in one call",
                        kDkimPerCallMax);
    }
    std::set<std::string> domains;
    for (const std::string& text : request.domains()) {
      HOLDFAST_ASSIGN_OR_RETURN(const std::string domain, CleanDomain(text));
      if (DomainsOf(DkimKeysOf(*parts_.records.Current(), domain)).empty()) return NoKey(domain);
      domains.insert(domain);
    }
    HOLDFAST_ASSIGN_OR_RETURN(
        const std::vector<std::string> unanswered,
        parts_.watch.Look({domains.begin(), domains.end()}, call.Audited(), call.deadline));
    for (const std::string& text : unanswered) response->add_unanswered(text);
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    for (const std::string& domain : domains) {
      const std::vector<DomainKey> keys = KeysInUse(DomainKeys(*records, domain));
      for (const DomainKey& key : keys) {
        Show(domain, keys, key, /*with_records=*/true, response->add_keys());
      }
    }
    return absl::OkStatus();
  }

  absl::Status Remove(const AdminCall& call, const admin::DkimRemoveRequest& request,
                      admin::DkimRemoveResponse* response) const {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string domain,
                              AtField("domain", CleanDomain(request.domain())));
    std::string selector;
    if (!request.selector().empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(selector, AtField("selector", CleanSelector(request.selector())));
    }
    std::vector<RecordEdit> edits;
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    for (const RecordRow& row : DkimKeysOf(*records, domain)) {
      const smtp::DkimName name = DkimNameOf(row.name);
      const record::DkimKey key = DkimOpenPart(row);
      if (!selector.empty() && name.selector != selector) continue;
      if (key.state() == record::DkimKey::REMOVED) continue;
      if (key.state() == record::DkimKey::SIGNING && !request.force()) {
        return WithOverride(MakeStatus(absl::StatusCode::kFailedPrecondition,
                                       "{} signs the mail of {}, which would be sent unsigned",
                                       name.selector, domain),
                            "force", ": use --force to remove it anyway");
      }
      RecordEdit edit{row.kind, row.name, row.version, /*remove=*/true, "", ""};
      if (const auto removed = RemovedKey(key, parts_.clock.Now(), parts_.watch.times())) {
        edit.remove = false;
        edit.open = removed->SerializeAsString();
      }
      edits.push_back(std::move(edit));
    }
    if (edits.empty()) {
      return selector.empty()
                 ? NoKey(domain)
                 : MakeStatus(absl::StatusCode::kNotFound, "{} has no key {}", domain, selector);
    }
    response->set_removed(static_cast<uint32_t>(edits.size()));
    return parts_.records.Change(edits, NoteOf(call, domain), call.deadline);
  }

  // The next keys of `domain`, one for each algorithm that it has. If there are none, `why` has the
  // reason.
  std::vector<Wish> Successors(const std::string& domain, const std::vector<DomainKey>& all,
                               std::string* why) const {
    std::vector<Wish> wishes;
    for (const auto algorithm : {record::DkimKey::RSA, record::DkimKey::ED25519}) {
      std::vector<DomainKey> keys = KeysInUse(all);
      std::erase_if(keys, [&](const DomainKey& key) { return key.key.algorithm() != algorithm; });
      if (keys.empty()) continue;
      const DomainKey& newest =
          *std::max_element(keys.begin(), keys.end(), [](const DomainKey& a, const DomainKey& b) {
            return a.key.created_us() < b.key.created_us();
          });
      if (newest.key.state() == record::DkimKey::WAITING) {
        *why =
            format("{}: its newest key, {}, still waits for its record", domain, newest.selector);
        continue;
      }
      Wish wish{domain, all, {}};
      wish.key.key.set_algorithm(algorithm);
      wish.key.key.set_cname_zone(newest.key.cname_zone());
      wish.key.key.set_bits(std::max(newest.key.bits(), smtp::kDkimBitsDefault));
      wish.key.selector =
          NextSelector(all, algorithm, !newest.key.cname_zone().empty(), parts_.clock.Now());
      if (wish.key.selector.empty()) {
        *why = std::string(Message(StillNeeded(domain)));
      } else {
        wishes.push_back(std::move(wish));
      }
    }
    return wishes;
  }

  absl::Status Rotate(const AdminCall& call, const admin::DkimRotateRequest& request,
                      admin::DkimRotateResponse* response) const {
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    std::vector<std::string> domains;
    if (request.domain().empty()) {
      domains = DomainsOf(records->All(kDkimKind));
      // Compare in the order of the records, in whose names the domain ends with a slash.
      std::erase_if(domains, [&](const std::string& one) {
        return !request.after().empty() && one + "/" <= request.after() + "/";
      });
    } else {
      HOLDFAST_ASSIGN_OR_RETURN(const std::string domain,
                                AtField("domain", CleanDomain(request.domain())));
      if (DomainsOf(DkimKeysOf(*records, domain)).empty()) return NoKey(domain);
      domains = {domain};
    }
    const absl::Time before = parts_.clock.Now() - absl::Seconds(request.older_than_seconds());
    std::vector<Wish> wishes;
    for (const std::string& domain : domains) {
      const std::vector<DomainKey> keys = DomainKeys(*records, domain);
      const bool young = std::any_of(keys.begin(), keys.end(), [&](const DomainKey& key) {
        return key.key.state() != record::DkimKey::REMOVED &&
               absl::FromUnixMicros(key.key.created_us()) > before;
      });
      if (young) continue;
      std::string why;
      std::vector<Wish> some = Successors(domain, keys, &why);
      if (!why.empty()) response->add_skipped(why);
      std::move(some.begin(), some.end(), std::back_inserter(wishes));
      if (wishes.size() < kKeysPerCall) continue;
      response->set_next(domain);
      break;
    }
    if (wishes.empty()) return absl::OkStatus();
    AvoidPublishedSelectors(wishes);
    const std::string detail =
        format("{} and others: {}",
               DkimRecordName({wishes.front().domain, wishes.front().key.selector}), wishes.size());
    HOLDFAST_RETURN_IF_ERROR(Make(wishes, NoteOf(call, detail), call.deadline));
    for (const Wish& wish : wishes) {
      Show(wish.domain, wish.others, wish.key, /*with_records=*/true, response->add_keys());
    }
    return absl::OkStatus();
  }

  // nullopt if the same key already exists.
  absl::StatusOr<std::optional<RecordEdit>> Imported(const admin::DkimImported& one) const {
    smtp::DkimName name;
    HOLDFAST_ASSIGN_OR_RETURN(name.domain, CleanDomain(one.domain()));
    HOLDFAST_ASSIGN_OR_RETURN(name.selector, AtField("selector", CleanSelector(one.selector())));
    HOLDFAST_RETURN_IF_ERROR(CheckDkimName(name, ""));
    HOLDFAST_ASSIGN_OR_RETURN(const smtp::DkimKey key, smtp::DkimKey::Parse(one.private_key()));
    const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
    if (const RecordRow* const row = records->Find(kDkimKind, DkimRecordName(name))) {
      const record::DkimKey there = DkimOpenPart(*row);
      const bool same = there.public_key() == key.PublicKey();
      const bool removed = there.state() == record::DkimKey::REMOVED;
      if (same && !removed) return std::nullopt;
      if (!same && removed) return StillRemembered(name.domain, name.selector);
      if (!same)
        return MakeStatus(absl::StatusCode::kAlreadyExists, "{} already has a different key {}",
                          name.domain, name.selector);
    }
    record::DkimKey open;
    return EditFor(name, key, &open);
  }

  absl::Status Import(const AdminCall& call, const admin::DkimImportRequest& request,
                      admin::DkimImportResponse* response) const {
    if (request.keys_size() > kDkimPerCallMax) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "at most {} keys in one call",
                        kDkimPerCallMax);
    }
    std::vector<RecordEdit> edits;
    bool good = true;
    for (const admin::DkimImported& one : request.keys()) {
      absl::StatusOr<std::optional<RecordEdit>> edit = Imported(one);
      response->add_problems(edit.ok() ? "" : std::string(Message(edit.status())));
      good &= edit.ok();
      if (edit.ok() && *edit) edits.push_back(**std::move(edit));
    }
    if (!good || request.check_only() || edits.empty()) return absl::OkStatus();
    response->set_imported(static_cast<uint32_t>(edits.size()));
    const std::string detail = format("{} and others: {}", edits.front().name, edits.size());
    return parts_.records.Change(edits, NoteOf(call, detail), call.deadline);
  }

  const DkimServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeDkimService(const DkimServiceParts& parts) {
  return std::make_unique<DkimService>(parts);
}

}  // namespace holdfast::node
