#include "node/outbound/delivery/attempt_conversation.h"

#include <fmt/compile.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "node/common/await_callback.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/avoided_hosts.h"
#include "node/outbound/delivery/postponed_recipients.h"
#include "node/outbound/delivery/prefixed_content.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/delivery/route_options.h"
#include "node/outbound/delivery/signed_content.h"
#include "node/outbound/delivery/stored_content.h"
#include "node/outbound/pools/source.h"
#include "node/outbound/suppression/recipient_tokens.h"
#include "smtp/dns/mx_lookup.h"
#include "smtp/stream/timer.h"

namespace holdfast::node {
namespace {

// One transaction may leave recipients for the next (RCPTMAX, 452 after some), or for another host:
// a bound on how often.
constexpr int kTransactionsMax = 40;
constexpr absl::Duration kSlowNote = absl::Milliseconds(10);
constexpr absl::Duration kSlowStage = absl::Seconds(2);

std::string RemoteText(const smtp::RemoteFacts& remote) {
  if (remote.host.empty()) return remote.endpoint.ToString();
  if (remote.host.front() == '[')
    return fmt::format(FMT_COMPILE("{}:{}"), remote.host, remote.endpoint.port);
  return fmt::format(FMT_COMPILE("{} [{}]:{}"), remote.host, remote.endpoint.address.ToString(),
                     remote.endpoint.port);
}

ReplyContext ReplyContextFor(const AttemptTask& task) {
  return ReplyContextOf(*task.policy, task.destination, task.route_sender());
}

bool NeedsOwnTransaction(const AttemptRecipient& recipient) {
  return recipient.tokens != nullptr && recipient.tokens->own_transaction;
}

// The next transaction, for the first of the recipients that are due. Removes the others.
smtp::Transaction NextTransaction(const AttemptTask& task, std::vector<size_t>* positions) {
  smtp::Transaction transaction = task.transaction;
  // A primary without SMTPUTF8 gets a UTF-8 header as it is: the sender may never see a bounce.
  if (transaction.utf8_headers && task.policy->Hosted(task.destination) != nullptr) {
    transaction.utf8_headers = false;
  }
  const AttemptRecipient& first = task.recipients[positions->front()];
  positions->resize(std::min<size_t>(
      positions->size(),
      task.policy->DestinationFor(task.destination).recipients_per_transaction_max));
  // A template is rendered with the links of one recipient.
  if (task.templated != nullptr) positions->resize(1);
  if (NeedsOwnTransaction(first)) {
    positions->resize(1);
    // The null sender asks for no bounces.
    if (!first.tokens->return_path.empty() && !transaction.reverse_path.empty()) {
      transaction.reverse_path = first.tokens->return_path;
    }
  }
  for (const size_t position : *positions) {
    transaction.recipients.push_back(task.recipients[position].recipient);
  }
  return transaction;
}

// A temporary failure of the host also applies to the recipients whose own transactions were yet to
// follow. Otherwise each of them would connect again to a host that has just refused more mail.
void ExtendHostFailure(const HostFailover& failover, std::vector<size_t>* positions,
                       smtp::TransactionResult* result) {
  if (positions->size() != 1 || result->recipients.size() != 1) return;
  const smtp::RecipientOutcome& first = result->recipients.front();
  const bool is_about_host = first.about == smtp::About::kHost || first.about == smtp::About::kPace;
  // Other replies to RCPT may concern only that recipient.
  const bool is_general = first.phase != smtp::Phase::kRcpt || first.answer.code == 421;
  if (first.outcome != smtp::OutcomeClass::kTemporary || !is_about_host || !is_general) return;
  *positions = failover.Due();
  result->recipients = std::vector<smtp::RecipientOutcome>(positions->size(), first);
}

void AttributeQuotedSenders(const AttemptTask& task, const std::vector<size_t>& positions,
                            smtp::TransactionResult* result) {
  for (size_t i = 0; i < positions.size() && i < result->recipients.size(); ++i) {
    const AttemptRecipient& to = task.recipients[positions[i]];
    const bool has_own = to.tokens != nullptr && !to.tokens->return_path.empty();
    AttributeQuotedSender(has_own ? to.tokens->return_path : task.transaction.reverse_path,
                          to.recipient.mailbox, &result->recipients[i].answer);
  }
}

void LogConversion(const AttemptTask& task, std::string_view converted) {
  if (converted.empty()) return;
  Log(LogLevel::kInfo, "converted", {{"queue_id", task.queue_id}, {"reason", converted}});
}

LoginSource LoginSourceOf(const AttemptTask& task) {
  const Source* const source = task.source.get();
  if (source == nullptr || !source->ip || source->request.pool.empty()) return {};
  return {source->ip->ToString(), source->request.usable};
}

}  // namespace

AttemptConversation::AttemptConversation(AttemptRunner& runner, AttemptPlace place,
                                         std::shared_ptr<AttemptTask> task)
    : runner_(runner),
      place_(std::move(place)),
      task_(std::move(task)),
      route_(task_->policy->RouteFor(task_->destination, task_->route_sender())),
      tls_(TlsPolicyOf(route_.tls)),
      host_failover_(task_->recipients.size(), runner.clock_.Now()),
      connections_(place_.pool, task_->slot, task_->destination),
      sts_enforcement_(runner.sts_, task_->policy->settings(), route_, task_->destination,
                       runner.clock_) {
  report_.started = runner_.clock_.Now();
  if (runner_.watches_ != nullptr) {
    transcript_ = runner_.watches_->ForAttempt(task_->destination, task_->queue_id);
  }
}

bool AttemptConversation::AbortBeforeDot() {
  aborted_ = true;
  stop_->Stop();
  if (connection_ == nullptr) return true;
  connection_->AbortBeforeDot();
  return false;
}

AttemptReport AttemptConversation::ReportNow() {
  if (aborted_) host_failover_.Interrupt();
  AttemptReport report = report_;
  report.outcomes = host_failover_.outcomes();
  report.open_elsewhere = host_failover_.OpenElsewhere(incomplete_);
  const auto host_of = [this](const std::string& remote) {
    const auto known = hosts_.find(remote);
    return known == hosts_.end() ? AttemptHost{remote, "", ""} : known->second;
  };
  for (const std::string& remote : host_failover_.remotes())
    report.hosts.push_back(host_of(remote));
  report.host = host_of(host_failover_.remote());
  // A host may close the session because of what a forwarded message contains.
  const auto is_of_forwarded = [this](const smtp::RecipientOutcome& one) {
    return task_->is_forwarded && one.phase >= smtp::Phase::kMail &&
           one.about == smtp::About::kHost;
  };
  report.destination_failed = !report.not_sent && host_failover_.hosts_failed() &&
                              std::ranges::none_of(report.outcomes, is_of_forwarded);
  const bool interrupted =
      std::any_of(report.outcomes.begin(), report.outcomes.end(),
                  [](const auto& one) { return one.outcome == smtp::OutcomeClass::kNotAttempted; });
  if (aborted_ && interrupted) {
    report.not_sent = true;
    if (report.not_sent_reason.empty()) report.not_sent_reason = std::string(kAttemptsStopped);
  }
  if (!report.not_sent) report.postponed = host_failover_.Postponed();
  report.feedback = receiver_.Feedback(report.outcomes);
  report.broken_at = BrokenAt(report);
  report.ended = runner_.clock_.Now();
  return report;
}

AttemptStage AttemptConversation::StageAt(const smtp::NextHop& hop, smtp::Phase phase,
                                          bool dot_sent) const {
  AttemptStage stage{hop, RemoteText({hop.host, hop.endpoint, {}, {}}), phase, hops_.size() == 1,
                     report_.started};
  if (dot_sent) stage.dot_sent = last_dot_;
  return stage;
}

std::shared_ptr<const AttemptStage> AttemptConversation::BrokenAt(
    const AttemptReport& report) const {
  const smtp::RecipientOutcome* const lost = FindUnanswered(report);
  if (lost == nullptr) return nullptr;
  const AttemptHost& host = report.hosts[static_cast<size_t>(lost - report.outcomes.data())];
  std::vector<smtp::NextHop> hops = hops_;
  if (kept_hop_) hops.push_back(*kept_hop_);
  const bool dot_sent = lost->outcome == smtp::OutcomeClass::kInDoubt;
  const smtp::Phase phase = dot_sent ? lost->phase : std::min(lost->phase, smtp::Phase::kContent);
  for (const smtp::NextHop& hop : hops) {
    AttemptStage stage = StageAt(hop, phase, dot_sent);
    if (stage.remote == host.remote) return std::make_shared<const AttemptStage>(std::move(stage));
  }
  return nullptr;
}

bool AttemptConversation::AwaitsReplyToDot() const {
  return connection_ != nullptr &&
         connection_->progress().value_or(smtp::ClientProgress()).dot_sent;
}

std::optional<SlowAttempt> AttemptConversation::Inspect() {
  std::optional<smtp::ClientProgress> progress;
  if (opening_) {
    progress = stop_->progress();
  } else if (connection_ != nullptr && !at_fence_) {
    progress = connection_->progress();
  }
  if (!progress) return std::nullopt;
  const absl::Duration now = runner_.clock_.SinceBoot();
  if (!seen_ || seen_->progress.phase != progress->phase) seen_ = Seen{*progress, now, now};
  if (std::exchange(seen_->progress, *progress) != *progress) seen_->advanced = now;
  if (now - seen_->entered < kSlowStage) return std::nullopt;
  const smtp::NextHop hop = opening_ ? *opening_ : connection_->hop();
  return SlowAttempt{task_, StageAt(hop, progress->phase, progress->dot_sent),
                     now - seen_->advanced};
}

boost::asio::awaitable<AttemptReport> AttemptConversation::Run() {
  const auto own =
      std::count_if(task_->recipients.begin(), task_->recipients.end(), NeedsOwnTransaction);
  // Each of those may be offered to a second host.
  for (int i = 0; i < kTransactionsMax + 2 * own && !aborted_ && !report_.not_sent; ++i) {
    if (connection_ == nullptr || !connection_->reusable()) {
      const bool found = co_await FindConnection();
      if (!found || aborted_) break;
    }
    co_await SendOnce();
    if (!host_failover_.Due().empty()) continue;
    if (!WantsNextHost()) break;
    co_await LeaveHost();
  }
  if (connection_ != nullptr) {
    const bool exclusive = sts_enforcement_.IsReplacedByDane(connection_->demand());
    if (connections_.Give(std::move(connection_), exclusive)) receiver_.OnLeftOpen();
  }
  if (receiver_.bypassed() && route_.kind == NextHopKind::kMx) {
    runner_.unresponsive_.OnBusy(SourceName(), *receiver_.bypassed(), runner_.clock_.SinceBoot());
  }
  co_return ReportNow();
}

absl::StatusOr<smtp::ConnectionOptions> AttemptConversation::MakeConnectionOptions() const {
  HOLDFAST_ASSIGN_OR_RETURN(smtp::ConnectionOptions options,
                            runner_.OptionsFor(route_, task_->source.get()));
  // NextTransaction() applies the destination's limit: the connection may serve other destinations.
  options.core.recipients_max = std::numeric_limits<uint32_t>::max();
  options.core.messages_max = task_->slot.messages_max;
  options.stop = stop_;
  options.transcript = transcript_;
  return options;
}

void AttemptConversation::NoRoute(bool permanent, int code, smtp::EnhancedCode enhanced,
                                  const std::string& text) {
  smtp::RecipientOutcome outcome;
  outcome.outcome = permanent ? smtp::OutcomeClass::kPermanent : smtp::OutcomeClass::kTemporary;
  outcome.phase = smtp::Phase::kRoute;
  outcome.about = smtp::About::kHost;
  outcome.answer.code = code;
  outcome.answer.enhanced = enhanced;
  outcome.answer.lines = {text};
  host_failover_.OnNoRoute(outcome);
}

boost::asio::awaitable<bool> AttemptConversation::PlanHosts(const smtp::Route& route) {
  smtp::MxPlanOptions options = MakeRouteOptions(
      task_->policy->settings(), runner_.options_.attempts, *runner_.options_.own_hosts->Current());
  const uint64_t seed = runner_.seed_.fetch_add(0x9e3779b97f4a7c15ULL);
  sts_enforcement_.Begin(place_.executor, place_.resolver);
  smtp::RoutePlan plan = co_await smtp::PlanRoute(place_.resolver, route, std::move(options), seed);
  planned_ = true;
  if (plan.hops.empty()) {
    const smtp::RouteFailure& failure = *plan.failure;
    WarnOfLoop(task_->destination, failure);
    NoRoute(failure.permanent, failure.code, failure.enhanced, failure.text);
    co_return false;
  }
  co_await sts_enforcement_.Await();
  if (aborted_) co_return false;
  sts_enforcement_.Demand(&plan);
  connections_.SetDemands(Demands());
  const absl::Status entered = co_await connections_.Enter(route, plan);
  incomplete_ = plan.incomplete;
  if (entered.ok()) {
    hops_ = std::move(plan.hops);
    connections_.SetIdentity(Identity());
    const bool has_hosts = KeepHostsOfSourceFamily();
    OrderHosts();
    const queue::ReceiverLease* const lease = task_->lease();
    if (lease != nullptr && lease->close_first) co_await CloseOtherConnection(*lease->close_first);
    co_return has_hosts;
  }
  WaitForNextHop(entered);
  co_return false;
}

boost::asio::awaitable<void> AttemptConversation::CloseOtherConnection(queue::SlotName slot) {
  // It polls, because the callback may come while the io contexts are being destroyed.
  const auto closed = std::make_shared<std::atomic<bool>>(false);
  runner_.CloseSlot(slot.place, slot.number, [closed] { *closed = true; });
  smtp::Timer timer(place_.executor);
  for (int step = 1; step <= 45 && !*closed && !aborted_; ++step) {
    timer.expires_after(std::chrono::milliseconds(step));
    co_await timer.async_wait(boost::asio::use_awaitable);
  }
}

bool AttemptConversation::WantsNextHost() {
  incomplete_ |= receiver_.stops();
  return !receiver_.stops() && host_failover_.WantsNextHost(runner_.clock_.Now());
}

void AttemptConversation::WaitForNextHop(const absl::Status& why) {
  // What was sent or said over a kept connection stands; but nobody else was asked, so it is not
  // the last word.
  incomplete_ = true;
  report_.waits_for_next_hop = host_failover_.untouched();
  report_.not_sent = asked_.empty();
  if (report_.not_sent) report_.not_sent_reason = std::string(Message(why));
}

std::string AttemptConversation::Identity() const {
  std::string identity = IdentityOf(route_);
  if (task_->receiver && !task_->lease()) identity += " to an unknown receiver";
  if (task_->source == nullptr) return identity;
  identity += task_->source->Identity();
  // Several nodes can have the same address and host name.
  if (task_->source->tunnel != nullptr) identity += format(" on {}", task_->source->holder.value());
  return identity;
}

std::string AttemptConversation::Demands() const {
  return fmt::format(FMT_COMPILE("{}{}"), DaneApplies(route_) ? "their wishes" : "",
                     sts_enforcement_.Key());
}

boost::asio::awaitable<void> AttemptConversation::TakeKept(const smtp::Route& route) {
  connection_ = connections_.Take(route, tls_, Identity(), Demands());
  if (connection_ == nullptr) co_return;
  // The receiver's limit may have been learned since the connection's last message.
  if (!HasReachedMessageLimit() && sts_enforcement_.Accepts(connection_->remote().host) &&
      !IsPaused(connection_->hop())) {
    co_return;
  }
  const std::unique_ptr<smtp::Connection> unusable = std::move(connection_);
  co_await unusable->Quit();
}

boost::asio::awaitable<bool> AttemptConversation::FindConnection() {
  if (connection_ != nullptr) {
    const std::unique_ptr<smtp::Connection> used_up = std::move(connection_);
    co_await used_up->Quit();
  }
  if (!planned_) {
    const std::optional<smtp::Route> route = RouteOf(route_, task_->destination);
    if (!route) {
      NoRoute(/*permanent=*/true, 550, {5, 1, 2}, "The destination is not a valid address literal");
      co_return false;
    }
    if (asked_.empty()) co_await TakeKept(*route);
    if (connection_ != nullptr) {
      kept_hop_ = connection_->hop();
      co_return true;
    }
    const bool planned = co_await PlanHosts(*route);
    if (!planned) co_return false;
  }
  while (!aborted_) {
    const smtp::NextHop* const next = NextUnasked();
    if (next == nullptr) break;
    const smtp::NextHop hop = *next;
    const bool connected = co_await Connect(hop);
    if (connected) co_return true;
    if (const auto route = RouteOf(route_, task_->destination))
      smtp::NoteNotReached(place_.resolver, *route);
    asked_.insert(hop.endpoint);
    if (aborted_ || !WantsNextHost()) co_return false;
    GoOnToNextHost();
  }
  co_return false;
}

boost::asio::awaitable<LoginPass> AttemptConversation::AskForLogin() {
  if (!route_.login) co_return LoginPass{};
  ProviderAuthGate* const logins = runner_.options_.logins;
  HOLDFAST_CHECK(logins != nullptr) << "a route with a login, and nobody who knows its secret";
  const RouteSettings* const route = &route_;
  auto start = [logins, route, address = LoginSourceOf(*task_).address](auto done) {
    logins->Enter(*route, std::function<void(LoginPass)>(std::move(done)), address);
  };
  LoginPass pass = co_await AwaitCallback<LoginPass>(start);
  co_return pass;
}

void AttemptConversation::EndLogin(const LoginPass& pass, const smtp::Connection::Opened& opened) {
  if (!route_.login) return;
  const bool failed = opened.connection == nullptr;
  LoginAnswer answer = LoginAnswerOf(failed ? &opened.failures.back().failure : nullptr);
  if (failed && aborted_) answer.end = LoginEnd::kUnknown;
  runner_.options_.logins->Leave(route_, pass, answer.end, answer.text, LoginSourceOf(*task_));
  report_.login_failed = answer.end == LoginEnd::kRefused || answer.end == LoginEnd::kImpossible;
  if (report_.login_failed) WaitForNextHop(absl::UnavailableError(ToAbsl(answer.text)));
}

boost::asio::awaitable<bool> AttemptConversation::Connect(const smtp::NextHop& hop) {
  if (SkipIfPaused(hop)) co_return false;
  absl::StatusOr<smtp::ConnectionOptions> options = MakeConnectionOptions();
  if (!options.ok()) {
    NoRoute(/*permanent=*/false, 451, {4, 7, 5}, std::string(Message(options.status())));
    co_return false;
  }
  const LoginPass pass = co_await AskForLogin();
  if (!pass.status.ok()) {
    report_.login_failed = absl::IsUnavailable(pass.status);
    WaitForNextHop(pass.status);
    co_return false;
  }
  if (route_.login) options->core.credentials = CredentialsOf(*route_.login, pass.secret);
  smtp::HandshakeFailures& troubles = runner_.troubles_;
  options->settle_for_less = troubles.IsLasting(hop.endpoint, runner_.clock_.Now());
  if (transcript_ != nullptr) {
    transcript_->Add(smtp::Transcript::Kind::kNote,
                     format("connecting to {}", RemoteText({hop.host, hop.endpoint, {}, {}})));
  }
  options->tests_packet_size = !hop.endpoint.address.IsLoopback();
  std::vector<smtp::NextHop> hops(1, hop);
  opening_ = hop;
  seen_.reset();
  smtp::Connection::Opened opened =
      co_await smtp::Connection::Open(place_.executor, std::move(hops), *std::move(options));
  opening_.reset();
  for (smtp::HopFailure& one : opened.failures) {
    ApplyReplyRules(ReplyContextFor(*task_), one.remote.host, &one.failure);
  }
  EndLogin(pass, opened);
  if (report_.not_sent) co_return false;
  if (opened.connection == nullptr) {
    OnNoSession(hop, opened.failures.back());
    co_return false;
  }
  connection_ = std::move(opened.connection);
  runner_.unresponsive_.OnSession(SourceName(), hop.endpoint, runner_.clock_.SinceBoot());
  sts_enforcement_.OnSession(connection_->remote());
  const smtp::SessionLacks lacks = connection_->lacks();
  if (lacks.any()) {
    troubles.OnHandshakeFailure(hop.endpoint, runner_.clock_.Now());
    Log(LogLevel::kInfo, "session_lacks",
        {{"queue_id", task_->queue_id},
         {"remote", RemoteText(connection_->remote())},
         {"reason",
          lacks.tls ? "TLS was offered but failed" : "EHLO was refused or broke the connection"}});
  } else {
    troubles.OnHealthy(hop.endpoint);
  }
  co_return true;
}

void AttemptConversation::OnNoSession(const smtp::NextHop& hop, const smtp::HopFailure& failure) {
  if (!aborted_ && (failure.failure.retry_without_tls || failure.failure.retry_with_helo)) {
    runner_.troubles_.OnHandshakeFailure(hop.endpoint, runner_.clock_.Now());
  }
  if (transcript_ != nullptr && !failure.failure.answer.from_remote) {
    transcript_->Add(smtp::Transcript::Kind::kNote, failure.failure.answer.ToString());
  }
  NoteHost(failure.remote);
  sts_enforcement_.OnNoSession(failure.failure);
  host_failover_.OnNoSession(RemoteText(failure.remote), failure.failure);
  receiver_.OnNoSession(hop.endpoint, failure.failure);
  if (aborted_ || !IsTimeout(failure.failure)) return;
  runner_.unresponsive_.OnTimeout(SourceName(), hop.endpoint, runner_.clock_.SinceBoot());
  runner_.unresponsive_.PutLast(SourceName(), runner_.clock_.SinceBoot(), &hops_);
}

void AttemptConversation::NoteHost(const smtp::RemoteFacts& remote) {
  if (!remote.local) return;
  std::string name = RemoteText(remote);
  AttemptHost& host = hosts_[name];
  host.remote = std::move(name);
  host.address = HostAddress(remote.endpoint);
  host.local = remote.local->ToString();
  if (connection_ != nullptr && connection_->hop().endpoint == remote.endpoint)
    host.is_backup = connection_->hop().is_backup;
  host.tls = remote.tls.active ? format("{} {}", remote.tls.version, remote.tls.cipher) : "";
}

void AttemptConversation::GoOnToNextHost() {
  const smtp::NextHop* const next = planned_ ? NextUnasked() : nullptr;
  if (!planned_ || next != nullptr) {
    Log(LogLevel::kInfo, "next_host",
        {{"queue_id", task_->queue_id},
         {"destination", task_->destination},
         {"reason", host_failover_.last_word()}});
  }
  host_failover_.NextHost();
}

boost::asio::awaitable<void> AttemptConversation::LeaveHost() {
  asked_.insert(connection_->remote().endpoint);
  GoOnToNextHost();
  // The limit of connections counts this one until it is closed.
  const std::unique_ptr<smtp::Connection> left = std::move(connection_);
  co_await left->Quit();
}

boost::asio::awaitable<bool> AttemptConversation::Render(const std::vector<size_t>& positions,
                                                         StoredContent& stored,
                                                         RenderedContent& rendered,
                                                         smtp::Transaction* transaction) {
  absl::Status status =
      co_await rendered.Load(runner_.templates_, task_->bodies.front().ref.key, stored);
  if (!status.ok()) {
    TakeOwnFailure(status, stored);
    co_return false;
  }
  const AttemptRecipient& recipient = task_->recipients[positions.front()];
  const RecipientTokens* const tokens = recipient.tokens.get();
  status = rendered.Render(
      *task_->templated, tokens == nullptr ? "" : tokens->unsubscribe_url,
      tokens == nullptr || recipient.is_copy ? nullptr : tokens->tracking_url_of, transaction);
  if (status.ok()) co_return true;
  smtp::TransactionResult result;
  smtp::RecipientOutcome& outcome = result.recipients.emplace_back();
  outcome.outcome = smtp::OutcomeClass::kTemporary;
  outcome.answer.enhanced = {4, 3, 5};
  outcome.answer.lines = {format("the message cannot be rendered: {}", Message(status))};
  host_failover_.OnTransaction("", positions, result);
  co_return false;
}

boost::asio::awaitable<void> AttemptConversation::SendOnce() {
  connection_->SetTranscript(transcript_);
  std::vector<size_t> positions = host_failover_.Due();
  if (positions.empty()) co_return;
  smtp::Transaction transaction = NextTransaction(*task_, &positions);
  const RecipientTokens* const tokens = task_->recipients[positions.front()].tokens.get();
  StoredContent stored(runner_.store_, task_->bodies);
  RenderedContent rendered;
  if (task_->templated != nullptr) {
    const bool ready = co_await Render(positions, stored, rendered, &transaction);
    if (!ready) co_return;
  }
  smtp::FittedContent content(task_->templated ? rendered : static_cast<smtp::StoredBody&>(stored));
  absl::StatusOr<smtp::Transaction> fitted =
      co_await content.Fit(connection_->capabilities(), std::move(transaction));
  if (!fitted.ok()) {
    TakeOwnFailure(fitted.status(), stored);
    co_return;
  }
  LogConversion(*task_, content.converted());
  PrefixedContent prefixed(content);
  SignedContent leaving(prefixed, runner_.dkim_, route_, connection_->remote().host);
  absl::Status signing;
  if (tokens != nullptr && !tokens->feedback_id.empty()) {
    signing = co_await prefixed.AddFields(tokens, task_.get(), runner_.dkim_);
    leaving.SetCfblDomain(prefixed.cfbl_domain());
  } else if (task_->replaces_from) {
    signing = co_await prefixed.ReplaceFrom(task_->transaction.reverse_path);
  }
  if (signing.ok()) {
    signing = co_await leaving.Sign(*task_, std::string(content.converted()), runner_.clock_.Now());
  }
  if (!signing.ok()) TakeOwnFailure(signing, stored);
  if (!signing.ok() || aborted_) co_return;
  if (!leaving.key_problem().empty()) {
    AwaitKey(positions, leaving.key_problem());
    co_return;
  }
  fitted->content_bytes +=
      prefixed.field_bytes() + leaving.field_bytes() - prefixed.replaced_bytes();
  smtp::TransactionResult result = co_await connection_->Send(*std::move(fitted), leaving, *this);
  if (!result.own_failure.ok() && !result.dot_sent) {
    TakeOwnFailure(result.own_failure, stored);
  }
  report_.wait = std::max(report_.wait, ApplyReplyRules(ReplyContextFor(*task_), &result));
  receiver_.OnTransaction(static_cast<uint32_t>(connection_->messages()), &result);
  AttributeQuotedSenders(*task_, positions, &result);
  DistrustAvoidedHost(*task_, runner_.clock_, &result, &report_);
  const std::string remote = RemoteText(result.remote);
  NoteHost(result.remote);
  if (task_->witness != nullptr) {
    const AttemptHost& at = hosts_.try_emplace(remote, AttemptHost{remote, "", ""}).first->second;
    task_->witness->AfterTransaction(*task_, positions, result, at, runner_.clock_.Now());
  }
  if (!leaving.signed_by().empty()) report_.dkim = leaving.signed_by();
  report_.dsn_passed_on |= result.dsn_passed_on;
  ExtendHostFailure(host_failover_, &positions, &result);
  host_failover_.OnTransaction(remote, positions, result);
  PostponeUnderRate(*task_, result, &host_failover_);
  RetireIfSpent();
}

bool AttemptConversation::HasReachedMessageLimit() const {
  const queue::ReceiverLease* const lease = task_->lease();
  return lease != nullptr && connection_->messages() >= lease->messages_max;
}

void AttemptConversation::RetireIfSpent() {
  if (HasReachedMessageLimit() || receiver_.is_surplus()) connection_->Retire();
  // The receiver may have refused the session, and not the message.
  if (receiver_.stops() && connection_->messages() == 1) connection_->Retire();
  // Other mail need not go without what this session lacks, unless the host is like that.
  const smtp::Endpoint& host = connection_->remote().endpoint;
  if (connection_->lacks().any() && !runner_.troubles_.IsLasting(host, runner_.clock_.Now())) {
    connection_->Retire();
  }
}

void AttemptConversation::AwaitKey(const std::vector<size_t>& positions, const std::string& why) {
  smtp::RecipientOutcome outcome;
  outcome.outcome = smtp::OutcomeClass::kTemporary;
  outcome.answer.enhanced = {4, 7, 5};
  outcome.answer.lines = {why};
  smtp::TransactionResult result;
  result.recipients.assign(positions.size(), outcome);
  host_failover_.OnTransaction("", positions, result);
}

void AttemptConversation::TakeOwnFailure(const absl::Status& failure, const StoredContent& stored) {
  report_.not_sent = true;
  report_.not_sent_reason = std::string(Message(failure));
  report_.unreadable = stored.unreadable();
  report_.unrepairable = stored.unrepairable();
  if (!report_.unreadable) return;
  Log(LogLevel::kError, "body_unreadable",
      {{"queue_id", task_->queue_id}, {"reason", report_.not_sent_reason}});
}

boost::asio::awaitable<absl::Status> AttemptConversation::BeforeFinalDot() {
  if (aborted_) co_return absl::CancelledError(std::string(kAttemptsStopped));
  if (intent_.has_value() && !intent_->ok()) co_return *intent_;
  // The first dot of the attempt needs an intent, each further one that we still lead.
  const bool first = !intent_.has_value();
  AttemptRunner* const runner = &runner_;
  std::shared_ptr<AttemptTask> task = task_;
  auto start = [runner, task, first](auto done) {
    std::function<void(absl::Status)> answer(std::move(done));
    if (first) {
      runner->intents_.RecordIntent(*task, std::move(answer));
    } else {
      runner->intents_.ConfirmLeadership(*task, std::move(answer));
    }
  };
  absl::Status status;
  if (!first || !runner->intents_.HasIntent(*task)) {
    at_fence_ = true;
    status = co_await AwaitCallback<absl::Status>(start);
    at_fence_ = false;
  }
  last_dot_ = runner_.clock_.Now();
  seen_.reset();
  if (first) intent_ = status;
  // Committed, committed but the lease is lost, or perhaps committed.
  report_.intent_made |= status.ok() || absl::IsAborted(status) || absl::IsDeadlineExceeded(status);
  if (status.ok() && aborted_) co_return absl::CancelledError(std::string(kAttemptsStopped));
  if (!status.ok() && !aborted_) {
    Log(LogLevel::kWarn, "final_dot_withheld",
        {{"queue_id", task->queue_id}, {"reason", std::string(Message(status))}});
  }
  if (!status.ok() || task->witness == nullptr) co_return status;
  const absl::Duration confirmed = runner_.clock_.SinceBoot();
  task->witness->BeforeDot();
  if (runner_.clock_.SinceBoot() - confirmed < kSlowNote) co_return status;
  // The write blocked, so the lease may have ended. The note is written only once.
  status = co_await BeforeFinalDot();
  co_return status;
}

}  // namespace holdfast::node
