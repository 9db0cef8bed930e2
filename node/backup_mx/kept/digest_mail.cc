#include "node/backup_mx/kept/digest_mail.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "base/redaction.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "node/backup_mx/outage/outage_notice.h"
#include "node/outbound/bounce/own_mail.h"
#include "queue/dsn/text_lines.h"
#include "queue/state/rows.h"
#include "smtp/protocol/reply_summary.h"

namespace holdfast::node {
namespace {

constexpr size_t kDigestDomainsMax = 50;
constexpr size_t kDigestListedMax = 100;

std::string DigestValue(std::string_view text) {
  return queue::CleanText(WithoutLoginUser(text).substr(0, queue::kLetterReasonBytesMax),
                          /*utf8=*/false);
}

class DigestText {
 public:
  DigestText(const DigestInput& input, const DigestAudience& audience)
      : in_(input), audience_(audience) {}

  std::string Write(const command::DigestState& last, const command::DigestState& next,
                    const std::string& mail_name) {
    queue::AppendWrapped(
        format("{} has mail that did not reach its recipients. {}", mail_name,
               audience_.contact.empty()
                   ? "The runbook \"Recover failed or removed mail\" explains the commands below."
                   : "Its operator can run the commands below for you."),
        0, out_);
    AddCounts(last.losses(), next.losses());
    std::vector<std::tuple<bool, bool, std::string>> ranked;
    std::vector<std::string> counted;
    for (const std::string& name : audience_.domains) {
      const DomainSurvey& domain = in_.survey.domains().at(name);
      const UndeliveredCounts& counts = domain.counts;
      if (counts.spam + counts.quarantine_expired > 0) counted.push_back(name);
      if (counts.unreported + counts.quarantined + counts.expiring + counts.mailbox_full == 0)
        continue;
      ranked.emplace_back(counts.expiring == 0, !IsNewSince(last, domain.marks), name);
    }
    std::sort(ranked.begin(), ranked.end());
    const size_t named = std::min(ranked.size(), kDigestDomainsMax);
    for (size_t i = 0; i < named; ++i) AddDomain(std::get<2>(ranked[i]), kDigestListedMax / named);
    AddCounted(counted);
    if (std::max(ranked.size(), counted.size()) > kDigestDomainsMax)
      out_ += "\r\nFurther domains are only counted above.\r\n";
    return std::move(out_);
  }

 private:
  // False: there is nothing to say.
  bool AddHeading(uint64_t count, std::string_view what) {
    if (count > 0) out_ += format("\r\n{}: {}\r\n", what, RecipientCountText(count));
    return count > 0;
  }

  void AddCounts(const command::LossCounts& last, const command::LossCounts& next) {
    // These commands cover all domains.
    const auto add = [this](uint64_t count, std::string_view what,
                            std::initializer_list<std::string_view> commands) {
      if (!AddHeading(count, what) || !audience_.contact.empty()) return;
      for (const std::string_view command : commands) out_ += format("  holdfast {}\r\n", command);
    };
    const UndeliveredCounts& counts = audience_.counts;
    add(counts.unreported, "Failed, and the sender was not told",
        {"kept list --unreported", "redeliver --failed --unreported"});
    add(counts.never_known, "Of these, to unknown and possibly guessed addresses",
        {"redeliver --failed --unreported --include never-known"});
    add(counts.spam, "Refused as spam", {"kept list --unreported --cause content"});
    add(counts.quarantined, "Quarantined", {"queue list --state held"});
    add(counts.quarantine_expired, "Not released before the quarantine expired",
        {"kept list --quarantined", "redeliver --quarantined ID"});
    add(counts.expiring, "Expiring soon", {"queue summary"});
    add(counts.mailbox_full, "Deferred because the mailbox is full", {});
    add(next.evicted() - last.evicted(),
        "Lost, because unreported copies were evicted from a full disk",
        {"events --since 2d --types evicted"});
    add(next.unkept() - last.unkept(), "Unreported, and not kept for more than a day",
        {"events --since 2d --types unreported"});
    add(next.mailing_failures() - last.mailing_failures(), "Failed in mailings without a summary",
        {"mailing list", "mailing failures ID"});
  }

  // Such mail is not listed, but its domain and the command that recovers it are named.
  void AddCounted(std::vector<std::string> names) {
    const auto& domains = in_.survey.domains();
    std::ranges::stable_sort(names, std::greater<>(),
                             [&](const auto& name) { return domains.at(name).counts.spam; });
    names.resize(std::min(names.size(), kDigestDomainsMax));
    for (const std::string& name : names) {
      const auto add = [&](uint64_t count, std::string_view what, std::string_view options) {
        if (!AddHeading(count, format("{} at {}", what, DigestValue(name)))) return;
        out_ += format(
            "If this mail is wanted, repair the filter and run:\r\n  holdfast redeliver {} "
            "--domain {}\r\n",
            options, ShellWord(DigestValue(name)));
      };
      add(domains.at(name).counts.spam, "Refused as spam", "--failed --unreported --cause content");
      add(domains.at(name).counts.quarantine_expired, "Expired in quarantine", "--quarantined");
    }
  }

  void AddDomain(const std::string& name, size_t listed_max) {
    const DomainSurvey& domain = in_.survey.domains().at(name);
    const std::string word = ShellWord(DigestValue(name));
    out_ += format("\r\n== {} ==\r\n", DigestValue(name));
    const auto add = [&](uint64_t count, std::string_view what, const auto& list,
                         const std::string& advice) {
      if (!AddHeading(count, what)) return;
      left_ = listed_max;
      list();
      const size_t listed = listed_max - left_;
      if (listed < count) out_ += format("  and {} more\r\n", count - listed);
      out_ += advice + "\r\n";
    };
    add(
        domain.counts.expiring, "Expiring",
        [&] {
          for (const auto& [at, unit] : domain.expiring) AddUnit(unit, "expires", at);
        },
        format("Raise the profile's expiry, or repair the cause and run:\r\n  holdfast queue retry "
               "--destination {}",
               word));
    AddFullMailboxes(domain, word, listed_max);
    add(
        domain.counts.unreported, "Unreported", [&] { AddLetters(name, domain); },
        format("Repair the cause, and run:\r\n  holdfast redeliver --failed --unreported --domain "
               "{0}\r\n"
               "To erase this mail instead, which also ends the warning:\r\n  holdfast kept purge "
               "--unreported --domain {0}",
               word));
    if (domain.counts.never_known > 0) {
      queue::AppendWrapped(format("The redelivery skips {} whose address was never listed or "
                                  "verified. If these mailboxes exist, add --include never-known.",
                                  RecipientCountText(domain.counts.never_known)),
                           0, out_);
    }
    add(
        domain.counts.quarantined, "In quarantine",
        [&] {
          for (const auto& [at, unit] : domain.quarantined) AddUnit(unit, "held since", at);
        },
        "To deliver a message, run:\r\n  holdfast queue release ID");
  }

  void AddFullMailboxes(const DomainSurvey& domain, const std::string& word, size_t listed_max) {
    uint64_t unlisted = domain.counts.mailbox_full;
    if (!AddHeading(unlisted, "Mailbox full")) return;
    for (const auto& [address, mailbox] : domain.full_mailboxes) {
      if (listed_max-- == 0) break;
      unlisted -= mailbox.messages;
      out_ += format("  <{}>: {} queued, first expiry {}\r\n", DigestValue(address),
                     mailbox.messages, OutageTimeText(mailbox.first_expiry));
    }
    if (unlisted > 0) out_ += format("  and {} more\r\n", unlisted);
    out_ += format(
        "Free space or raise the quota. Then wait for the next retry, or run:\r\n"
        "  holdfast queue retry --destination {}\r\n",
        word);
  }

  void AddRecipient(const queue::QueueId& id, std::string_view sender, std::string_view address,
                    std::string_view event, absl::Time at, std::string_view reason) {
    if (left_ == 0) return;
    --left_;
    const smtp::ReplyRules rules = in_.survey.options().policy->settings().reply_rules;
    const std::string shown =
        audience_.contact.empty() ? std::string(reason) : smtp::PublicReason(reason, rules);
    out_ += format("  {} from <{}> to <{}>\r\n    {} {}: {}\r\n", id.text(), DigestValue(sender),
                   DigestValue(address), event, OutageTimeText(at), DigestValue(shown));
  }

  void AddUnit(const DomainSurvey::Unit& unit, std::string_view event, absl::Time at) {
    if (left_ == 0) return;
    const auto message = queue::ReadMessage(*in_.groups[unit.group], unit.key.queue_id);
    const auto row = queue::ReadUnit(*in_.groups[unit.group], unit.key);
    if (!message.ok() || !row.ok()) return;  // It ended after the survey.
    for (const queue::rows::RecipientRow& one : row->recipients()) {
      const auto& recipient = message->envelope().recipients(static_cast<int>(one.recipient()));
      // Mail for another domain may have been rerouted to the contact's.
      const bool is_foreign =
          !audience_.contact.empty() && recipient.destination() != row->destination();
      if (one.end() != queue::rows::RecipientRow::OPEN || is_foreign) continue;
      const std::string reply =
          one.code() == 0 ? one.text() : format("{} {}", one.code(), one.text());
      AddRecipient(unit.key.queue_id, message->envelope().sender(), recipient.address(), event, at,
                   message->held() ? message->held_reason() : reply);
    }
  }

  void AddLetters(const std::string& name, const DomainSurvey& domain) {
    struct Letter {
      size_t group;
      queue::CopyKey key;
      queue::rows::CopyRow copy;
    };
    std::multimap<std::pair<bool, int64_t>, Letter> letters;
    for (const auto& [group, sequence] : domain.marks.sequences) {
      for (const queue::CopyKey& key : queue::ListUnreported(*in_.groups[group], name, left_)) {
        const auto copy = queue::ReadCopy(*in_.groups[group], key);
        if (!copy.ok()) continue;
        letters.emplace(std::pair(copy->letter().cause().never_known(), -key.ended_us),
                        Letter{group, key, *copy});
      }
    }
    for (const auto& [order, one] : letters) {
      if (left_ == 0) break;
      const auto content = queue::ReadSharedContent(*in_.groups[one.group], one.copy.content());
      if (!content.ok()) continue;
      absl::Time until =
          absl::FromUnixMicros(one.key.ended_us) + absl::Seconds(one.copy.keep_seconds());
      if (until < in_.now) {  // See CopySweeper.
        until = in_.now + in_.survey.options().policy->settings().dead_letters.digest_interval / 2;
      }
      AddRecipient(one.key.queue_id, content->envelope().sender(), one.key.address, "kept until",
                   until, one.copy.letter().reason());
    }
  }

  const DigestInput& in_;
  const DigestAudience& audience_;
  std::string out_;
  size_t left_ = 0;  // Recipients that the current list may still name.
};

}  // namespace

std::string AddDigestMail(const DigestInput& input, const DigestAudience& audience,
                          const command::DigestState& last, command::Digest* digest) {
  const PolicySnapshot& policy = *input.survey.options().policy;
  const std::string& postmaster = policy.settings().postmaster_address;
  const std::string& written = audience.contact.empty() ? postmaster : audience.contact;
  const std::optional<command::Recipient> to = OwnMailRecipient(written);
  if (!to) return "";
  const std::string mail_name = DigestValue(
      policy.settings().mail_name.empty() ? input.hostname : policy.settings().mail_name);
  const std::string message_id = format("<{}@{}>", digest->queue_id(), mail_name);
  std::string content;
  const auto field = [&content](std::string_view name, std::string_view value) {
    queue::AppendField(name, value, content);
  };
  field("From", format("Mail Delivery System <MAILER-DAEMON@{}>", mail_name));
  field("To", format("<{}>", to->address()));
  if (!postmaster.empty() && queue::IsAscii(postmaster))
    field("Reply-To", format("<{}>", postmaster));
  field("Subject", format("Digest of undelivered mail at {}", mail_name));
  field("Date", absl::FormatTime("%a, %d %b %Y %H:%M:%S +0000", input.now, absl::UTCTimeZone()));
  field("Message-ID", message_id);
  field("Auto-Submitted", "auto-generated");
  field("X-Holdfast-Digest", digest->summary());
  field("MIME-Version", "1.0");
  field("Content-Type", "text/plain; charset=us-ascii");
  content += "\r\n";
  content += DigestText(input, audience).Write(last, digest->state(), mail_name);

  command::Enqueue& enqueue = *digest->add_notices()->mutable_enqueue();
  enqueue = EnqueueOwnMail({digest->queue_id(), message_id, *to, content, input.now,
                            policy.DestinationFor(to->destination()).retry.null_sender_expiry});
  enqueue.mutable_envelope()->set_is_digest(true);
  return content;
}

}  // namespace holdfast::node
