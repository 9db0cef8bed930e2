// The calls that change mailings. Those that read them are in mailing_reads.cc.
#include "node/bulk/mailing/mailings.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "base/awaited.h"
#include "base/text.h"
#include "node/bulk/mailing/control_headers.h"
#include "node/bulk/mailing/foreign_content.h"
#include "node/bulk/mailing/mailing_filters.h"
#include "node/bulk/mailing/mailing_input.h"
#include "node/bulk/mailing/mailing_rules.h"
#include "node/bulk/mailing/mailing_store.h"
#include "node/bulk/mailing/mailing_views.h"
#include "node/bulk/mailing/mailing_warnings.h"
#include "node/common/campaign_id.h"
#include "node/common/error_detail.h"
#include "node/inbound/streams/streams.h"
#include "node/security/auth/users.h"

namespace holdfast::node {
namespace {

using command::ChangeMailing;
using queue::QueueId;

constexpr std::string_view kUserActorPrefix = "user:";
constexpr absl::Duration kSendLimitWaitMax = absl::Seconds(10);
constexpr size_t kDraftsPerUserMax = 100;

// Who sends a mailing, and in which stream.
struct MailingOwner {
  std::string user;                        // Empty: the operator.
  std::optional<SenderIdentity> identity;  // The user's.
  StreamSettings stream;
  std::optional<MailingRules> rules;
  smtp::Path sender;  // After the rules.
  uint64_t message_bytes_max = 0;
};

bool IsDraft(const queue::MailingStatus& status) {
  return status.state.phase() == command::MailingState::DRAFT;
}

absl::Status OtherBatchContent(uint32_t number) {
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "batch {} is stored with other recipients; use another number", number);
}

absl::Status ReusedMailingKey() {
  return absl::AlreadyExistsError(
      "the idempotency key was used for another request; use a new key for each mailing");
}

// One call that changes a mailing.
class MailingWrite {
 public:
  MailingWrite(const MailingParts& parts, const MailingStore& store, const MailingCaller& caller,
               admin::MailingResponse* response)
      : parts_(parts), store_(store), caller_(caller), response_(*response) {}

  absl::Status Create(const admin::CreateMailingRequest& given, MailingWarnings& warnings);
  absl::Status AddBatch(const admin::AddMailingBatchRequest& request,
                        const MailingWarnings& warnings);
  absl::Status Start(const admin::StartMailingRequest& request);
  absl::Status Change(const admin::ChangeMailingRequest& request);

 private:
  // Sets `id_`, and returns the mailing once its home group and that of `batch` are current here.
  absl::StatusOr<queue::MailingStatus> Open(const std::string& id, uint32_t batch = 0);
  absl::Status Describe();

  // Sets `owner_`, if the user may send such mail now.
  absl::Status CheckOwner(const std::string& user, const std::string& stream,
                          const std::string& from, uint64_t message_bytes);
  absl::Status CheckOwner(const command::Envelope& envelope);
  RecipientRules RulesFor(bool skip_invalid, bool keep_duplicates) {
    return {owner_.stream.unsubscribe_url,
            skip_invalid,
            keep_duplicates,
            owner_.message_bytes_max,
            [this] { return parts_.clock.Now() > caller_.deadline; },
            [this](const auto& compiled, const auto& given, command::MailingRecipient* one) {
              *one->mutable_providers() = definition_.providers();
              HOLDFAST_RETURN_IF_ERROR(owner_.rules->ApplyTo(compiled, one));
              return BindToProviders(*owner_.rules, given.headers(), one->mutable_providers());
            },
            &valid_rows_};
  }
  // Adds the warnings, and for an operator the suppressions, to the response. Refuses a mailing
  // whose unsubscribe link cannot work.
  absl::Status Warn(const admin::CreateMailingRequest& request,
                    const smtp::MessageTemplate& compiled, const StoredRecipients& recipients,
                    const MailingTimes& times, MailingWarnings& warnings);
  // Whether the owner's limit allows so many recipients: ever, and now. These count nothing.
  absl::Status CheckLimit(size_t recipients) const;
  absl::Status CheckLimitNow(size_t recipients) const;
  // Counts the recipients against the owner's limit.
  absl::Status Admit(size_t recipients, size_t bytes) const;
  absl::Status AdmitDraft() const;

  // Sets `definition_` from an earlier request with this id. Returns whether there was one.
  absl::StatusOr<bool> AdoptEarlier(const std::string& digest);
  bool HasUploadLeft(const std::string& digest) const {
    return response_.mailing().state() == "draft" && definition_.digest() == digest;
  }
  void Define(const admin::CreateMailingRequest& request, const smtp::MessageTemplate& compiled,
              const admin::StartMailingRequest& start);
  // Has the milters and policy servers check those of the batches, numbered from `first`, that are
  // not stored yet. Removes the recipients that they refuse.
  absl::Status Filter(const smtp::MessageTemplate& compiled, uint32_t first,
                      std::span<StoredRecipients> batches, bool skip_invalid);
  absl::Status StoreAll(std::vector<StoredRecipients> batches, const std::string& digest);
  absl::Status StoreBatch(uint32_t number, const std::string& digest,
                          const StoredRecipients& recipients, bool with_omitted_rows);
  absl::StatusOr<queue::rows::BatchRow> StoredBatch(uint32_t number) const;
  absl::Status ProposeStart(uint32_t batches, const MailingTimes& times) const;
  absl::Status ProposeChange(ChangeMailing change) const;

  const MailingParts& parts_;
  const MailingStore& store_;
  const MailingCaller& caller_;
  admin::MailingResponse& response_;
  QueueId id_;
  MailingOwner owner_;
  command::MailingDefinition definition_;
  std::string template_;              // Serialized.
  std::vector<uint32_t> valid_rows_;  // See RecipientRules.
  bool asks_for_draft_ = false;
};

absl::StatusOr<queue::MailingStatus> MailingWrite::Open(const std::string& id, uint32_t batch) {
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  HOLDFAST_ASSIGN_OR_RETURN(id_, ParseMailingId(id));
  HOLDFAST_RETURN_IF_ERROR(
      store_.CatchUp({store_.GroupOf(id_), store_.GroupOf(id_, batch)}, caller_.deadline));
  HOLDFAST_ASSIGN_OR_RETURN(queue::MailingStatus status, store_.Find(caller_, id_));
  definition_ = status.definition;
  return status;
}

absl::Status MailingWrite::Describe() {
  HOLDFAST_ASSIGN_OR_RETURN(const queue::MailingStatus status, store_.Find(caller_, id_));
  *response_.mutable_mailing() = MailingSummary(status, parts_.clock.Now());
  return absl::OkStatus();
}

absl::Status MailingWrite::CheckOwner(const std::string& user, const std::string& stream,
                                      const std::string& from, uint64_t message_bytes) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const std::optional<smtp::Path> sender = smtp::ParseMailbox(from, rules).path;
  if (!sender) return absl::InvalidArgumentError("from: the address is not valid");
  owner_.user = user;
  const std::string& client =
      definition_.has_envelope() ? definition_.envelope().client() : caller_.client;
  owner_.sender = owner_.rules.emplace(parts_, parts_.tables, client, user, *sender).sender();
  uint64_t bytes_max = policy->settings().limits.message_bytes_max;
  if (!user.empty()) {
    const std::optional<record::User> record = FindUser(*parts_.records.Current(), user);
    if (!record)
      return MakeStatus(absl::StatusCode::kPermissionDenied, "there is no user {}", user);
    owner_.identity = IdentityOf(user, *record);
    owner_.identity->recipient_delimiter = policy->settings().recipient_delimiter;
    for (const smtp::Path& one : {owner_.sender, owner_.rules->from()}) {
      const std::optional<smtp::Reply> refusal = owner_.identity->CheckReversePath(one);
      if (!refusal) continue;
      return MakeStatus(absl::StatusCode::kPermissionDenied, "{}",
                        fmt::join(refusal->lines(), " "));
    }
    const uint64_t own_max = owner_.identity->limits.message_bytes_max;
    if (own_max != 0) bytes_max = std::min(bytes_max, own_max);
  }
  owner_.message_bytes_max = bytes_max;
  if (message_bytes > bytes_max) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "each message would have about {} bytes, but the limit is {}; make the "
                      "template smaller",
                      message_bytes, bytes_max);
  }
  const absl::StatusOr<const StreamSettings*> chosen = ChooseStream(
      policy->settings(),
      {.stream = stream, .user = user, .is_operator = user.empty(), .is_mailing = true});
  if (absl::IsNotFound(chosen.status())) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "stream: {}", Message(chosen.status()));
  }
  HOLDFAST_RETURN_IF_ERROR(chosen.status());
  owner_.stream = **chosen;
  return absl::OkStatus();
}

absl::Status MailingWrite::CheckOwner(const command::Envelope& envelope) {
  const std::string& original = envelope.rules().original_sender();
  return CheckOwner(envelope.auth_user(), envelope.stream(),
                    original.empty() ? envelope.from_address() : original,
                    envelope.content_bytes());
}

absl::Status MailingWrite::CheckLimit(size_t recipients) const {
  if (!owner_.identity || !owner_.identity->limits.recipients) return absl::OkStatus();
  const uint32_t limit = owner_.identity->limits.recipients->count;
  if (recipients <= limit) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "recipients: the rate limit of {} allows {} at once, and the request has {}; "
                    "send fewer, or raise the limit",
                    owner_.user, limit, recipients);
}

absl::Status MailingWrite::CheckLimitNow(size_t recipients) const {
  if (recipients == 0) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(CheckLimit(recipients));
  const absl::Status room = CheckStreamRoom(parts_.groups, owner_.stream, recipients);
  if (absl::IsResourceExhausted(room)) return absl::OutOfRangeError(room.message());
  if (!room.ok() || !owner_.identity || !owner_.identity->limits.recipients) return room;
  const uint32_t limit = owner_.identity->limits.recipients->count;
  const uint64_t used = parts_.rates.UseOf(*owner_.identity).recipients;
  if (used + recipients <= limit) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kOutOfRange,
                    "the user {} has used {} of its rate limit of {}, and the list needs {} more; "
                    "try again later, or raise the limit",
                    owner_.user, used, limit, recipients);
}

absl::Status MailingWrite::Admit(size_t recipients, size_t bytes) const {
  const absl::Status health = parts_.health.MayAccept(std::max<uint64_t>(bytes, 1));
  if (!health.ok()) return absl::UnavailableError(health.message());
  if (recipients == 0) return absl::OkStatus();
  const absl::Status room = CheckStreamRoom(parts_.groups, owner_.stream, recipients);
  if (absl::IsResourceExhausted(room)) return absl::OutOfRangeError(room.message());
  HOLDFAST_RETURN_IF_ERROR(room);
  if (!owner_.identity || !owner_.identity->limits.recipients) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(CheckLimit(recipients));
  const absl::Duration wait = std::min(kSendLimitWaitMax, caller_.deadline - parts_.clock.Now());
  const Awaited<absl::Status> answer;
  parts_.rates.Take(*owner_.identity, recipients, parts_.clock.SinceBoot() + wait,
                    answer.Callback());
  const std::optional<absl::Status> taken = answer.Wait(wait);
  if (taken && !absl::IsDeadlineExceeded(*taken)) return *taken;
  return absl::UnavailableError("the rate limit cannot be checked now; try again");
}

absl::Status MailingWrite::AdmitDraft() const {
  if (owner_.user.empty() || response_.repeated()) return absl::OkStatus();
  // A group that is late only makes the count inexact.
  (void)store_.TryCatchUp(caller_.deadline);
  HOLDFAST_ASSIGN_OR_RETURN(const size_t drafts, CountDrafts(parts_, owner_.user));
  if (drafts < kDraftsPerUserMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kOutOfRange,
                    "the user {} has {} drafts, and the limit is {}; start or cancel one",
                    owner_.user, drafts, kDraftsPerUserMax);
}

absl::StatusOr<bool> MailingWrite::AdoptEarlier(const std::string& digest) {
  HOLDFAST_RETURN_IF_ERROR(store_.CatchUp({store_.GroupOf(id_)}, caller_.deadline));
  const absl::StatusOr<queue::MailingStatus> earlier = store_.Find(caller_, id_);
  if (absl::IsNotFound(earlier.status())) return false;
  HOLDFAST_RETURN_IF_ERROR(earlier.status());
  const std::string& first = earlier->definition.digest();
  // An interrupted upload cannot go on with other content.
  const bool is_same_request = !caller_.request_digest.empty() &&
                               first.starts_with(caller_.request_digest) &&
                               (asks_for_draft_ || !IsDraft(*earlier));
  if (first != digest && !is_same_request) return ReusedMailingKey();
  definition_ = earlier->definition;
  response_.set_repeated(true);
  *response_.mutable_mailing() = MailingSummary(*earlier, parts_.clock.Now());
  if (!IsDraft(*earlier)) {
    response_.set_valid(response_.mailing().counts().accepted());
    response_.set_duplicates(static_cast<uint32_t>(earlier->stats.duplicate_rows()));
    response_.set_invalid(static_cast<uint32_t>(earlier->stats.invalid_rows()));
  }
  return true;
}

void MailingWrite::Define(const admin::CreateMailingRequest& request,
                          const smtp::MessageTemplate& compiled,
                          const admin::StartMailingRequest& start) {
  const std::optional<std::string> ascii_sender = smtp::AsciiMailbox(owner_.sender);
  definition_.set_id(id_.ToString());
  definition_.set_name(request.name());
  definition_.set_created_us(absl::ToUnixMicros(parts_.clock.Now()));
  definition_.set_template_chunks(static_cast<uint32_t>(
      (template_.size() + queue::kTemplateChunkBytes - 1) / queue::kTemplateChunkBytes));
  definition_.set_message_id_domain(owner_.sender.domain_key);
  definition_.set_subject(request.content().subject());
  definition_.set_description(start.SerializeAsString());
  command::Envelope& envelope = *definition_.mutable_envelope();
  envelope.set_sender(ascii_sender.value_or(owner_.sender.mailbox()));
  envelope.set_smtputf8(!ascii_sender);
  envelope.set_from_address(compiled.from_address());
  owner_.rules->AddTo(&envelope);
  if (parts_.policy.Current()->settings().keep_subjects) {
    constexpr size_t kKeptSubjectBytesMax = 250;
    envelope.set_subject(smtp::Printable(request.content().subject(), kKeptSubjectBytesMax));
  }
  envelope.set_client(caller_.client);
  envelope.set_auth_user(owner_.user);
  envelope.set_standing(owner_.user.empty() ? command::STANDING_TRUSTED : command::STANDING_USER);
  envelope.set_node_id(parts_.self.value());
  envelope.set_content_bytes(compiled.estimated_bytes());
  envelope.set_stream(owner_.stream.name);
  envelope.set_bulk(owner_.stream.bulk);
  envelope.set_ignores_opt_outs(caller_.is_personal && !owner_.stream.bulk);
  *envelope.mutable_tags() = request.tags();
  envelope.set_metadata(request.metadata());
  if (owner_.stream.allow_tracking) {
    envelope.set_track_opens(request.track_opens());
    envelope.set_track_clicks(request.track_clicks());
    envelope.set_track_text_clicks(request.track_text_clicks());
  }
  MailingWarnings::AddIgnoredOptions(request, owner_.stream, &envelope);
  if (request.joins_campaign() && !request.name().empty()) {
    envelope.set_campaign(request.name());
    envelope.set_mailing(
        CampaignId(UserIdScope(*parts_.records.Current(), owner_.user), request.name()));
  }
  if (!request.no_summary()) definition_.set_summary_to(envelope.sender());
}

absl::Status MailingWrite::Warn(const admin::CreateMailingRequest& request,
                                const smtp::MessageTemplate& compiled,
                                const StoredRecipients& recipients, const MailingTimes& times,
                                MailingWarnings& warnings) {
  if (!caller_.user) {
    HOLDFAST_RETURN_IF_ERROR(warnings.FindSuppressed(owner_.user, compiled.from_address(),
                                                     owner_.stream, recipients, &response_));
  }
  const std::string dead_link = warnings.OfDeadLink(compiled, owner_.stream, request);
  if (!dead_link.empty() && !request.allow_dead_link()) {
    return WithOverride(absl::FailedPreconditionError(dead_link), "allow_dead_link",
                        ", or send anyway with --allow-dead-link");
  }
  if (request.no_warnings()) return absl::OkStatus();
  for (const absl::Status& one :
       warnings.OfDomain(owner_.sender.domain_key, owner_.stream, caller_.deadline))
    AddWarning(one, &response_);
  for (const std::string& text :
       {dead_link, ForeignTagsWarning(request.content()),
        MailingWarnings::OfUnsubscribing(compiled, owner_.stream),
        MailingWarnings::OfTracking(request, owner_.stream),
        warnings.OfWarmUp(owner_.stream, recipients, request.expected_recipients(), times)}) {
    if (!text.empty()) AddWarning(absl::FailedPreconditionError(text), &response_);
  }
  if (caller_.user) response_.clear_warning_details();
  return absl::OkStatus();
}

absl::Status MailingWrite::Create(const admin::CreateMailingRequest& given,
                                  MailingWarnings& warnings) {
  const std::string user = caller_.user.value_or(UserName(given.user()));
  if (user.empty() && (caller_.user || !given.user().empty())) {
    return absl::InvalidArgumentError("user: the name is not valid");
  }
  const bool has_key = !given.idempotency_key().empty() && !given.dry_run();
  const std::string digest =
      MailingDigest(given).replace(0, caller_.request_digest.size(), caller_.request_digest);
  asks_for_draft_ = given.draft();
  const std::string scope = UserIdScope(*parts_.records.Current(), user);
  HOLDFAST_ASSIGN_OR_RETURN(id_,
                            ParseMailingId(has_key ? HashedMailingId(scope, given.idempotency_key())
                                                   : parts_.next_queue_id()));
  if (has_key) {
    // A repeat gets its answer even if the limits or the time would refuse the request by now.
    HOLDFAST_ASSIGN_OR_RETURN(const bool is_repeat, AdoptEarlier(digest));
    if (is_repeat && !HasUploadLeft(digest)) return absl::OkStatus();
  }
  HOLDFAST_ASSIGN_OR_RETURN(const admin::CreateMailingRequest request,
                            WithoutControlHeaders(parts_, given));
  admin::StartMailingRequest start;
  if (request.has_start_at()) *start.mutable_start_at() = request.start_at();
  if (request.has_not_after()) *start.mutable_not_after() = request.not_after();
  HOLDFAST_ASSIGN_OR_RETURN(const MailingTimes times, ReadMailingTimes(start, parts_.clock.Now()));
  HOLDFAST_RETURN_IF_ERROR(CheckMailingLabels(request));
  HOLDFAST_ASSIGN_OR_RETURN(const smtp::MessageTemplate compiled,
                            CompileMailing(request.content()));
  HOLDFAST_RETURN_IF_ERROR(
      CheckOwner(user, request.stream(), compiled.from_address(), compiled.estimated_bytes()));
  HOLDFAST_RETURN_IF_ERROR(
      BindToProviders(*owner_.rules, request.content().headers(), definition_.mutable_providers()));
  StoredRecipients recipients;
  if (!request.draft()) {
    const RecipientRules rules = RulesFor(request.skip_invalid(), request.keep_duplicates());
    HOLDFAST_ASSIGN_OR_RETURN(
        recipients, CheckMailingRecipients(compiled, request.recipients(), rules, &response_));
  } else if (!request.recipients().empty()) {
    return absl::InvalidArgumentError("recipients: a draft gets its recipients in batches");
  }
  HOLDFAST_RETURN_IF_ERROR(Warn(request, compiled, recipients, times, warnings));
  if (request.dry_run()) {
    if (request.preview() && !recipients.empty())
      return PreviewMailing(compiled, recipients.front(), owner_.rules->header_edits(),
                            owner_.stream.unsubscribe_url, parts_.clock.Now(), &response_);
    HOLDFAST_RETURN_IF_ERROR(CheckLimitNow(request.total_recipients()));
    return CheckLimit(recipients.size());
  }
  if (request.draft()) HOLDFAST_RETURN_IF_ERROR(AdmitDraft());
  template_ = compiled.Serialize();
  if (!response_.repeated()) Define(request, compiled, start);
  HOLDFAST_RETURN_IF_ERROR(store_.CheckCampaign(definition_, caller_.deadline));
  definition_.set_digest(digest);
  std::vector<StoredRecipients> batches = SplitIntoBatches(std::move(recipients));
  const auto count = static_cast<uint32_t>(batches.size());
  HOLDFAST_RETURN_IF_ERROR(Filter(compiled, 0, batches, request.skip_invalid()));
  HOLDFAST_RETURN_IF_ERROR(StoreAll(std::move(batches), digest));
  if (!request.draft()) HOLDFAST_RETURN_IF_ERROR(ProposeStart(count, times));
  return Describe();
}

absl::Status MailingWrite::Filter(const smtp::MessageTemplate& compiled, uint32_t first,
                                  std::span<StoredRecipients> batches, bool skip_invalid) {
  if (!parts_.filters->Apply()) return absl::OkStatus();
  std::vector<command::MailingRecipient*> asked;
  std::vector<uint32_t> rows;
  auto row = valid_rows_.begin();
  for (uint32_t i = 0; i < batches.size(); ++i) {
    const bool is_stored = StoredBatch(first + i).ok();
    for (command::MailingRecipient& one : batches[i]) {
      if (!is_stored) asked.push_back(&one);
      if (!is_stored) rows.push_back(*row);
      ++row;
    }
  }
  HOLDFAST_RETURN_IF_ERROR(CheckLimitNow(asked.size()));
  const FilteredMailing mailing{definition_, compiled, owner_.stream.unsubscribe_url,
                                caller_.deadline};
  HOLDFAST_ASSIGN_OR_RETURN(const auto refusals, parts_.filters->Check(mailing, asked));
  for (size_t i = 0; i < asked.size(); ++i) {
    if (refusals[i].empty()) continue;
    AddMailingProblem(rows[i], asked[i]->address(), refusals[i], &response_);
    response_.set_valid(response_.valid() - 1);
    asked[i]->clear_address();
  }
  // The batches keep their bounds, which an interrupted upload may have stored.
  for (StoredRecipients& batch : batches) {
    const size_t refused = std::erase_if(batch, [](auto& one) { return one.address().empty(); });
    if (refused > 0 && (!skip_invalid || batch.empty())) return RefuseRecipients(&response_);
  }
  return absl::OkStatus();
}

absl::Status MailingWrite::StoreAll(std::vector<StoredRecipients> batches,
                                    const std::string& digest) {
  // What an earlier try has stored does not count against the limits again.
  std::vector<uint32_t> missing;
  size_t recipients = 0;
  size_t bytes = template_.size();
  for (uint32_t number = 0; number < batches.size(); ++number) {
    if (StoredBatch(number).ok()) continue;
    missing.push_back(number);
    recipients += batches[number].size();
    bytes += BytesOf(batches[number]) + template_.size();
  }
  HOLDFAST_RETURN_IF_ERROR(Admit(recipients, bytes));
  const GroupId home = store_.GroupOf(id_);
  absl::Status stored = store_.WriteTemplate(home, definition_, template_, caller_.deadline);
  if (absl::IsAlreadyExists(stored)) {
    // A concurrent request with the same key was first.
    HOLDFAST_RETURN_IF_ERROR(AdoptEarlier(digest).status());
    if (response_.repeated() && !HasUploadLeft(digest)) return absl::OkStatus();
    stored = store_.WriteTemplate(home, definition_, template_, caller_.deadline);
  }
  HOLDFAST_RETURN_IF_ERROR(stored);
  for (const uint32_t number : missing) {
    HOLDFAST_RETURN_IF_ERROR(StoreBatch(number, digest, batches[number], number == 0));
  }
  return absl::OkStatus();
}

absl::StatusOr<queue::rows::BatchRow> MailingWrite::StoredBatch(uint32_t number) const {
  return queue::ReadBatch(GroupReader(*parts_.groups.Rows(store_.GroupOf(id_, number))), id_,
                          number);
}

absl::Status MailingWrite::StoreBatch(uint32_t number, const std::string& digest,
                                      const StoredRecipients& recipients, bool with_omitted_rows) {
  command::AddBatch add;
  add.set_number(number);
  add.set_digest(digest);
  if (with_omitted_rows) {
    add.set_invalid_rows(response_.invalid());
    add.set_duplicate_rows(response_.duplicates());
  }
  HOLDFAST_ASSIGN_OR_RETURN(queue::MailingProposal proposal,
                            queue::BatchCommand(id_, add, recipients, parts_.clock.Now()));
  const GroupId group = store_.GroupOf(id_, number);
  absl::Status verdict = store_.WriteTemplate(group, definition_, template_, caller_.deadline);
  if (verdict.ok()) verdict = store_.Propose(group, std::move(proposal), caller_.deadline);
  if (!absl::IsAlreadyExists(verdict) && !absl::IsFailedPrecondition(verdict)) return verdict;
  // An earlier try, or a concurrent request, may have stored it.
  HOLDFAST_RETURN_IF_ERROR(store_.CatchUp({group}, caller_.deadline));
  const absl::StatusOr<queue::rows::BatchRow> stored = StoredBatch(number);
  if (!stored.ok()) return absl::FailedPreconditionError(verdict.message());
  return stored->digest() == digest ? absl::OkStatus() : OtherBatchContent(number);
}

absl::Status MailingWrite::AddBatch(const admin::AddMailingBatchRequest& request,
                                    const MailingWarnings& warnings) {
  if (request.batch() >= queue::kBatchesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "batches are numbered from 0 to {}",
                      queue::kBatchesMax - 1);
  }
  HOLDFAST_ASSIGN_OR_RETURN(const queue::MailingStatus status, Open(request.id(), request.batch()));
  const std::string digest = MailingDigest(request.recipients());
  const absl::StatusOr<queue::rows::BatchRow> stored = StoredBatch(request.batch());
  if (stored.ok() && stored->digest() != digest) return OtherBatchContent(request.batch());
  response_.set_repeated(stored.ok());
  if (!IsDraft(status)) {
    if (!stored.ok()) {
      return absl::FailedPreconditionError(
          "the mailing is no longer a draft, and takes no batches");
    }
    response_.set_valid(stored->recipients());
    return Describe();
  }
  HOLDFAST_RETURN_IF_ERROR(CheckOwner(definition_.envelope()));
  const GroupId home = store_.GroupOf(id_);
  HOLDFAST_ASSIGN_OR_RETURN(const queue::rows::MailingRow row,
                            queue::ReadMailing(GroupReader(*parts_.groups.Rows(home)), id_));
  HOLDFAST_ASSIGN_OR_RETURN(template_, store_.ReadTemplate(home, row));
  HOLDFAST_ASSIGN_OR_RETURN(const smtp::MessageTemplate compiled,
                            smtp::MessageTemplate::Parse(template_));
  RequestRecipients rows = request.recipients();
  HOLDFAST_RETURN_IF_ERROR(TakeRecipientControls(parts_, definition_.envelope().from_address(),
                                                 definition_.envelope().metadata(), rows));
  const RecipientRules rules = RulesFor(request.skip_invalid(), /*keep_duplicates=*/false);
  HOLDFAST_ASSIGN_OR_RETURN(StoredRecipients recipients,
                            CheckMailingRecipients(compiled, rows, rules, &response_));
  if (!caller_.user) {
    HOLDFAST_RETURN_IF_ERROR(warnings.FindSuppressed(owner_.user, compiled.from_address(),
                                                     owner_.stream, recipients, &response_));
  }
  if (stored.ok()) return Describe();
  HOLDFAST_RETURN_IF_ERROR(CheckLimitNow(request.remaining_recipients()));
  const size_t bytes = BytesOf(recipients);
  if (bytes > kMailingBatchBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "recipients: with their variables they take {} bytes, but a batch holds {} "
                      "MiB; use more batches",
                      bytes, kMailingBatchBytesMax >> 20);
  }
  HOLDFAST_RETURN_IF_ERROR(
      Filter(compiled, request.batch(), {&recipients, 1}, request.skip_invalid()));
  HOLDFAST_RETURN_IF_ERROR(Admit(recipients.size(), bytes + template_.size()));
  HOLDFAST_RETURN_IF_ERROR(StoreBatch(request.batch(), digest, recipients, true));
  return Describe();
}

absl::Status MailingWrite::Start(const admin::StartMailingRequest& request) {
  if (request.batches() == 0 || request.batches() > queue::kBatchesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "batches: a mailing has 1 to {}",
                      queue::kBatchesMax);
  }
  HOLDFAST_ASSIGN_OR_RETURN(const queue::MailingStatus status, Open(request.id()));
  MailingTimes times;
  // Otherwise apply decides whether this repeats the start.
  if (IsDraft(status)) {
    admin::StartMailingRequest wanted;
    if (!wanted.ParseFromString(definition_.description())) {
      return absl::DataLossError("the draft's times cannot be read");
    }
    if (request.has_start_at()) *wanted.mutable_start_at() = request.start_at();
    if (request.has_not_after()) *wanted.mutable_not_after() = request.not_after();
    HOLDFAST_ASSIGN_OR_RETURN(times, ReadMailingTimes(wanted, parts_.clock.Now()));
    HOLDFAST_RETURN_IF_ERROR(CheckOwner(definition_.envelope()));
    HOLDFAST_RETURN_IF_ERROR(store_.CheckBatches(id_, request.batches(), caller_.deadline));
  }
  response_.set_repeated(!IsDraft(status));
  HOLDFAST_RETURN_IF_ERROR(ProposeStart(request.batches(), times));
  return Describe();
}

absl::Status MailingWrite::ProposeStart(uint32_t batches, const MailingTimes& times) const {
  ChangeMailing change;
  change.set_verb(ChangeMailing::START);
  change.set_batches(batches);
  change.set_start_us(times.start_us);
  change.set_not_after_us(times.not_after_us);
  return ProposeChange(std::move(change));
}

absl::Status MailingWrite::ProposeChange(ChangeMailing change) const {
  change.set_actor(caller_.user ? format("{}{}", kUserActorPrefix, *caller_.user) : caller_.actor);
  const GroupId home = store_.GroupOf(id_);
  HOLDFAST_RETURN_IF_ERROR(
      store_.Propose(home, {queue::ChangeCommand(id_, std::move(change), parts_.clock.Now()), {}},
                     caller_.deadline));
  // The caller reads the new state from this node's rows.
  const absl::Status read = store_.CatchUp({home}, caller_.deadline);
  if (read.ok()) return read;
  return MakeStatus(absl::StatusCode::kDeadlineExceeded,
                    "the change of mailing {} is committed, but {}", id_.text(), Message(read));
}

absl::Status MailingWrite::Change(const admin::ChangeMailingRequest& request) {
  using Request = admin::ChangeMailingRequest;
  ChangeMailing change;
  if (request.action() == Request::PAUSE) change.set_verb(ChangeMailing::PAUSE);
  if (request.action() == Request::RESUME) change.set_verb(ChangeMailing::RESUME);
  if (request.action() == Request::CANCEL) change.set_verb(ChangeMailing::CANCEL);
  if (change.verb() == ChangeMailing::UNSET) {
    return absl::InvalidArgumentError("action: expected PAUSE, RESUME or CANCEL");
  }
  HOLDFAST_ASSIGN_OR_RETURN(queue::MailingStatus before, Open(request.id()));
  // A part has a pause of its own only if it is held with its user's mail.
  if (const std::string campaign = before.state.campaign();
      !campaign.empty() && change.verb() != ChangeMailing::CANCEL &&
      before.state.phase() == command::MailingState::RUNNING) {
    HOLDFAST_ASSIGN_OR_RETURN(before, Open(campaign));
  }
  const std::string& actor = before.state.actor();
  if (caller_.user && change.verb() == ChangeMailing::RESUME &&
      before.state.phase() == command::MailingState::PAUSED &&
      !actor.starts_with(kUserActorPrefix) && actor != queue::kQueueActor) {
    return absl::PermissionDeniedError(
        "an operator has paused the mailing, and only an operator can resume it");
  }
  change.set_reason(request.reason());
  // What was reported during the pause must not begin the next one. Owners cannot reset the rates
  // with a pause of their own.
  if (change.verb() == ChangeMailing::RESUME && before.state.has_judged() &&
      !actor.starts_with(kUserActorPrefix)) {
    *change.mutable_judged() = queue::RatesOf(before.stats);
  }
  if (queue::IsCampaign(id_)) *change.mutable_campaign() = definition_;
  HOLDFAST_RETURN_IF_ERROR(ProposeChange(std::move(change)));
  HOLDFAST_ASSIGN_OR_RETURN(const queue::MailingStatus after, store_.Find(caller_, id_));
  AddLateGroups(store_.CopyState(after, caller_.deadline), response_.mutable_late_groups());
  return Describe();
}

}  // namespace

Mailings::Mailings(const MailingParts& parts)
    : parts_(std::make_unique<const MailingParts>(parts)),
      store_(std::make_unique<MailingStore>(*parts_)),
      warnings_(std::make_unique<MailingWarnings>(*parts_)) {}

Mailings::~Mailings() = default;

void Mailings::Stop() {
  parts_->filters->Stop();
  store_->Stop();
  warnings_->Stop();
}

std::string Mailings::IdOf(std::string_view owner, std::string_view idempotency_key) const {
  return HashedMailingId(UserIdScope(*parts_->records.Current(), owner), idempotency_key);
}

absl::Status Mailings::Create(const MailingCaller& caller,
                              const admin::CreateMailingRequest& request,
                              admin::MailingResponse* response) {
  return MailingWrite(*parts_, *store_, caller, response).Create(request, *warnings_);
}

absl::Status Mailings::AddBatch(const MailingCaller& caller,
                                const admin::AddMailingBatchRequest& request,
                                admin::MailingResponse* response) {
  return MailingWrite(*parts_, *store_, caller, response).AddBatch(request, *warnings_);
}

absl::Status Mailings::Start(const MailingCaller& caller, const admin::StartMailingRequest& request,
                             admin::MailingResponse* response) {
  return MailingWrite(*parts_, *store_, caller, response).Start(request);
}

absl::Status Mailings::Change(const MailingCaller& caller,
                              const admin::ChangeMailingRequest& request,
                              admin::MailingResponse* response) {
  return MailingWrite(*parts_, *store_, caller, response).Change(request);
}

}  // namespace holdfast::node
