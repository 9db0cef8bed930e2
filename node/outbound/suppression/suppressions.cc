#include "node/outbound/suppression/suppressions.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>
#include <future>
#include <iterator>
#include <memory>
#include <vector>

#include "base/awaited.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/common/error_detail.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/replication/tables/table_store.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

// Bounds of one command. A call's commands are in flight together, which hides their latency.
constexpr size_t kPartRowsMax = 2000;
constexpr size_t kPartBytesMax = 600 << 10;
constexpr size_t kPartsAtOnce = 5;
constexpr int kConflictsMax = 20;
constexpr size_t kAddressBytesMax = 320;
constexpr size_t kScopeNameBytesMax = 255;
constexpr absl::Duration kListingTimeMax = absl::Seconds(1);

bool HasControls(std::string_view text) {
  return std::any_of(text.begin(), text.end(),
                     [](char one) { return absl::ascii_iscntrl(static_cast<unsigned char>(one)); });
}

using RowSpan = std::span<const Suppression* const>;

std::vector<RowSpan> SplitIntoParts(RowSpan rows) {
  constexpr size_t kRowOverheadBytes = 100;
  std::vector<RowSpan> parts;
  while (!rows.empty()) {
    size_t count = 0;
    for (size_t bytes = 0; count < std::min(rows.size(), kPartRowsMax) && bytes < kPartBytesMax;) {
      const Suppression& row = *rows[count++];
      // The key occurs in the condition too.
      bytes += kRowOverheadBytes + row.address.size() + row.note.size() +
               2 * (row.owner.size() + row.stream.size());
    }
    parts.push_back(rows.first(count));
    rows = rows.subspan(count);
  }
  return parts;
}

}  // namespace

command::Feedback FeedbackAbout(const ResolvedToken& resolved) {
  command::Feedback feedback;
  feedback.set_queue_id(resolved.token.queue_id.ToString());
  feedback.set_address_hash(resolved.token.address_hash);
  feedback.set_address(resolved.token.address);
  feedback.set_user(resolved.origin.owner);
  feedback.set_stream(resolved.origin.stream);
  feedback.set_mailing(resolved.origin.mailing);
  return feedback;
}

std::string HashText(std::string_view address_hash) {
  return absl::BytesToHexString(ToAbsl(address_hash));
}

std::optional<std::string> ParseHashText(std::string_view text) {
  const bool is_hex = text.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
  if (!is_hex || text.size() != 2 * kAddressHashBytes) return std::nullopt;
  return absl::HexStringToBytes(ToAbsl(text));
}

absl::StatusOr<Suppression> SuppressionFor(std::string_view address, std::string_view owner,
                                           std::string_view stream, SuppressionReason reason) {
  if (address.starts_with('@')) {
    return absl::InvalidArgumentError(
        "a whole domain cannot be in the suppression table; list it in the policy's suppressions");
  }
  const absl::StatusOr<smtp::WrittenAddress> read = smtp::ReadAddress(address);
  const std::string mailbox = read.ok() ? read->path.mailbox() : "";
  if (mailbox.empty() || mailbox.size() > kAddressBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "`{}` is not an address; expected a form like anna@example.com",
                      MendUtf8(address.substr(0, 100)));
  }
  Suppression row;
  row.address_hash = AddressHash(mailbox);
  row.address = smtp::ToLowerAscii(mailbox);
  row.owner = owner;
  row.stream = stream;
  row.reason = reason;
  return row;
}

absl::Status CheckSuppression(const Suppression& row) {
  if (row.address_hash.size() != kAddressHashBytes) {
    return absl::InvalidArgumentError("the row has no address");
  }
  if (row.note.size() > kSuppressionNoteBytesMax) {
    return InvalidInput("note", "the note has {} bytes; the limit is {}", row.note.size(),
                        kSuppressionNoteBytesMax);
  }
  for (const std::string* name : {&row.owner, &row.stream}) {
    if (name->size() <= kScopeNameBytesMax && !HasControls(*name)) continue;
    return absl::InvalidArgumentError(
        "the name of the user or stream is too long, or has control characters");
  }
  if (row.until <= row.since) return absl::InvalidArgumentError("it expires before it begins");
  return absl::OkStatus();
}

absl::Status Suppressions::AwaitCurrent() {
  const Awaited<absl::Status> current;
  parts_.tables.ReadCurrent(current.Callback());
  return current.Wait();
}

absl::Status Suppressions::Change(const std::function<absl::Status(SuppressionPlan&)>& plan,
                                  const Audit& audit, absl::Time deadline) {
  HOLDFAST_RETURN_IF_ERROR(parts_.may_stamp());
  for (int conflicts = 0; conflicts < kConflictsMax; ++conflicts) {
    HOLDFAST_RETURN_IF_ERROR(AwaitCurrent());
    SuppressionPlan changes(parts_.tables.reader(), parts_.clock.Now());
    HOLDFAST_RETURN_IF_ERROR(plan(changes));
    TableBatch batch = changes.MakeBatch();
    if (batch.empty()) return absl::OkStatus();
    if (audit) batch.SetAudit(*audit);
    absl::Status written = parts_.tables.WriteAndWait(std::move(batch), deadline);
    if (!absl::IsAborted(written)) return written;
  }
  return absl::UnavailableError("the same rows keep being changed by others; try again");
}

absl::StatusOr<Suppressions::Counts> Suppressions::AddPart(RowSpan rows, const Audit& audit,
                                                           absl::Time deadline) {
  Counts counts;
  const auto plan = [&](SuppressionPlan& changes) -> absl::Status {
    counts = {};
    const absl::Time now = parts_.clock.Now();
    for (const Suppression* given : rows) {
      Suppression row = *given;
      const bool is_undated = row.since == absl::UnixEpoch();
      row.since = is_undated ? now : std::min(row.since, now);
      row.owned = now;
      row.outside_streams |= is_undated && row.reason == SuppressionReason::kManual;
      if (is_undated && row.is_opt_out() && row.stream.empty()) {
        row.stream = kAllBulkStreams;
      }
      row.outside_streams &= row.stream.empty();
      HOLDFAST_ASSIGN_OR_RETURN(const SuppressionPlan::Added added, changes.Add(row, is_undated));
      counts.added += added == SuppressionPlan::Added::kNew;
      counts.existed += added == SuppressionPlan::Added::kExisted;
      counts.removed_later += added == SuppressionPlan::Added::kRemovedLater;
    }
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(Change(plan, audit, deadline));
  return counts;
}

absl::StatusOr<Suppressions::Counts> Suppressions::Add(std::span<const Suppression> rows,
                                                       const Audit& audit, absl::Time deadline) {
  if (rows.size() > kSuppressionsPerCallMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "a call has {} rows; the limit is {}",
                      rows.size(), kSuppressionsPerCallMax);
  }
  HOLDFAST_RETURN_IF_ERROR(parts_.may_grow());
  std::vector<const Suppression*> sorted;
  for (const Suppression& row : rows) {
    HOLDFAST_RETURN_IF_ERROR(CheckSuppression(row));
    sorted.push_back(&row);
  }
  // Duplicates come into the same part, and the store reads and writes neighbouring keys.
  std::stable_sort(sorted.begin(), sorted.end(), [](const Suppression* a, const Suppression* b) {
    return a->address_hash < b->address_hash;
  });
  const std::vector<RowSpan> parts = SplitIntoParts(sorted);
  Counts total;
  for (size_t first = 0; first < parts.size(); first += kPartsAtOnce) {
    std::vector<std::future<absl::StatusOr<Counts>>> running;
    for (size_t i = first; i < std::min(parts.size(), first + kPartsAtOnce); ++i) {
      running.push_back(std::async(i == first ? std::launch::deferred : std::launch::async, [&, i] {
        return AddPart(parts[i], i == 0 ? audit : std::nullopt, deadline);
      }));
    }
    for (auto& part : running) {
      HOLDFAST_ASSIGN_OR_RETURN(const Counts counts, part.get());
      total.added += counts.added;
      total.existed += counts.existed;
      total.removed_later += counts.removed_later;
    }
  }
  return total;
}

absl::StatusOr<size_t> Suppressions::ChangeAddress(SuppressionFilter filter, bool remove,
                                                   bool forget, const Audit& audit,
                                                   absl::Time deadline) {
  if (filter.address_hash.size() != kAddressHashBytes) {
    return absl::InvalidArgumentError("an address is required");
  }
  filter.inactive = forget;
  size_t total = 0;
  for (std::optional<std::string> cursor = ""; cursor;) {
    SuppressionPage page;
    Audit entry = total == 0 ? audit : std::nullopt;
    const auto plan = [&](SuppressionPlan& changes) -> absl::Status {
      constexpr size_t kRowsAtOnce = 200;
      if (entry) entry->objects = {{"suppression", HashText(filter.address_hash)}};
      HOLDFAST_ASSIGN_OR_RETURN(page, ListSuppressions(parts_.tables.reader(), filter, *cursor,
                                                       kRowsAtOnce, parts_.clock.Now()));
      for (const Suppression& row : page.rows) {
        if (entry && remove)
          entry->objects[0].Compare("cause", std::string(ToString(row.reason)), "");
        if (remove) HOLDFAST_RETURN_IF_ERROR(changes.Remove(row));
        if (forget) HOLDFAST_RETURN_IF_ERROR(changes.Forget(row));
      }
      return absl::OkStatus();
    };
    HOLDFAST_RETURN_IF_ERROR(Change(plan, entry, deadline));
    total += page.rows.size();
    cursor = page.next;
  }
  return total;
}

absl::StatusOr<size_t> Suppressions::Remove(const SuppressionFilter& filter, bool forget,
                                            const Audit& audit, absl::Time deadline) {
  return ChangeAddress(filter, /*remove=*/true, forget, audit, deadline);
}

absl::StatusOr<SuppressionPage> Suppressions::RemovePage(const SuppressionFilter& filter,
                                                         std::string_view cursor,
                                                         const Audit& audit, absl::Time deadline) {
  constexpr size_t kRowsAtOnce = 500;
  HOLDFAST_ASSIGN_OR_RETURN(SuppressionPage page, List(filter, cursor, kRowsAtOnce));
  const auto plan = [&page](SuppressionPlan& changes) -> absl::Status {
    for (const Suppression& row : page.rows) HOLDFAST_RETURN_IF_ERROR(changes.Remove(row));
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(Change(plan, audit, deadline));
  return page;
}

absl::StatusOr<size_t> Suppressions::Forget(const SuppressionFilter& filter, const Audit& audit,
                                            absl::Time deadline) {
  return ChangeAddress(filter, /*remove=*/false, /*forget=*/true, audit, deadline);
}

absl::Status Suppressions::Widen(std::span<const Suppression> added, absl::Time deadline) {
  const auto plan = [added](SuppressionPlan& changes) -> absl::Status {
    for (const Suppression& row : added) {
      HOLDFAST_RETURN_IF_ERROR(changes.Widen(row.address_hash, row.owner, row.since));
    }
    return absl::OkStatus();
  };
  return Change(plan, std::nullopt, deadline);
}

absl::StatusOr<SuppressionPage> Suppressions::List(const SuppressionFilter& filter,
                                                   std::string_view cursor, size_t rows_max) {
  HOLDFAST_RETURN_IF_ERROR(AwaitCurrent());
  const absl::Duration until = parts_.clock.SinceBoot() + kListingTimeMax;
  SuppressionPage page;
  page.next = cursor;
  do {
    HOLDFAST_ASSIGN_OR_RETURN(SuppressionPage more,
                              ListSuppressions(parts_.tables.reader(), filter, *page.next,
                                               rows_max - page.rows.size(), parts_.clock.Now()));
    std::move(more.rows.begin(), more.rows.end(), std::back_inserter(page.rows));
    page.next = std::move(more.next);
  } while (page.next && page.rows.size() < rows_max && parts_.clock.SinceBoot() < until);
  return page;
}

absl::StatusOr<ResolvedToken> Suppressions::ResolveHere(std::string_view text,
                                                        TokenPurpose purpose) {
  HOLDFAST_ASSIGN_OR_RETURN(Token token, parts_.keys.Decode(text, purpose));
  HOLDFAST_ASSIGN_OR_RETURN(std::optional<MailOrigin> origin,
                            FindOrigin(parts_.tables.reader(), token.origin_id));
  if (!origin)
    return absl::NotFoundError("the token refers to mail that this cluster did not send");
  return ResolvedToken{std::move(token), *std::move(origin)};
}

void Suppressions::Resolve(std::string text, TokenPurpose purpose, Resolved done) {
  const auto answer = [this, text, purpose, done](const absl::Status& status) {
    if (!status.ok()) return done(absl::UnavailableError(status.message()));
    done(ResolveHere(text, purpose));
  };
  parts_.tables.Read([this, text, purpose, done, answer](const absl::Status& status) {
    if (!status.ok()) return answer(status);
    const absl::StatusOr<ResolvedToken> resolved = ResolveHere(text, purpose);
    if (!absl::IsNotFound(resolved.status())) return done(resolved);
    // The key or the origin may be newer than this node's replica.
    parts_.tables.ReadCurrent(answer);
  });
}

absl::StatusOr<ResolvedToken> Suppressions::Resolve(std::string text, TokenPurpose purpose) {
  absl::StatusOr<ResolvedToken> resolved = ResolveHere(text, purpose);
  if (!absl::IsNotFound(resolved.status())) return resolved;
  HOLDFAST_RETURN_IF_ERROR(AwaitCurrent());
  return ResolveHere(text, purpose);
}

}  // namespace holdfast::node
