#include "node/runtime/store/salvage.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/replication/groups/body_compression.h"
#include "node/runtime/store/salvage_files.h"
#include "node/runtime/store/salvage_lists.h"
#include "node/runtime/store/salvage_replay.h"
#include "queue/state/mailing_gate.h"
#include "queue/state/mailings.h"
#include "raft/host/group_host.h"
#include "raft/storage/raw_store.h"

namespace holdfast::node {
namespace {

constexpr int kSalvageFailed = 1;
constexpr int kSalvageFoundDamage = 3;
constexpr int kProblemsShownMax = 20;

// Exports one queue group.
class GroupSalvage {
 public:
  GroupSalvage(raft::RawStore& store, GroupId group, SalvageFiles& files, SalvagedLists& lists,
               salvage::Report& report, const UnconfirmedMail* only = nullptr)
      : only_(only),
        store_(store),
        group_(group),
        files_(files),
        lists_(lists),
        report_(report),
        replica_(store.ReadReplica(group)),
        is_damaged_(!store.damage().empty()),
        from_rows_(std::move(replica_.rows), is_damaged_, replica_.log, replica_.applied) {}

  void Run() {
    for (const std::string& problem : from_rows_.problems()) Problem(problem);
    if (is_damaged_) {
      // The end of the log has the whole history of the mail that arrived in it. So it takes
      // precedence over rows that may be outdated, and replaces those that are lost.
      raft::LogIndex before = replica_.applied;
      while (replica_.log.contains(before)) --before;
      Export(ReplayedQueue({}, /*is_partial=*/true, replica_.log, before));
    }
    Export(from_rows_);
    std::string ended;
    for (const queue::QueueId& id : ended_) ended += format("{}\n", id.text());
    files_.Append("ended.txt", ended);
    if (only_ == nullptr && (is_damaged_ || !from_rows_.problems().empty())) WriteFragments();
  }

 private:
  using BodyRows = google::protobuf::RepeatedPtrField<queue::rows::BodyRefRow>;
  using BodyState = raft::RawBody::State;

  void Problem(std::string_view text) {
    report_.add_problems(MendUtf8(format("group {}: {}", group_.value(), text)));
  }
  raft::BodyKey KeyOf(const queue::BodyRef& body) const {
    return {group_, body.index, body.term, body.ordinal};
  }
  const raft::RawBody& Find(const queue::rows::BodyRefRow& body) {
    return replica_.bodies[KeyOf(queue::FromRow(body))];
  }
  // Whether the row that owns `bodies` exists only because other rows are missing. A message has
  // none if it was expanded from a mailing whose row is lost.
  bool IsObsolete(const ReplayedQueue& queue, const BodyRows& bodies) {
    const BodyState state = bodies.empty() ? BodyState::kUnknown : Find(bodies[0]).state;
    if (&queue != &from_rows_) return state != BodyState::kLive;
    return is_damaged_ && state == BodyState::kDeleted;
  }
  bool IsConfirmed(raft::LogIndex index) const {
    return only_ != nullptr && index <= only_->confirmed.at(group_);
  }

  void Export(const ReplayedQueue& queue);
  void ExportMessage(const ReplayedQueue& queue, const queue::QueueId& id,
                     const queue::rows::MessageRow& row);
  void ExportTemplate(const queue::rows::MailingRow& row);
  void ExportBatches(const ReplayedQueue& queue, const queue::QueueId& mailing);
  void ExportBatch(const queue::QueueId& mailing, const queue::rows::BatchRow& batch);
  void ExportKeptCopies(const ReplayedQueue& queue);
  // After an error, `content` has what remains of the body.
  absl::Status Read(const queue::rows::BodyRefRow& row, raft::Body* content);
  // False: the content is damaged.
  bool Write(salvage::Mail mail, const BodyRows& bodies);
  void WriteFragments();

  const UnconfirmedMail* const only_;  // Null: all mail.
  const raft::RawStore& store_;
  const GroupId group_;
  SalvageFiles& files_;
  SalvagedLists& lists_;
  salvage::Report& report_;
  raft::RawReplica replica_;
  const bool is_damaged_;
  const ReplayedQueue from_rows_;
  std::set<std::string> exported_;  // Keys of rows.
  std::set<queue::QueueId> ended_ = from_rows_.ended();
  std::set<raft::BodyKey> accounted_;
};

void GroupSalvage::Export(const ReplayedQueue& queue) {
  namespace rows = queue::rows;
  ended_.insert(queue.ended().begin(), queue.ended().end());
  queue.ForEach<rows::MessageRow>(queue::KeyFamily::kMessage, [&](auto key, auto& row) {
    if (ended_.contains(FirstIdOf(key)) || IsObsolete(queue, row.bodies())) return;
    if (exported_.emplace(key).second) ExportMessage(queue, FirstIdOf(key), row);
  });
  queue.ForEach<rows::UnitRow>(queue::KeyFamily::kOpenUnit, [&](auto key, auto& unit) {
    const queue::QueueId id = FirstIdOf(key);
    const std::string message = queue::MessageKey(id);
    if (queue.Get(message) || exported_.contains(message) || ended_.contains(id)) return;
    Problem(format("the envelope of {}, for {}, is lost", id.text(), unit.destination()));
  });
  queue.ForEach<rows::MailingRow>(queue::KeyFamily::kMailing, [&](auto key, auto& row) {
    const auto state = queue::ReadMailingState(queue, FirstIdOf(key));
    lists_.Describe(row.definition(), state.value_or(command::MailingState()));
    ExportTemplate(row);
  });
  std::set<queue::QueueId> with_batches;
  queue.ForEach<rows::BatchRow>(queue::KeyFamily::kMailingBatch, [&](auto key, auto&) {
    if (with_batches.insert(FirstIdOf(key)).second) ExportBatches(queue, FirstIdOf(key));
  });
  if (only_ == nullptr) ExportKeptCopies(queue);
  for (const queue::BodyRef& body : queue.ended_bodies()) accounted_.insert(KeyOf(body));
}

void GroupSalvage::ExportMessage(const ReplayedQueue& queue, const queue::QueueId& id,
                                 const queue::rows::MessageRow& row) {
  if (only_ != nullptr) {
    if (!files_.status().ok() || IsConfirmed(row.log_index()) ||
        only_->has_row(group_, queue::MessageKey(id)))
      return;
    files_.Update(only_->may_continue());
  }
  salvage::Mail mail = queue.Describe(id, row);
  const command::Envelope& envelope = mail.envelope();
  if (envelope.recipients().empty()) return;
  if (envelope.has_variables()) {
    if (envelope.recipients(0).is_copy()) return;
    command::MailingRecipient recipient;
    recipient.set_address(envelope.recipients(0).address());
    recipient.set_variables(envelope.variables());
    recipient.set_metadata(envelope.metadata());
    const char* const unless_held = mail.in_doubt().empty() ? "" : ".in-doubt";
    return lists_.Add(envelope.mailing(), mail.has_hold() ? ".held" : unless_held, recipient);
  }
  const auto is_stopped = [&](const ReplayedQueue& in) {
    return queue::ReadMailingGate(in, envelope.mailing()).IsClosed(absl::InfinitePast());
  };
  if (!mail.has_hold() && (is_stopped(queue) || is_stopped(from_rows_))) {
    mail.mutable_hold()->set_reason("its campaign was paused or cancelled");
    mail.mutable_hold()->set_actor("salvage");
  }
  // An import would release a message that was quarantined for lost content.
  if (only_ != nullptr && mail.hold().actor().empty()) {
    mail.mutable_hold()->set_reason("from an old store; it may have been delivered already");
    mail.mutable_hold()->set_actor("salvage");
  }
  mail.set_uncommitted(row.log_index() > replica_.committed);
  if (!Write(mail, row.bodies())) return;
  report_.set_messages(report_.messages() + 1);
  if (mail.has_hold()) report_.set_held(report_.held() + 1);
  if (mail.uncommitted()) report_.set_uncommitted(report_.uncommitted() + 1);
  if (!mail.in_doubt().empty()) report_.set_in_doubt(report_.in_doubt() + 1);
}

void GroupSalvage::ExportTemplate(const queue::rows::MailingRow& row) {
  const command::MailingDefinition& mailing = row.definition();
  std::string compiled;
  for (const queue::rows::BodyRefRow& body : row.template_bodies()) {
    raft::Body chunk;
    if (const absl::Status status = Read(body, &chunk); !status.ok()) {
      return Problem(format("the template of mailing {}: {}", mailing.id(), Message(status)));
    }
    compiled += *chunk;
  }
  if (!compiled.empty() && std::cmp_equal(row.template_bodies_size(), mailing.template_chunks())) {
    lists_.AddTemplate(mailing.id(), compiled);
  }
}

void GroupSalvage::ExportBatches(const ReplayedQueue& queue, const queue::QueueId& mailing) {
  const auto state = queue::ReadMailingState(queue, mailing).value_or(command::MailingState());
  const auto batches = queue::ListBatches(queue, mailing, 0, queue::kBatchesMax);
  if (!batches.ok()) return Problem(Message(batches.status()));
  for (const queue::NumberedBatch& batch : *batches) {
    // The start of a mailing cancels the batches beyond those that it names.
    if (state.batches() > 0 && batch.number >= state.batches()) break;
    if (lists_.NoteBatch(mailing.ToString(), batch.number)) ExportBatch(mailing, batch.row);
  }
}

void GroupSalvage::ExportBatch(const queue::QueueId& mailing, const queue::rows::BatchRow& batch) {
  for (const queue::rows::BatchRow::Part& part : batch.parts()) {
    if (IsConfirmed(queue::FromRow(part.body()).index)) continue;
    raft::Body bytes;
    absl::Status status = Read(part.body(), &bytes);
    queue::rows::BatchBody body;
    if (status.ok() && !body.ParseFromString(*bytes)) status = absl::DataLossError("not a batch");
    if (!status.ok()) {
      Problem(format("{} recipients of mailing {} are lost: {}", part.recipients(), mailing.text(),
                     Message(status)));
      continue;
    }
    // If the part was deleted, its row is outdated, and the recipients were expanded.
    const char* const suffix = Find(part.body()).state == BodyState::kDeleted ? ".in-doubt" : "";
    for (const auto& one : body.recipients()) lists_.Add(mailing.ToString(), suffix, one);
  }
}

void GroupSalvage::ExportKeptCopies(const ReplayedQueue& queue) {
  std::map<std::string, salvage::Mail> by_content;
  queue.ForEach<queue::rows::CopyRow>(queue::KeyFamily::kCopy, [&](auto key, auto& row) {
    const queue::CopyKey copy = queue::DecodeCopyKey(key).value_or(queue::CopyKey());
    salvage::Mail& mail = by_content[queue::SharedContentKey(queue::FromRow(row.content()))];
    command::Recipient& recipient = *mail.mutable_envelope()->add_recipients();
    recipient.set_address(copy.address);
    recipient.set_destination(copy.destination);
    *recipient.mutable_providers() = row.providers();
    recipient.set_forwarded_for(row.forwarded_for());
    if (row.failed()) mail.add_dead_letters(copy.address);
  });
  for (auto& [key, mail] : by_content) {
    queue::rows::SharedContentRow content;
    if (!queue::DecodeRow(queue.Get(key).value_or(""), &content).ok() ||
        content.queue_id().empty() || IsObsolete(queue, content.bodies()) ||
        !exported_.insert(key).second) {
      continue;
    }
    mail.set_kept(true);
    mail.set_queue_id(content.queue_id());
    mail.set_accepted_us(content.accepted_us());
    mail.mutable_envelope()->MergeFrom(content.envelope());
    if (Write(mail, content.bodies())) report_.set_kept(report_.kept() + 1);
  }
}

absl::Status GroupSalvage::Read(const queue::rows::BodyRefRow& row, raft::Body* content) {
  accounted_.insert(KeyOf(queue::FromRow(row)));
  std::string stored;
  absl::Status status = store_.ReadBody(Find(row), &stored);
  if (stored.size() != row.bytes() || Crc32c(stored) != row.crc32c()) {
    status.Update(absl::DataLossError("the stored body is not the accepted one"));
  }
  const absl::StatusOr<raft::Body> expanded = DecompressBody(
      std::make_shared<const std::string>(std::move(stored)), row.uncompressed_bytes());
  status.Update(expanded.status());
  *content = expanded.value_or(std::make_shared<const std::string>());
  return status;
}

bool GroupSalvage::Write(salvage::Mail mail, const BodyRows& bodies) {
  constexpr std::string_view kPartial = "content.partial";
  absl::Status status;
  uint64_t bytes = 0;
  for (const queue::rows::BodyRefRow& body : bodies) {
    raft::Body piece;
    status.Update(Read(body, &piece));
    files_.Append(kPartial, *piece);
    bytes += piece->size();
    mail.set_content_crc32c(Crc32c(*piece, mail.content_crc32c()));
  }
  // Only rerouted recipients keep a destination, so that an edited address is routed by its domain.
  for (command::Recipient& one : *mail.mutable_envelope()->mutable_recipients()) {
    if (one.destination() == ImpliedDestination(one.address())) one.clear_destination();
  }
  mail.set_format(kSalvageFormat);
  mail.set_group(group_.value());
  std::string name = format("{}/{}", mail.kept() ? "kept" : "messages", mail.queue_id());
  if (status.ok()) {
    mail.mutable_envelope()->set_content_bytes(bytes);
  } else {
    name = format("damaged/{}{}", mail.queue_id(), mail.kept() ? ".kept" : "");
    mail.clear_content_crc32c();
    mail.set_damage(MendUtf8(Message(status)));
    Problem(format("the content of {} is not whole: {}", mail.queue_id(), mail.damage()));
    report_.set_damaged(report_.damaged() + 1);
  }
  files_.Rename(kPartial, format("{}.{}", name, status.ok() ? "eml" : "damaged"));
  files_.WriteJson(format("{}.json", name), mail);
  return status.ok();
}

void GroupSalvage::WriteFragments() {
  for (const auto& [key, body] : replica_.bodies) {
    if (body.state != BodyState::kLive || accounted_.contains(key)) continue;
    std::string bytes;
    store_.ReadBody(body, &bytes).IgnoreError();  // No fragment counts as whole.
    if (bytes.empty()) continue;
    files_.Append(
        format("damaged/{}-{}-{}-{}.fragment", group_.value(), key.index, key.term, key.ordinal),
        DecompressIfPossible(bytes));
    report_.set_fragments(report_.fragments() + 1);
  }
}

absl::StatusOr<salvage::Report> FinishExport(const raft::RawStore& store, salvage::Report of_groups,
                                             SalvageFiles& files, SalvagedLists& lists) {
  salvage::Report report;
  report.set_format(kSalvageFormat);
  report.set_cluster_id(store.identity().cluster_id);
  report.set_node_id(store.identity().node.value());
  lists.Finish(&of_groups);
  for (const std::string& damage : store.damage()) report.add_problems(MendUtf8(damage));
  report.MergeFrom(of_groups);
  // The report marks the export as finished, so it must not reach the disk first.
  files.Sync();
  files.WriteJson("report.json", report);
  files.Sync();
  HOLDFAST_RETURN_IF_ERROR(files.status());
  return report;
}

absl::StatusOr<salvage::Report> Salvage(const SalvageOptions& options) {
  HOLDFAST_ASSIGN_OR_RETURN(const auto store,
                            raft::RawStore::Open(format("{}/store", options.data_dir)));
  SalvageFiles files(options.into, options.data_dir);
  SalvagedLists lists(files);
  salvage::Report of_groups;
  for (const GroupId group : store->groups()) {
    HOLDFAST_RETURN_IF_ERROR(files.status());
    if (group != kControlGroup) GroupSalvage(*store, group, files, lists, of_groups).Run();
  }
  return FinishExport(*store, std::move(of_groups), files, lists);
}

}  // namespace

absl::Status SalvageUnconfirmed(const SalvageOptions& options, const UnconfirmedMail& only) {
  const std::string directory = format("{}/store", options.data_dir);
  HOLDFAST_ASSIGN_OR_RETURN(const auto outline,
                            raft::RawStore::Open(directory, {true, kControlGroup}));
  SalvageFiles files(options.into, directory);
  SalvagedLists lists(files);
  salvage::Report of_groups;
  for (const auto& [group, index] : only.confirmed) {
    if (group == kControlGroup) continue;
    files.Update(only.may_continue());
    HOLDFAST_RETURN_IF_ERROR(files.status());
    HOLDFAST_ASSIGN_OR_RETURN(const auto store,
                              raft::RawStore::Open(directory, {.only_group = group}));
    GroupSalvage(*store, group, files, lists, of_groups, &only).Run();
    for (const std::string& damage : store->damage()) {
      if (!std::ranges::contains(outline->damage(), damage))
        of_groups.add_problems(MendUtf8(damage));
    }
  }
  return FinishExport(*outline, std::move(of_groups), files, lists).status();
}

int RunSalvage(const SalvageOptions& options, std::ostream& out, std::ostream& err) {
  const absl::StatusOr<salvage::Report> report = Salvage(options);
  if (!report.ok()) {
    err << format("holdfastd: {}\n", Message(report.status()));
    return kSalvageFailed;
  }
  out << format(
      "whole messages:      {} ({} held, {} uncommitted, {} in doubt)\n"
      "mailing recipients:  {}\n"
      "kept copies:         {}\n"
      "damaged messages:    {}\n"
      "fragments:           {}\n"
      "To queue the whole messages in a cluster: holdfast queue import {} --reason TEXT\n",
      report->messages(), report->held(), report->uncommitted(), report->in_doubt(),
      report->mailing_recipients(), report->kept(), report->damaged(), report->fragments(),
      ShellWord(options.into));
  if (report->problems().empty()) return 0;
  for (int i = 0; i < std::min(report->problems_size(), kProblemsShownMax); ++i) {
    err << format("damage: {}\n", report->problems(i));
  }
  err << format(
      "holdfastd: mail may be missing from this export, or outdated. {}/report.json lists all "
      "damage. Export the other nodes too: see docs/runbooks/salvage.md\n",
      options.into);
  return kSalvageFoundDamage;
}

}  // namespace holdfast::node
