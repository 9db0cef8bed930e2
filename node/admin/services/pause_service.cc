#include "node/admin/services/pause_service.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/next_hop_names.h"
#include "node/admin/core/problem_kinds.h"
#include "node/common/error_detail.h"
#include "node/config/config_values.h"
#include "node/config/primary.h"
#include "node/config/written_names.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/outbound/pools/shared_addresses.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/pauses.h"
#include "node/runtime/actions/automatic_actions.h"
#include "node/security/auth/users.h"
#include "proto/pauses.grpc.pb.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kLongest = absl::Hours(30 * 24);
constexpr size_t kEndedAtOnce = 100;
constexpr int kConflictRetries = 3;

absl::StatusOr<std::string> ReadPauseTarget(const std::string& written, bool is_hop) {
  std::string text(Trimmed(written));
  // With a port, it names one server on a host: "mail.example:2525", "[192.0.2.1]:2525".
  if (const auto server = PrimaryAddress::Parse(text);
      is_hop && server.ok() && server->port != 25) {
    return HostPortName(server->host, server->port);
  }
  if (is_hop) {  // Route syntax: "[smtp.example]", "[192.0.2.1]".
    if (std::optional<std::string> address = AddressOfLiteral(text)) text = *std::move(address);
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  }
  if (text == "*") return text;
  if (const auto address = smtp::IpAddress::Parse(text); is_hop && address) {
    return address->ToString();
  }
  if (auto address = WrittenDestination(text); address && !is_hop) return *address;
  const bool below = text.starts_with('.');
  const std::optional<std::string> key =
      WrittenDomain(std::string_view(text).substr(below ? 1 : 0));
  if (!key || (below && key->starts_with('['))) {
    return InvalidInput(
        is_hop ? "next_hop" : "destination",
        "invalid {1} `{0}`: expected big.example, or .big.example for its subdomains",
        std::string_view(text).substr(0, 255), is_hop ? "next hop" : "destination");
  }
  return (below ? "." : "") + *key;
}

absl::StatusOr<PausedMail> ReadMail(const admin::PausedPlace& asked) {
  PausedMail mail;
  const bool has_place = asked.place_case() != admin::PausedPlace::PLACE_NOT_SET;
  const bool is_hop = asked.place_case() == admin::PausedPlace::kNextHop;
  const bool has_mailer = !asked.sender().empty() || !asked.user().empty();
  if (!has_place && !has_mailer) {
    return absl::InvalidArgumentError("specify a destination, a next hop, a sender or a user");
  }
  if (has_mailer && (is_hop || (!asked.sender().empty() && !asked.user().empty()))) {
    return absl::InvalidArgumentError("a sender or a user can be combined only with a destination");
  }
  if (has_place) {
    mail.kind = is_hop ? PausedKind::kNextHop : PausedKind::kDestination;
    HOLDFAST_ASSIGN_OR_RETURN(
        mail.place, ReadPauseTarget(is_hop ? asked.next_hop() : asked.destination(), is_hop));
  }
  if (!asked.sender().empty()) {
    const std::optional<std::string> key =
        asked.sender() == "<>" ? asked.sender() : WrittenSender(asked.sender());
    if (!key) {
      return InvalidInput("sender",
                          "invalid sender `{}`: expected news@example.com, @example.com for a "
                          "whole domain, or \"<>\" for the null sender",
                          std::string_view(asked.sender()).substr(0, 255));
    }
    mail.sender = *key;
  }
  if (!asked.user().empty()) {
    mail.user = UserName(asked.user());
    if (mail.user.empty()) {
      return InvalidInput("user", "invalid user name `{}`",
                          std::string_view(asked.user()).substr(0, 255));
    }
  }
  return mail;
}

// Whether resuming `asked` ends this pause: its own, or a narrower automatic one there. A host's
// name alone covers all its ports.
bool IsResumedBy(const Pause& pause, const PausedMail& asked) {
  const PausedMail& mail = pause.mail;
  if (mail.RecordName() == asked.RecordName()) return true;
  if (pause.actor != kPausedByNode || !asked.source.empty()) return false;
  const absl::StatusOr<PrimaryAddress> server = PrimaryAddress::Parse(mail.place);
  const bool is_there =
      mail.kind == PausedKind::kNextHop
          ? mail.place == asked.place || (server.ok() && server->host == asked.place)
          : mail.place == asked.place && mail.kind == asked.kind;
  return is_there &&
         (asked.is_everybodys() || (mail.sender == asked.sender && mail.user == asked.user));
}

bool NamesNextHop(const PolicySnapshot& policy, std::string_view next_hop) {
  const auto names = [next_hop](const RouteSettings* route) {
    return route != nullptr && MatchesNextHop(next_hop, *route, "");
  };
  for (const auto& [key, route] : policy.settings().routes) {
    if (names(&route) || names(route.fallback.get())) return true;
  }
  return std::ranges::any_of(policy.hosted_domains()->Sorted(),
                             [&names](const HostedDomain* one) { return names(one->route.get()); });
}

// A trial may change the record between its reading and the operator's change.
template <typename Change>
absl::Status Repeated(Change change) {
  absl::Status status = change();
  for (int i = 0; i < kConflictRetries && absl::IsAborted(status); ++i) status = change();
  return status;
}

class PauseService final : public AdminMethods<admin::Pauses> {
 public:
  PauseService(RecordStore& records, const PolicyHolder& policy, const Clock& clock,
               AutomaticActions& actions)
      : records_(records), policy_(policy), clock_(clock), actions_(actions) {}

  HOLDFAST_ADMIN_METHOD(PauseBegin, Begin);
  HOLDFAST_ADMIN_METHOD(PauseEnd, End);
  HOLDFAST_ADMIN_METHOD(PauseList, List);
  HOLDFAST_ADMIN_METHOD(ActionList, ListActions);

 private:
  absl::Status Begin(const AdminCall& call, const admin::PauseBeginRequest& request,
                     admin::PauseBeginResponse* response) {
    return Repeated([&] { return TryBegin(call, request, response); });
  }

  absl::Status End(const AdminCall& call, const admin::PauseEndRequest& request,
                   admin::PauseEndResponse*) {
    return Repeated([&] { return TryEnd(call, request); });
  }

  absl::Status List(const AdminCall&, const admin::PauseListRequest&,
                    admin::PauseListResponse* response) {
    const std::shared_ptr<const Pauses> pauses = policy_.Current()->pauses();
    if (pauses == nullptr) return absl::OkStatus();
    for (const Pause& pause : pauses->records()) {
      if (pause.actor == kPausedByNode || !pause.Holds(clock_.Now())) continue;
      admin::OperatorPause& one = *response->add_pauses();
      admin::PausedPlace& place = *one.mutable_place();
      if (pause.mail.kind == PausedKind::kNextHop) {
        place.set_next_hop(pause.mail.place);
      } else {
        place.set_destination(pause.mail.place);
      }
      place.set_sender(pause.mail.sender);
      place.set_user(pause.mail.user);
      one.set_subject(pause.mail.Text());
      SetTimestamp(pause.until, one.mutable_until());
      one.set_reason(pause.reason);
      one.set_actor(pause.actor);
    }
    return absl::OkStatus();
  }

  absl::Status ListActions(const AdminCall&, const admin::ActionListRequest&,
                           admin::ActionListResponse* response) {
    for (const auto& [action, remedy] : actions_.ListWithRemedies()) {
      admin::AutomaticAction& one = *response->add_actions();
      one.set_kind(action.kind());
      one.set_subject(action.subject());
      SetTimestamp(absl::FromUnixMicros(action.since_us()), one.mutable_since());
      one.set_evidence(action.evidence());
      one.set_command(action.command());
      *one.mutable_remedy() = RemedyMessage(remedy);
      if (action.next_trial_us() == 0) continue;
      SetTimestamp(absl::FromUnixMicros(action.next_trial_us()), one.mutable_next_trial());
    }
    return absl::OkStatus();
  }

  absl::Status TryBegin(const AdminCall& call, const admin::PauseBeginRequest& request,
                        admin::PauseBeginResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const PausedMail mail, ReadMail(request.place()));
    // This is not a `reason_check` option, because a wrong target is reported first.
    HOLDFAST_RETURN_IF_ERROR(CheckReason(request.reason(), /*required=*/true));
    if (mail.place != policy_.Current()->DestinationOf(
                          mail.place, std::string(DomainOfDestination(mail.place))) &&
        mail.place.contains('@')) {
      return InvalidInput(
          "destination",
          "invalid destination `{}`: expected a domain, or an address that has a route",
          mail.place);
    }
    const std::optional<absl::Duration> duration = ParseDuration(request.duration());
    if (!duration || *duration < absl::Seconds(1) || *duration > kLongest) {
      return InvalidInput("duration",
                          "invalid duration `{}`: expected 1s to 30d, such as 4h or 1h30m",
                          std::string_view(request.duration()).substr(0, 100));
    }
    const absl::Time now = clock_.Now();
    const std::shared_ptr<const RecordSnapshot> records = records_.Current();
    const std::string name = mail.RecordName();
    if (!mail.user.empty() && records->Find(kUserKind, mail.user) == nullptr) {
      return UnknownUserError(mail.user);
    }
    HOLDFAST_ASSIGN_OR_RETURN(const RecordEdit edit,
                              PauseStore::OperatorBegins(ReadPauses(*records).get(), mail, now,
                                                         *duration, request.reason()));
    SetTimestamp(now + *duration, response->mutable_until());
    if (mail.kind == PausedKind::kNextHop && mail.place != "*" &&
        !NamesNextHop(*policy_.Current(), mail.place)) {
      response->set_warning(
          format("no route or hosted domain names `{}`, so the pause affects only mail that DNS "
                 "directs there",
                 mail.place));
    }
    return records_.Change({edit}, NoteOf(call, format("{} for {}", name, DurationText(*duration))),
                           call.deadline);
  }

  absl::Status TryEnd(const AdminCall& call, const admin::PauseEndRequest& request) {
    HOLDFAST_ASSIGN_OR_RETURN(PausedMail mail, ReadMail(request.place()));
    if (!request.source_address().empty()) {
      const std::string_view address = WithoutNode(request.source_address());
      const auto source = smtp::IpAddress::Parse(address);
      if (!source) return InvalidInput("source_address", "invalid source: expected an IP address");
      mail.source = source->ToString() + request.source_address().substr(address.size());
    }
    const std::shared_ptr<const Pauses> pauses = ReadPauses(*records_.Current());
    if (pauses == nullptr) return NotPaused(mail);
    std::vector<RecordEdit> edits;
    for (const Pause& pause : pauses->records()) {
      if (!pause.Holds(clock_.Now()) || !IsResumedBy(pause, mail)) continue;
      if (edits.size() < kEndedAtOnce || &pause == pauses->Find(mail))
        edits.push_back(PauseStore::OperatorEnds(pause, clock_.Now()));
    }
    if (edits.empty()) return NotPaused(mail);
    return records_.Change(edits, NoteOf(call, mail.RecordName()), call.deadline);
  }

  absl::Status NotPaused(const PausedMail& mail) const {
    const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
    const HostedDomain* const domain = policy->Hosted(mail.place);
    if (domain != nullptr && mail.kind == PausedKind::kDestination) {
      const PausedMail primary{PausedKind::kNextHop,
                               HostPortName(domain->route->host, domain->route->port)};
      const Pause* const pause = policy->pauses() ? policy->pauses()->Find(primary) : nullptr;
      if (pause != nullptr && pause->Holds(clock_.Now())) {
        return WithRemedy(MakeStatus(absl::StatusCode::kNotFound,
                                     "{} is not paused, but its primary is", mail.Text()),
                          primary.Resume(), "; run: " + primary.Resume().Command());
      }
    }
    return WithRemedy(MakeStatus(absl::StatusCode::kNotFound, "{} is not paused", mail.Text()),
                      {"destination list"}, "; {} shows the pauses");
  }

  RecordStore& records_;
  const PolicyHolder& policy_;
  const Clock& clock_;
  AutomaticActions& actions_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakePauseService(RecordStore& records, const PolicyHolder& policy,
                                                const Clock& clock, AutomaticActions& actions) {
  return std::make_unique<PauseService>(records, policy, clock, actions);
}

}  // namespace holdfast::node
