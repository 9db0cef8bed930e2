#include "node/admin/services/history_service.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/admin/core/admin_call.h"
#include "node/common/guarded_clock.h"
#include "node/runtime/history/event_feed.h"
#include "node/runtime/history/event_reader.h"
#include "node/runtime/history/mail_events.h"
#include "proto/history.grpc.pb.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

using google::protobuf::util::TimeUtil;

constexpr uint32_t kMessagesDefault = 50;
constexpr uint32_t kMessagesMax = 500;
constexpr size_t kEventsOfOneMax = 5'000;  // For a message that is requested by its id.
constexpr size_t kEventsOfManyMax = 200;   // For each message that a search finds.
constexpr size_t kResponseBytesMax = 6 << 20;
constexpr uint32_t kCandidatesMax = 20'000;
constexpr int kFollowersMax = 4;
constexpr absl::Duration kFreshTimeout = absl::Seconds(2);
constexpr absl::Duration kCatchUpTimeout = absl::Seconds(1);
constexpr absl::Duration kLookInterval = absl::Milliseconds(500);

absl::Time FromProto(const google::protobuf::Timestamp& time) {
  return absl::FromUnixMicros(TimeUtil::TimestampToMicroseconds(time));
}

// The search terms, most selective first. The first one is looked up in the index.
absl::StatusOr<std::vector<Term>> ReadTerms(const admin::TraceRequest& request) {
  std::vector<Term> terms;
  for (const auto& [kind, text] :
       {std::pair<TermKind, const std::string&>{TermKind::kMessageId, request.message_id()},
        {TermKind::kRemoteId, request.remote_id()},
        {TermKind::kTo, request.to()},
        {TermKind::kFrom, request.from()},
        {TermKind::kClient, request.client()},
        {TermKind::kUser, request.user()}}) {
    if (text.empty()) continue;
    HOLDFAST_ASSIGN_OR_RETURN(Term term, ReadTerm(kind, text));
    terms.push_back(std::move(term));
  }
  // Domains and networks match many messages, and files written by 0.2.0 do not index them.
  std::stable_partition(terms.begin(), terms.end(), [](const Term& term) {
    return term.kind != TermKind::kClientNetwork && !term.text.starts_with('@') &&
           term.text != "<>";
  });
  return terms;
}

class HistoryService final : public admin::History::Service {
 public:
  explicit HistoryService(HistoryServiceParts parts) : parts_(std::move(parts)) {}

  grpc::Status Trace(grpc::ServerContext* context, const admin::TraceRequest* request,
                     admin::TraceResponse* response) override {
    return Answer(Find(CallOf(*context), *request, response), response);
  }

  grpc::Status Events(grpc::ServerContext* context, const admin::EventsRequest* request,
                      grpc::ServerWriter<admin::MailEvent>* writer) override {
    if (followers_.fetch_add(1) >= kFollowersMax) {
      --followers_;
      return ToGrpc(MakeStatus(
          absl::StatusCode::kResourceExhausted,
          "{} clients are already reading this node's events; use another node", kFollowersMax));
    }
    const absl::Status status = Follow(*context, *request, *writer);
    --followers_;
    return ToGrpc(status);
  }

 private:
  absl::Status CheckHistory() const {
    if (parts_.history == nullptr) {
      return absl::FailedPreconditionError(
          "history is disabled on this node (history { keep: false } in its node file); use "
          "another node");
    }
    return parts_.history->status();
  }

  // Waits until everything that was committed before the request can be read here.
  void CatchUp(admin::TraceResponse* response) const {
    std::vector<GroupId> groups;
    for (uint32_t group = 1; group <= parts_.queue_groups; ++group) groups.emplace_back(group);
    for (const LateGroup& late : parts_.fresh.Wait(groups, kFreshTimeout)) {
      response->add_warnings(format("the latest events of queue group {} may be missing: {}",
                                    late.group.value(), late.reason));
    }
    parts_.history->CatchUp(kCatchUpTimeout);
  }

  absl::Status Find(const AdminCall& call, const admin::TraceRequest& request,
                    admin::TraceResponse* response) const {
    HOLDFAST_RETURN_IF_ERROR(CheckHistory());
    HOLDFAST_ASSIGN_OR_RETURN(const std::vector<Term> terms, ReadTerms(request));
    if (terms.empty() && request.queue_id().empty()) {
      return absl::InvalidArgumentError(
          "specify a queue id, recipient, sender, user, client, Message-ID or remote id");
    }
    CatchUp(response);
    absl::Time since = request.has_since() ? FromProto(request.since()) : absl::InfinitePast();
    if (!request.queue_id().empty()) {
      const std::optional<queue::QueueId> id = queue::QueueId::ParseTyped(request.queue_id());
      if (!id) {
        return MakeStatus(absl::StatusCode::kInvalidArgument,
                          "invalid queue id `{}`: expected 16 digits and letters",
                          std::string_view(request.queue_id()).substr(0, 100));
      }
      since = id->time();
      HOLDFAST_ASSIGN_OR_RETURN(
          HistoryStore::Message message,
          parts_.history->store()->ReadMessage(id->ToString(), kEventsOfOneMax));
      if (!message.events.empty()) AddMessage(id->ToString(), std::move(message), response);
    } else {
      HOLDFAST_RETURN_IF_ERROR(Search(call, request, terms, since, response));
    }
    AddMissing(since, request.has_until() ? FromProto(request.until()) : absl::InfiniteFuture(),
               response);
    return absl::OkStatus();
  }

  absl::Status Search(const AdminCall& call, const admin::TraceRequest& request,
                      const std::vector<Term>& terms, absl::Time since,
                      admin::TraceResponse* response) const {
    const uint32_t wanted = std::min(
        request.messages_max() == 0 ? kMessagesDefault : request.messages_max(), kMessagesMax);
    std::string below = request.page_token();
    if (!below.empty() && !queue::QueueId::Parse(below)) {
      return absl::InvalidArgumentError("invalid page token");
    }
    if (below.empty() && request.has_until()) {
      below = queue::QueueId::FirstAt(FromProto(request.until())).ToString();
    }
    absl::Status failure;
    uint32_t candidates = 0;
    size_t bytes = 0;
    std::string last;
    const auto visit = [&](const std::string& queue_id) {
      const bool full = response->messages_size() >= static_cast<int>(wanted) ||
                        bytes > kResponseBytesMax || ++candidates > kCandidatesMax ||
                        ProcessClock().Now() > call.deadline - absl::Seconds(1);
      if (full) {
        response->set_next_page_token(last);
        return false;
      }
      last = queue_id;
      absl::StatusOr<HistoryStore::Message> message =
          parts_.history->store()->ReadMessage(queue_id, kEventsOfOneMax);
      if (!message.ok()) {
        failure = message.status();
        return false;
      }
      const bool fits = std::all_of(terms.begin(), terms.end(), [&message](const Term& term) {
        return FitsTerm(term, message->events);
      });
      if (!fits) return true;
      if (message->events.size() > kEventsOfManyMax) {
        message->left_out += message->events.size() - kEventsOfManyMax;
        message->events.resize(kEventsOfManyMax);
      }
      bytes += AddMessage(queue_id, *std::move(message), response);
      return true;
    };
    HOLDFAST_RETURN_IF_ERROR(parts_.history->store()->Find(terms.front(), below, since, visit));
    return failure;
  }

  static size_t AddMessage(const std::string& queue_id, HistoryStore::Message message,
                           admin::TraceResponse* response) {
    admin::TracedMessage& traced = *response->add_messages();
    traced.set_queue_id(queue_id);
    for (admin::MailEvent& event : message.events) *traced.add_events() = std::move(event);
    traced.set_events_left_out(message.left_out);
    return traced.ByteSizeLong();
  }

  void AddMissing(absl::Time since, absl::Time until, admin::TraceResponse* response) const {
    const absl::Time kept = parts_.history->kept_since();
    if (kept != absl::InfinitePast()) SetTime(kept, response->mutable_begins());
    // Gaps of different groups usually coincide, so they are merged.
    std::vector<std::pair<absl::Time, absl::Time>> times;
    for (const auto& [group, cover] : parts_.history->covers()) {
      for (const history::Gap& gap : cover.gaps()) {
        const absl::Time from = absl::FromUnixMicros(gap.from_us());
        const absl::Time to = absl::FromUnixMicros(gap.to_us());
        if (to >= since && from <= until) times.emplace_back(from, to);
      }
    }
    std::sort(times.begin(), times.end());
    absl::Time end = absl::InfinitePast();
    for (const auto& [from, to] : times) {
      if (response->missing_size() > 0 && from <= end) {
        end = std::max(end, to);
      } else {
        end = to;
        admin::MissingTime& missing = *response->add_missing();
        if (from > absl::UnixEpoch()) SetTime(from, missing.mutable_from());
      }
      SetTime(end, response->mutable_missing(response->missing_size() - 1)->mutable_to());
    }
  }

  absl::Status Follow(const grpc::ServerContext& context, const admin::EventsRequest& request,
                      grpc::ServerWriter<admin::MailEvent>& writer) const {
    HOLDFAST_RETURN_IF_ERROR(CheckHistory());
    for (const std::string& type : request.types()) HOLDFAST_RETURN_IF_ERROR(CheckEventType(type));
    History& history = *parts_.history;
    if (!request.follow()) history.CatchUp(kCatchUpTimeout);
    std::optional<EventFeed> feed;
    if (!request.after().empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(EventFeed::Positions places,
                                EventFeed::ReadCursor(request.after()));
      feed.emplace(history, std::move(places));
    } else if (request.has_since()) {
      feed.emplace(history, FromProto(request.since()));
    } else {
      feed.emplace(history, EventFeed::FromNow(history));
    }
    uint64_t seen = 0;
    while (!context.IsCancelled()) {
      seen = history.WaitForMore(seen, absl::ZeroDuration());
      HOLDFAST_ASSIGN_OR_RETURN(const std::vector<admin::MailEvent> events, feed->Next());
      for (const admin::MailEvent& event : events) {
        const auto& types = request.types();
        const bool wanted = types.empty() || event.type() == "missing" ||
                            std::find(types.begin(), types.end(), event.type()) != types.end();
        if (wanted && !writer.Write(event)) return absl::OkStatus();
      }
      if (!events.empty()) continue;
      if (!request.follow()) return absl::OkStatus();
      (void)history.WaitForMore(seen, kLookInterval);
    }
    return absl::OkStatus();
  }

  const HistoryServiceParts parts_;
  std::atomic<int> followers_{0};
};

}  // namespace

std::unique_ptr<grpc::Service> MakeHistoryService(HistoryServiceParts parts) {
  return std::make_unique<HistoryService>(std::move(parts));
}

}  // namespace holdfast::node
