#include "node/admin/services/history_service.h"

#include <fmt/ranges.h>
#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/objects/webhook_checks.h"
#include "node/replication/control/hosted_domains.h"
#include "node/runtime/history/event_feed.h"
#include "node/runtime/history/event_reader.h"
#include "node/runtime/history/mail_events.h"
#include "node/runtime/history/search_query.h"
#include "node/runtime/history/store_search.h"
#include "proto/history.grpc.pb.h"

namespace holdfast::node {
namespace {

using google::protobuf::util::TimeUtil;

constexpr absl::Duration kSearchTime = absl::Milliseconds(900);
constexpr absl::Duration kFreshTimeout = absl::Seconds(2);
constexpr absl::Duration kCatchUpTimeout = absl::Seconds(1);
constexpr absl::Duration kLookInterval = absl::Milliseconds(500);

absl::Time FromProto(const google::protobuf::Timestamp& time) {
  return absl::FromUnixMicros(TimeUtil::TimestampToMicroseconds(time));
}

// Most hosts know "+", whatever this cluster's policy says.
std::string SearchDelimiters(const admin::TraceRequest& request, const PolicySnapshot& policy) {
  const std::string address =
      AddressText(WithoutPastedMarks(request.to().empty() ? request.address() : request.to()));
  const HostedDomain* const home = policy.Hosted(address.substr(address.rfind('@') + 1));
  return "+" + (home == nullptr ? policy.settings().recipient_delimiter
                                : home->profile->recipient_delimiter);
}

class HistoryService final : public AdminMethods<admin::History> {
 public:
  explicit HistoryService(HistoryServiceParts parts) : parts_(std::move(parts)) {}

  HOLDFAST_ADMIN_METHOD(Trace, Find);
  HOLDFAST_ADMIN_METHOD(Events, Follow);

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
    std::map<std::string, std::vector<uint32_t>> by_reason;
    for (const LateGroup& late : parts_.fresh.Wait(groups, kFreshTimeout))
      by_reason[late.reason].push_back(late.group.value());
    for (const auto& [reason, late] : by_reason) {
      response->add_warnings(format("the latest events of queue group{} {} may be missing: {}",
                                    late.size() == 1 ? "" : "s", fmt::join(late, ", "), reason));
    }
    parts_.history->CatchUp(kCatchUpTimeout);
  }

  absl::Status Find(const AdminCall& call, const admin::TraceRequest& asked,
                    admin::TraceResponse* response) {
    HOLDFAST_RETURN_IF_ERROR(CheckHistory());
    HOLDFAST_ASSIGN_OR_RETURN(const admin::TraceRequest request,
                              ExpandQuery(asked, parts_.clock.Now()));
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    const std::string delimiters = SearchDelimiters(request, *policy);
    HOLDFAST_ASSIGN_OR_RETURN(const auto criteria, SearchCriteria::Read(request, delimiters));
    RejectionLog::AwaitPages rejections;
    if (criteria.wants_rejections()) rejections = parts_.rejections->AskAll(request, delimiters);
    std::vector<admin::TraceResponse> pages(1);
    if (criteria.wants_accepted()) {
      if (request.page_token().empty()) CatchUp(&pages.front());
      const std::shared_ptr<const HistoryStore> store = parts_.history->store();
      if (store->reindexing()) {
        pages.front().add_warnings(
            "this node has not finished indexing the history from before its upgrade, in which it "
            "finds only exact addresses and ids");
      }
      const absl::Duration time = std::min(kSearchTime, (call.deadline - parts_.clock.Now()) / 2);
      const auto has_left = [&call] { return call.context->IsCancelled(); };
      HOLDFAST_ASSIGN_OR_RETURN(
          pages.emplace_back(),
          search_.Run(*store, criteria, parts_.clock.SinceBoot() + time, has_left));
    }
    // An id that was accepted was not rejected.
    if (rejections && (criteria.queue_id().empty() || pages.back().messages().empty())) {
      for (admin::TraceResponse& page : rejections()) pages.push_back(std::move(page));
    }
    *response = MergePages(std::move(pages), criteria.results_max());
    *response->mutable_criteria() = request;
    response->set_keeps_subjects(policy->settings().keep_subjects);
    if (criteria.wants_accepted()) AddMissing(criteria.since(), criteria.until(), response);
    return absl::OkStatus();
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

  absl::Status Follow(const AdminCall& call, const admin::EventsRequest& request,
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
    while (!call.context->IsCancelled()) {
      seen = history.WaitForMore(seen, absl::ZeroDuration());
      HOLDFAST_ASSIGN_OR_RETURN(std::vector<admin::MailEvent> events, feed->Next());
      for (admin::MailEvent& event : events) {
        event.clear_url();
        const auto& types = request.types();
        const bool wanted = (types.empty() && !IsTrackingEventType(event.type())) ||
                            event.type() == "missing" ||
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
  StoreSearch search_{parts_.clock};
};

}  // namespace

std::unique_ptr<grpc::Service> MakeHistoryService(HistoryServiceParts parts) {
  return std::make_unique<HistoryService>(std::move(parts));
}

}  // namespace holdfast::node
