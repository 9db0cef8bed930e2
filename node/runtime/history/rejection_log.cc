#include "node/runtime/history/rejection_log.h"

#include <fmt/ranges.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <random>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"
#include "node/runtime/history/mail_events.h"
#include "node/runtime/store/free_space.h"

namespace holdfast::node {
namespace {

constexpr GroupId kRejectionGroup{1};
constexpr size_t kFewRejections = 10;
constexpr size_t kWaitingSearchesMax = 64;
constexpr uint64_t kRejectionBytesMin = 8 << 20;
constexpr std::chrono::seconds kRejectionWriteInterval(1);
constexpr absl::Duration kRejectionTidyInterval = absl::Seconds(10);
constexpr absl::Duration kRejectionSearchTime = absl::Milliseconds(700);
// Enough for an exact search that has waited behind a scan.
constexpr absl::Duration kRejectionSearchTimeMin = absl::Milliseconds(10);
// Each page of a search would wait for a peer that has been silent for this long.
constexpr absl::Duration kRejectionAnswerTimeout = absl::Seconds(2);

bool RefusesMailOrLogin(const smtp::Rejection& rejection, const smtp::Reply& reply) {
  if (rejection.command == "AUTH" || !rejection.queue_id.empty()) return true;
  const std::string status = reply.enhanced() ? reply.enhanced()->ToString() : "";
  // A command out of sequence follows another refusal, and surplus recipients are sent again.
  if (reply.code() == 500 || status == "5.5.1" || status == "4.5.3") return false;
  const bool is_idle_timeout = status == "4.4.2" && rejection.recipients.empty();
  return !is_idle_timeout && rejection.command != "ETRN" && rejection.command != "VRFY";
}

void DescribeRejection(const smtp::ClientFacts& client, const smtp::Rejection& rejection,
                       const smtp::Reply& reply, admin::MailEvent& event) {
  const bool is_login = rejection.command == "AUTH";
  event.set_type(is_login ? "login_failed" : "rejected");
  event.set_command(is_login ? client.auth_mechanism : std::string(rejection.command));
  event.set_user(MendUtf8(is_login ? rejection.failed_user : client.auth_user));
  event.set_sender(MendUtf8(rejection.from));
  if (!rejection.to.empty()) event.add_recipients(MendUtf8(rejection.to));
  for (const std::string& to : rejection.recipients) event.add_recipients(MendUtf8(to));
  event.set_from_address(MendUtf8(rejection.from_address));
  event.set_subject(MendUtf8(rejection.subject));
  event.set_message_id(MendUtf8(rejection.message_id));
  // The reply of a failed session is never sent.
  if (rejection.command != smtp::kTlsHandshake && rejection.command != smtp::kDisconnect) {
    event.set_code(static_cast<uint32_t>(reply.code()));
    if (reply.enhanced()) event.set_enhanced(reply.enhanced()->ToString());
  }
  event.set_text(MendUtf8(format("{}", fmt::join(reply.lines(), " "))));
  event.set_client(smtp::Endpoint{client.address, client.port}.ToString());
  event.set_client_name(MendUtf8(client.reverse_name));
  event.set_ehlo(MendUtf8(client.ehlo_name));
  event.set_listener(client.listener.ToString());
  if (client.tls.active)
    event.set_client_tls(format("{} {}", client.tls.version, client.tls.cipher));
}

admin::TraceResponse PageOfNode(NodeId node, const absl::StatusOr<peer_call::Answer>& answer) {
  admin::TraceResponse page;
  if (answer.ok() && page.ParseFromString(answer->rejections().page())) return page;
  page.Clear();
  page.add_silent_nodes(node.value());
  std::string why = "it does not answer";
  if (absl::IsFailedPrecondition(answer.status())) why = MendUtf8(Message(answer.status()));
  page.add_warnings(format("the rejections of node {} are missing: {}", node.value(), why));
  return page;
}

}  // namespace

bool RefusesMail(const smtp::Rejection& rejection, const smtp::Reply& reply) {
  return rejection.command != "AUTH" && rejection.command != smtp::kTlsHandshake &&
         rejection.command != smtp::kDisconnect && RefusesMailOrLogin(rejection, reply);
}

RejectionLog::RejectionLog(const Parts& parts, Options options)
    : parts_(parts),
      options_(std::move(options)),
      ids_(parts.node, std::random_device()()),
      searches_("hf-rejections", kWaitingSearchesMax),
      writer_([this] { Run(); }) {
  pthread_setname_np(writer_.native_handle(), "hf-rejection-io");
}

void RejectionLog::Stop() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    stop_.NotifyAll();
  }
  searches_.Stop();
  if (writer_.joinable()) writer_.join();
}

void RejectionLog::Add(const smtp::ClientFacts& client, const smtp::Rejection& rejection,
                       const smtp::Reply& reply) {
  if (!RefusesMailOrLogin(rejection, reply)) return;
  history::LoggedEvent logged;
  admin::MailEvent& event = *logged.mutable_event();
  DescribeRejection(client, rejection, reply, event);
  const absl::Time now = parts_.clock.Now();
  SetTime(now, event.mutable_time());
  event.set_node_id(parts_.node.value());
  const size_t bytes = event.ByteSizeLong();
  const std::string address = client.address.ToString();
  MutexLock lock(mutex_);
  const auto earlier = waiting_.by_client.find(address);
  const size_t divisor =
      earlier != waiting_.by_client.end() && earlier->second >= kFewRejections ? 2 : 1;
  if (waiting_.events.size() >= kWaitingMax / divisor ||
      waiting_.bytes >= kWaitingBytesMax / divisor) {
    return NoteDropped(1);
  }
  event.set_queue_id(ids_.Next(now).ToString());
  ++waiting_.by_client[address];
  waiting_.bytes += bytes;
  waiting_.events.push_back(std::move(logged));
}

void RejectionLog::NoteDropped(size_t count) {
  dropped_ += count;
  if (count > 0) last_dropped_ = parts_.clock.Now();
}

void RejectionLog::Run() {
  for (bool stopping = false; !stopping;) {
    {
      MutexLock lock(mutex_);
      if (!stopping_) stop_.WaitFor(mutex_, kRejectionWriteInterval);
      stopping = stopping_;
    }
    Flush().IgnoreError();  // Searches report it.
  }
}

absl::StatusOr<std::shared_ptr<const HistoryStore>> RejectionLog::Flush() {
  MutexLock writing(writing_);
  Waiting taken;
  {
    MutexLock lock(mutex_);
    std::swap(taken, waiting_);
  }
  const size_t count = taken.events.size();
  failure_ = Write(std::move(taken.events));
  if (failure_.ok()) return store_;
  if (store_ != nullptr) std::exchange(store_, nullptr)->Close();
  MutexLock lock(mutex_);
  NoteDropped(count);
  return failure_;
}

absl::Status RejectionLog::Write(std::vector<history::LoggedEvent> events) {
  if (const absl::Duration now = parts_.clock.SinceBoot(); now >= next_maintenance_) {
    next_maintenance_ = now + kRejectionTidyInterval;
    if (store_ == nullptr) {
      auto opened = HistoryStore::Open(options_.store);
      if (opened.ok() ? (*opened)->was_torn() : absl::IsDataLoss(opened.status())) {
        MutexLock lock(mutex_);
        last_damage_ = parts_.clock.Now();
      }
      if (std::error_code error; absl::IsDataLoss(opened.status())) {
        std::filesystem::remove_all(options_.store.directory, error);
        opened = HistoryStore::Open(options_.store);
      }
      HOLDFAST_ASSIGN_OR_RETURN(store_, std::move(opened));
    }
    HOLDFAST_ASSIGN_OR_RETURN(const FreeSpace free, FreeSpaceOf(options_.store.directory));
    const uint64_t room = store_->bytes() + free.bytes;
    const uint64_t ours = room - std::min(room, 3 * options_.disk_reserve_bytes);
    store_->Limit(std::max(kRejectionBytesMin, std::min(ours, options_.store.bytes_max)));
    HOLDFAST_RETURN_IF_ERROR(store_->Tidy());
  }
  if (store_ == nullptr) return failure_;
  if (events.empty()) return absl::OkStatus();
  HistoryStore::Covers covers = store_->covers();
  history::GroupCover& cover = covers[kRejectionGroup];
  EventFrame frame;
  frame.Begin(kRejectionGroup);
  for (history::LoggedEvent& logged : events) {
    logged.set_previous(cover.reached());
    cover.set_reached(cover.reached() + 1);
    logged.set_index(cover.reached());
    frame.Add(logged);
  }
  return store_->WriteFrame(frame, covers);
}

void RejectionLog::Answer(const peer_call::Rejections& question, const PeerAnswer& reply) {
  const absl::Duration until = parts_.clock.SinceBoot() + kRejectionSearchTime;
  ++waiting_searches_;
  const bool posted = searches_.TryPost([this, question, reply, until] {
    --waiting_searches_;
    absl::StatusOr<peer_call::Answer> answer = Search(question, until);
    if (!answer.ok()) return reply(absl::FailedPreconditionError(answer.status().message()));
    reply(std::move(answer));
  });
  if (posted) return;
  --waiting_searches_;
  reply(absl::FailedPreconditionError("it is busy with other searches"));
}

absl::StatusOr<peer_call::Answer> RejectionLog::Search(const peer_call::Rejections& question,
                                                       absl::Duration until) {
  admin::TraceRequest request;
  if (!request.ParseFromString(question.criteria()) ||
      !admin::TraceRequest::GetReflection()->GetUnknownFields(request).empty()) {
    return absl::InvalidArgumentError("it does not know these criteria");
  }
  HOLDFAST_ASSIGN_OR_RETURN(const auto criteria,
                            SearchCriteria::Read(request, question.delimiters()));
  HOLDFAST_ASSIGN_OR_RETURN(const auto store, Flush());
  until = std::max(until, parts_.clock.SinceBoot() + kRejectionSearchTimeMin);
  const auto another_waits = [this] { return waiting_searches_ > 0; };
  HOLDFAST_ASSIGN_OR_RETURN(admin::TraceResponse page,
                            search_.Run(*store, criteria, until, another_waits));
  for (std::string& warning : *page.mutable_warnings())
    warning += format(" on node {}", parts_.node.value());
  // Positions in the store are not unique in the cluster.
  for (admin::TracedMessage& one : *page.mutable_rejections())
    one.mutable_events(0)->set_id(one.queue_id());
  const absl::Time since = std::max(criteria.since(), parts_.clock.Now() - options_.store.keep_for);
  const auto text_of = [](absl::Time time) {
    return absl::FormatTime("%Y-%m-%d %H:%M UTC", time, absl::UTCTimeZone());
  };
  if (store->KeptSince() > since) {
    page.add_warnings(format("node {} has no rejections from before {}, for lack of space",
                             parts_.node.value(), text_of(store->KeptSince())));
  }
  if (MutexLock lock(mutex_); last_dropped_ >= since && request.page_token().empty()) {
    page.add_warnings(format("node {} could not record {} rejections, the last at {}; see its log",
                             parts_.node.value(), dropped_, text_of(last_dropped_)));
  }
  if (MutexLock lock(mutex_); last_damage_ >= since) {
    page.add_warnings(
        format("node {} has lost rejections from before {}, because a file was damaged",
               parts_.node.value(), text_of(last_damage_)));
  }
  peer_call::Answer answer;
  answer.mutable_rejections()->set_page(page.SerializeAsString());
  return answer;
}

RejectionLog::AwaitPages RejectionLog::AskAll(const admin::TraceRequest& criteria,
                                              const std::string& delimiters) {
  peer_call::Request request;
  request.mutable_rejections()->set_criteria(criteria.SerializeAsString());
  request.mutable_rejections()->set_delimiters(delimiters);
  std::vector<NodeId> nodes = parts_.peers.peers();
  nodes.push_back(parts_.node);
  const NodeCalls calls =
      parts_.peers.CallAll(nodes, request, kRejectionAnswerTimeout, parts_.clock, parts_.node,
                           [&](const PeerAnswer& done) { Answer(request.rejections(), done); });
  return [calls] {
    std::vector<admin::TraceResponse> pages;
    for (const auto& [node, answer] : calls.Wait()) pages.push_back(PageOfNode(node, answer));
    return pages;
  };
}

}  // namespace holdfast::node
