#include "node/admin/core/admin_requests.h"

#include <algorithm>

#include "base/status.h"
#include "node/common/error_detail.h"
#include "node/config/config_reader.h"
#include "node/config/network_address.h"
#include "node/config/network_hint.h"
#include "node/config/written_names.h"
#include "proto/admin.pb.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr size_t kFilterTextBytesMax = 1100;
constexpr size_t kTokenBytesMax = 4096;

template <typename... Args>
absl::Status Invalid(fmt::format_string<Args...> text, Args&&... args) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, text, std::forward<Args>(args)...);
}

bool HasCondition(const admin::QueueFilter& filter) {
  return filter.all() || !filter.destination().empty() || !filter.sender().empty() ||
         !filter.recipient().empty() || !filter.user().empty() || !filter.client().empty() ||
         !filter.next_hop().empty() || filter.state() != admin::MESSAGE_STATE_UNSET ||
         filter.age_seconds_min() != 0 || filter.age_seconds_max() != 0 || filter.quarantined();
}

absl::Status CheckFilter(admin::QueueFilter* filter) {
  constexpr uint64_t kAgeSecondsMax = uint64_t{10000} * 24 * 3600;
  if (std::max({filter->destination().size(), filter->sender().size(), filter->recipient().size(),
                filter->user().size(), filter->next_hop().size()}) > kFilterTextBytesMax) {
    return Invalid("a filter value is limited to {} bytes", kFilterTextBytesMax);
  }
  if (!admin::MessageState_IsValid(filter->state())) return Invalid("invalid message state");
  if (std::max(filter->age_seconds_min(), filter->age_seconds_max()) > kAgeSecondsMax) {
    return Invalid("the age is over 10000 days");
  }
  if (!filter->client().empty() && !Network::Parse(filter->client())) {
    return InvalidInput(
        "client", "invalid network `{}`: expected 10.1.2.0/24, 2001:db8::/32 or one address{}",
        std::string_view(filter->client()).substr(0, 100), NetworkHint(filter->client()));
  }
  for (std::string* const text : {filter->mutable_sender(), filter->mutable_recipient()}) {
    // Mail that came by SMTP may really have an invisible character, and must stay selectable.
    const auto read = smtp::ReadAddress(*text, {.whole_domain = true});
    if (read.ok() && !read->had_invisible) *text = read->path.mailbox();
  }
  if (filter->destination().empty()) return absl::OkStatus();
  const bool below = filter->destination()[0] == '.';
  const auto key =
      WrittenDestination(std::string_view(filter->destination()).substr(below ? 1 : 0));
  if (!key)
    return InvalidInput("destination", "invalid destination `{}`: expected a domain",
                        filter->destination());
  filter->set_destination((below ? "." : "") + *key);
  return absl::OkStatus();
}

// Where messages are rerouted to; no other verb has a target.
absl::Status CheckTarget(QueueAction action, admin::QueueActionRequest* request) {
  if (action != QueueAction::kReroute) {
    return request->to_destination().empty() ? absl::OkStatus()
                                             : Invalid("only reroute takes a target destination");
  }
  const auto key = WrittenDomain(request->to_destination());
  if (!key) {
    return InvalidInput("to_destination", "invalid reroute destination `{}`: expected a domain",
                        std::string_view(request->to_destination()).substr(0, kFilterTextBytesMax));
  }
  request->set_to_destination(*key);
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckQueueId(std::string* queue_id) {
  constexpr size_t kQueueIdBytes = 16;
  constexpr std::string_view kAlphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
  std::string upper = *queue_id;
  for (char& c : upper) {
    if (c >= 'a' && c <= 'z') c -= 'a' - 'A';
  }
  if (upper.size() != kQueueIdBytes || upper.find_first_not_of(kAlphabet) != std::string::npos) {
    return Invalid("invalid queue id `{}`: expected 16 digits and letters",
                   std::string_view(*queue_id).substr(0, 2 * kQueueIdBytes));
  }
  *queue_id = std::move(upper);
  return absl::OkStatus();
}

absl::Status CheckDestinationList(admin::DestinationListRequest* request) {
  constexpr uint32_t kRowsDefault = 50;
  constexpr uint32_t kRowsMax = 1000;
  if (request->rows_max() > kRowsMax) return Invalid("at most {} rows can be requested", kRowsMax);
  if (request->rows_max() == 0) request->set_rows_max(kRowsDefault);
  return absl::OkStatus();
}

absl::Status CheckQueueSummary(admin::QueueSummaryRequest* request) {
  constexpr uint32_t kRowsDefault = 50;
  constexpr uint32_t kRowsMax = 10000;
  if (!admin::MessageState_IsValid(request->state())) return Invalid("invalid message state");
  if (request->rows_max() > kRowsMax) return Invalid("at most {} rows can be requested", kRowsMax);
  if (request->rows_max() == 0) request->set_rows_max(kRowsDefault);
  return absl::OkStatus();
}

absl::Status CheckQueueList(admin::QueueListRequest* request) {
  constexpr uint32_t kPageDefault = 100;
  if (request->page_size() > kQueuePageMax) {
    return Invalid("a page may have at most {} messages", kQueuePageMax);
  }
  if (request->page_size() == 0) request->set_page_size(kPageDefault);
  if (request->page_token().size() > kTokenBytesMax) return Invalid("invalid page token");
  if (!HasCondition(request->filter())) request->mutable_filter()->set_all(true);
  return CheckFilter(request->mutable_filter());
}

absl::Status CheckQueueAction(QueueAction action, admin::QueueActionRequest* request) {
  const bool listed = request->queue_ids_size() > 0;
  const bool filtered = HasCondition(request->filter());
  if (listed && filtered) return Invalid("give queue ids or a filter, not both");
  if (!listed && !filtered) {
    return Invalid("give queue ids, or a filter with at least one condition");
  }
  if (request->queue_ids_size() > kQueueIdsPerCallMax) {
    return Invalid("at most {} queue ids in one call", kQueueIdsPerCallMax);
  }
  for (std::string& queue_id : *request->mutable_queue_ids()) {
    HOLDFAST_RETURN_IF_ERROR(CheckQueueId(&queue_id));
  }
  if (listed && request->has_confirmed()) return Invalid("`confirmed` needs a filter");
  if (request->confirmed().messages_size() > kQueueIdsPerCallMax) {
    return Invalid("at most {} confirmed messages in one call", kQueueIdsPerCallMax);
  }
  for (int i = 0; i < request->confirmed().messages_size(); ++i) {
    admin::CountedMessage& one = *request->mutable_confirmed()->mutable_messages(i);
    HOLDFAST_RETURN_IF_ERROR(CheckQueueId(one.mutable_queue_id()));
  }
  if (filtered) HOLDFAST_RETURN_IF_ERROR(CheckFilter(request->mutable_filter()));
  if (request->cursor().size() > kTokenBytesMax) return Invalid("invalid cursor");
  HOLDFAST_RETURN_IF_ERROR(CheckTarget(action, request));
  const bool destructive = action == QueueAction::kHold || action == QueueAction::kRemove ||
                           action == QueueAction::kBounce || action == QueueAction::kReroute;
  return CheckReason(request->reason(), destructive && !request->dry_run());
}

absl::Status CheckPolicyText(std::string_view text) {
  if (text.size() > kConfigBytesMax) {
    return Invalid("the policy has {} bytes; at most {} are allowed", text.size(), kConfigBytesMax);
  }
  return absl::OkStatus();
}

absl::Status CheckPolicyHistory(admin::PolicyHistoryRequest* request) {
  constexpr uint32_t kVersionsDefault = 20;
  constexpr uint32_t kVersionsMax = 100;
  if (request->versions_max() > kVersionsMax)
    return Invalid("at most {} versions can be requested", kVersionsMax);
  if (request->versions_max() == 0) request->set_versions_max(kVersionsDefault);
  return absl::OkStatus();
}

absl::Status CheckReason(std::string_view reason, bool required) {
  if (required && reason.empty()) {
    return WithCliHint(InvalidInput("reason", "a reason is required for the audit log"),
                       "; give it with --reason");
  }
  if (reason.size() > kReasonBytesMax) {
    return InvalidInput("reason", "a reason may have at most {} bytes", kReasonBytesMax);
  }
  const bool printable = std::all_of(reason.begin(), reason.end(), [](char c) {
    return static_cast<unsigned char>(c) >= ' ' && c != 0x7f;
  });
  if (!printable || !smtp::IsValidUtf8(reason))
    return InvalidInput("reason", "a reason must be printable text");
  return absl::OkStatus();
}

absl::Status UnknownUserError(std::string_view name) {
  return AtField("user", WithRemedy(MakeStatus(absl::StatusCode::kNotFound, "no user `{}`",
                                               smtp::Printable(name, 128)),
                                    {"user list"}));
}

std::string CleanActor(std::string_view name) {
  constexpr size_t kActorBytesMax = 64;
  std::string clean;
  for (const char c : name.substr(0, kActorBytesMax)) clean += c > ' ' && c < 0x7f ? c : '_';
  return clean.empty() ? "unnamed" : clean;
}

}  // namespace holdfast::node
