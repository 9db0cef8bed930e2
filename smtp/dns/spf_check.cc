#include "smtp/dns/spf_check.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/text.h"
#include "smtp/dns/spf_record.h"

namespace holdfast::smtp {
namespace {

constexpr int kVoidLookupsMax = 2;
constexpr size_t kNamesMax = 10;
constexpr size_t kLabelBytesMax = 63;

bool InNetwork(const IpAddress& address, const IpAddress& base, int bits) {
  if (address.is_v4() != base.is_v4()) return false;
  const size_t whole = static_cast<size_t>(bits / 8);
  const auto& a = address.octets();
  const auto& b = base.octets();
  if (!std::equal(a.begin(), a.begin() + static_cast<std::ptrdiff_t>(whole), b.begin())) {
    return false;
  }
  const int rest = bits % 8;
  return rest == 0 || (a[whole] ^ b[whole]) >> (8 - rest) == 0;
}

// A valid domain with at least two labels.
bool IsMailDomain(std::string_view domain) {
  if (domain.size() > kDnsNameBytesMax || !domain.contains('.')) return false;
  while (true) {
    const size_t dot = std::min(domain.find('.'), domain.size());
    if (dot == 0 || dot > kLabelBytesMax) return false;
    if (dot == domain.size()) return true;
    domain.remove_prefix(dot + 1);
  }
}

SpfResult ByQualifier(char qualifier) {
  switch (qualifier) {
    case '-':
      return SpfResult::kFail;
    case '~':
      return SpfResult::kSoftFail;
    case '?':
      return SpfResult::kNeutral;
    default:
      return SpfResult::kPass;
  }
}

// One evaluation of a record, with its includes and redirects.
class Run {
 public:
  Run(const SpfQuery& query, DnsNotes& dns) : query_(query), dns_(dns) {}

  struct End {
    SpfResult result;
    std::string why;
  };
  using Match = absl::StatusOr<bool>;

  // nullopt if the result depends on a pending lookup.
  std::optional<End> Check(const std::string& domain);
  int lookups() const { return lookups_; }

 private:
  // As errors: kInvalidArgument is "permerror", kUnavailable "temperror".
  static End ErrorOf(const absl::Status& status) {
    return {status.code() == absl::StatusCode::kUnavailable ? SpfResult::kTempError
                                                            : SpfResult::kPermError,
            std::string(Message(status))};
  }
  static absl::Status NoAnswer(std::string_view name) {
    return MakeStatus(absl::StatusCode::kUnavailable, "DNS lookup failed for {}", name);
  }

  absl::Status CountLookup();
  // Counts void lookups.
  template <typename Record>
  absl::Status Count(const DnsAnswer<Record>& answer, std::string_view name);

  Match Matches(const SpfTerm& term, const std::string& domain);
  Match Include(const std::string& target);
  Match HasAddress(const std::string& name, const SpfTerm& term);
  Match HasMx(const std::string& name, const SpfTerm& term);
  Match IsThere(const std::string& name);
  Match IsNamed(const std::string& below);
  // The client's forward-confirmed PTR names.
  absl::StatusOr<std::vector<std::string>> ValidNames();
  std::string ValueOf(char letter, const std::string& domain);
  std::string Target(const SpfTerm& term, const std::string& domain);

  const SpfQuery& query_;
  DnsNotes& dns_;
  int lookups_ = 0;
  int void_lookups_ = 0;
};

absl::Status Run::CountLookup() {
  if (++lookups_ <= kSpfLookupsMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument, "it needs more than {} DNS lookups",
                    kSpfLookupsMax);
}

template <typename Record>
absl::Status Run::Count(const DnsAnswer<Record>& answer, std::string_view name) {
  if (IsUnknown(answer.status)) return NoAnswer(name);
  if (answer.status == DnsStatus::kOk || ++void_lookups_ <= kVoidLookupsMax) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "more than {} of the names in it do not exist, such as {}", kVoidLookupsMax,
                    name);
}

Run::Match Run::HasAddress(const std::string& name, const SpfTerm& term) {
  const AddressAnswer* const answer = dns_.Addresses(name, query_.client);
  if (answer == nullptr) return false;
  if (IsUnknown(answer->status)) return NoAnswer(name);
  if (query_.strict || term.kind == SpfTerm::Kind::kA) {
    HOLDFAST_RETURN_IF_ERROR(Count(*answer, name));
  }
  const int bits = query_.client.is_v4() ? term.bits4 : term.bits6;
  return std::any_of(answer->records.begin(), answer->records.end(),
                     [&](const IpAddress& one) { return InNetwork(query_.client, one, bits); });
}

Run::Match Run::HasMx(const std::string& name, const SpfTerm& term) {
  const MxAnswer* const answer = dns_.Mx(name);
  if (answer == nullptr) return false;
  HOLDFAST_RETURN_IF_ERROR(Count(*answer, name));
  if (answer->records.size() > kNamesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "{} has more than {} MX hosts", name,
                      kNamesMax);
  }
  bool found = false;
  absl::Status failure;
  for (const MxRecord& mx : answer->records) {
    if (mx.host.empty()) continue;
    Match fits = HasAddress(mx.host, term);
    if (query_.strict && !fits.ok()) return fits;
    failure.Update(fits.status());
    found |= fits.value_or(false);
    if (found && !query_.strict) return true;
  }
  HOLDFAST_RETURN_IF_ERROR(failure);
  return found;
}

Run::Match Run::IsThere(const std::string& name) {
  const AddressAnswer* const answer = dns_.A(name);
  if (answer == nullptr) return false;
  HOLDFAST_RETURN_IF_ERROR(Count(*answer, name));
  return answer->status == DnsStatus::kOk;
}

absl::StatusOr<std::vector<std::string>> Run::ValidNames() {
  std::vector<std::string> valid;
  const NameAnswer* const names = dns_.Ptr(query_.client);
  // RFC 7208 5.5: without an answer nothing matches, and that is no error.
  if (names == nullptr || IsUnknown(names->status)) return valid;
  HOLDFAST_RETURN_IF_ERROR(Count(*names, query_.client.ToString()));
  for (size_t i = 0; i < std::min(names->records.size(), kNamesMax); ++i) {
    const std::string& name = names->records[i];
    const AddressAnswer* const back = dns_.Addresses(name, query_.client);
    if (back == nullptr || IsUnknown(back->status)) continue;
    if (query_.strict) {
      HOLDFAST_RETURN_IF_ERROR(Count(*back, name));
    }
    if (std::count(back->records.begin(), back->records.end(), query_.client) > 0) {
      valid.push_back(NormalName(name));
    }
  }
  return valid;
}

Run::Match Run::IsNamed(const std::string& below) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<std::string> names, ValidNames());
  const std::string wanted = NormalName(below);
  return std::any_of(names.begin(), names.end(), [&](const std::string& name) {
    return name == wanted || name.ends_with("." + wanted);
  });
}

std::string Run::ValueOf(char letter, const std::string& domain) {
  const size_t at = query_.sender.rfind('@');
  switch (letter) {
    case 's':
      return query_.sender;
    case 'l':
      return query_.sender.substr(0, at);
    case 'o':
      return query_.sender.substr(at + 1);
    case 'd':
      return domain;
    case 'h':
      return query_.helo;
    case 'v':
      return query_.client.is_v4() ? "in-addr" : "ip6";
    case 'i': {
      if (query_.client.is_v4()) return query_.client.ToString();
      std::string nibbles;
      for (const uint8_t octet : query_.client.octets()) {
        nibbles += format("{}{:x}.{:x}", nibbles.empty() ? "" : ".", octet >> 4, octet & 0x0f);
      }
      return nibbles;
    }
    default:
      break;
  }
  // "p": preferably the domain itself, or else a name below it.
  const std::vector<std::string> names = ValidNames().value_or(std::vector<std::string>());
  std::string best = names.empty() ? "unknown" : names.front();
  for (const std::string& name : names) {
    if (name == domain) return name;
    if (name.ends_with("." + domain) && !best.ends_with("." + domain)) best = name;
  }
  return best;
}

std::string Run::Target(const SpfTerm& term, const std::string& domain) {
  if (term.domain.empty()) return domain;
  return ExpandSpfMacros(term.domain, [&](char letter) { return ValueOf(letter, domain); });
}

Run::Match Run::Include(const std::string& target) {
  const std::optional<End> end = Check(target);
  if (!end) return false;
  switch (end->result) {
    case SpfResult::kPass:
      return true;
    case SpfResult::kTempError:
      return absl::UnavailableError(end->why);
    case SpfResult::kPermError:
      return MakeStatus(absl::StatusCode::kInvalidArgument, "in the record of {}: {}", target,
                        end->why);
    case SpfResult::kNone:
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "it refers to {}, which has no SPF record", target);
    default:
      return false;
  }
}

Run::Match Run::Matches(const SpfTerm& term, const std::string& domain) {
  using Kind = SpfTerm::Kind;
  switch (term.kind) {
    case Kind::kAll:
      return true;
    case Kind::kIp4:
      return InNetwork(query_.client, term.address, term.bits4);
    case Kind::kIp6:  // RFC 7208 5: not even "::ffff:192.0.2.1" matches an IPv4 client.
      return !query_.client.is_v4() && InNetwork(query_.client, term.address, term.bits6);
    case Kind::kRedirect:
    case Kind::kExplanation:
    case Kind::kUnknownModifier:
      return false;
    default:
      break;
  }
  HOLDFAST_RETURN_IF_ERROR(CountLookup());
  const std::string target = Target(term, domain);
  switch (term.kind) {
    case Kind::kInclude:
      return Include(target);
    case Kind::kA:
      return HasAddress(target, term);
    case Kind::kMx:
      return HasMx(target, term);
    case Kind::kExists:
      return IsThere(target);
    default:
      return IsNamed(target);
  }
}

std::optional<Run::End> Run::Check(const std::string& domain) {
  if (!IsMailDomain(NormalName(domain)))
    return End{SpfResult::kNone, domain + " is not a valid domain"};
  const TextAnswer* const texts = dns_.Txt(domain);
  if (texts == nullptr) return std::nullopt;
  if (IsUnknown(texts->status)) return ErrorOf(NoAnswer(domain));
  std::vector<std::string> records;
  std::copy_if(texts->records.begin(), texts->records.end(), std::back_inserter(records),
               [](const std::string& text) { return IsSpfRecord(text); });
  if (records.empty()) return End{SpfResult::kNone, "no record"};
  if (records.size() > 1) {
    return End{SpfResult::kPermError,
               format("{} has {} SPF records instead of one", domain, records.size())};
  }
  const absl::StatusOr<std::vector<SpfTerm>> terms = ParseSpfRecord(records.front());
  if (!terms.ok()) return ErrorOf(terms.status());
  const SpfTerm* redirect = nullptr;
  for (const SpfTerm& term : *terms) {
    if (term.kind == SpfTerm::Kind::kRedirect) redirect = &term;
    const Match match = Matches(term, domain);
    if (!match.ok()) return ErrorOf(match.status());
    if (*match) return End{ByQualifier(term.qualifier), term.text};
  }
  if (redirect == nullptr) return End{SpfResult::kNeutral, "no term matches"};
  if (const absl::Status counted = CountLookup(); !counted.ok()) return ErrorOf(counted);
  const std::string target = Target(*redirect, domain);
  std::optional<End> end = Check(target);
  if (end && end->result == SpfResult::kNone) {
    return End{SpfResult::kPermError, format("it refers to {}, which has no SPF record", target)};
  }
  return end;
}

}  // namespace

std::string_view ToString(SpfResult result) {
  switch (result) {
    case SpfResult::kNone:
      return "none";
    case SpfResult::kNeutral:
      return "neutral";
    case SpfResult::kPass:
      return "pass";
    case SpfResult::kFail:
      return "fail";
    case SpfResult::kSoftFail:
      return "softfail";
    case SpfResult::kTempError:
      return "temperror";
    case SpfResult::kPermError:
      return "permerror";
  }
  return "?";
}

SpfVerdict CheckSpf(const SpfQuery& query, DnsNotes& dns) {
  Run run(query, dns);
  const std::optional<Run::End> end = run.Check(query.domain);
  if (!end) return {SpfResult::kTempError, "not known yet", run.lookups()};
  return {end->result, end->why, run.lookups()};
}

}  // namespace holdfast::smtp
