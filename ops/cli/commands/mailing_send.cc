// `holdfast mailing send`: reads a list and a template, uploads them as a draft, and starts it.
#include <absl/numeric/int128.h>
#include <absl/time/clock.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/saved_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/lists/list_text.h"
#include "node/lists/mailing_recipients.h"
#include "ops/cli/commands/list_input.h"
#include "ops/cli/commands/mailing.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/mailing_print.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

struct MailingSendArguments {
  admin::CreateMailingRequest request;
  std::string column;
  std::string list;
  std::string html;
  std::string text;
  std::vector<std::string> headers;
  std::vector<std::string> attachments;
  std::vector<std::string> tags;
  std::string at;
  std::string not_after;
  std::string test_to;
  bool allow_raw_html = false;
  bool track_opens = false;
  bool track_clicks = false;
  bool allow_dead_link = false;
  bool skip_invalid = false;
  bool include_unsubscribed = false;
  bool no_summary = false;
  bool dry_run = false;
  bool again = false;
  bool no_wait = false;
  bool may_ask = false;
};

// FNV-1a with 128 bits. It only has to tell one operator's inputs apart.
class MailingInputHash {
 public:
  void Add(std::string_view bytes) {
    constexpr absl::uint128 kPrime = absl::MakeUint128(uint64_t{1} << 24, 0x13B);
    for (const char c : bytes) hash_ = (hash_ ^ static_cast<unsigned char>(c)) * kPrime;
    hash_ = (hash_ ^ bytes.size()) * kPrime;
  }
  // The idempotency key of the input's mailing with this number. Later releases must find it.
  std::string Key(int number) const {
    return format("list-{:016x}{:016x}-{}", absl::Uint128High64(hash_), absl::Uint128Low64(hash_),
                  number);
  }

 private:
  absl::uint128 hash_ = absl::MakeUint128(0x6C62272E07BB0142, 0x62B821756295C58D);
};

// A duration counts from `base`.
int64_t MailingMomentOf(const std::string& option, const std::string& text, int64_t base) {
  if (text.contains('-')) return MomentOf(option, text);
  return base + static_cast<int64_t>(SecondsOf(option, text));
}

constexpr size_t kContentMebibytesMax = 10;  // The template with its attachments.

class MailingSender {
 public:
  MailingSender(Session& session, MailingSendArguments arguments)
      : session_(session), arguments_(std::move(arguments)), request_(arguments_.request) {}

  void Run() {
    ReadOptions();
    if (!ReadContent() || !ReadRecipients()) return;
    if (!arguments_.test_to.empty()) return SendSample();
    // Most mistakes show in the first batch, before a draft exists.
    if (!CheckBatch(0)) return;
    if (arguments_.dry_run) return CheckOtherBatches();
    if (!FindDraft()) return;
    if (result_.mailing().state() == "draft") {
      if (!Upload() || !Start()) return;
      Say(format("mailing {}: {}", result_.mailing().id(), RowsText()));
    } else {
      const bool is_scheduled = result_.mailing().state() == "scheduled";
      Say(format("mailing {}: this list and content were submitted at {}; {} use --again",
                 result_.mailing().id(), TimeText(result_.mailing().created()),
                 is_scheduled ? "to change its start, cancel it first and then"
                              : "to send them once more,"));
    }
    Follow();
  }

 private:
  template <typename Request>
  bool Call(Session::Method<MailingStub, Request, admin::MailingResponse> method,
            const Request& request, admin::MailingResponse* response) {
    session_.AllowSeconds(session_.options().timeout_seconds);
    return session_.Call(method, request, response);
  }
  void Say(const std::string& line) {
    if (!session_.json()) session_.out() << line << std::endl;
  }
  void Warn(const std::string& text) {
    if (!session_.json()) session_.err() << "warning: " << Shown(text) << '\n';
    result_.add_warnings(text);
  }

  void ReadOptions() {
    if (arguments_.html.empty() && arguments_.text.empty()) {
      throw CLI::ValidationError("--html or --text is required");
    }
    constexpr int64_t kPastSecondsMax = 600;
    int64_t start = absl::ToUnixSeconds(absl::Now());
    if (!arguments_.at.empty()) {
      const int64_t at = MailingMomentOf("--at", arguments_.at, start);
      if (at < start - kPastSecondsMax) {
        throw CLI::ValidationError("--at", "the time is in the past; omit --at to start at once");
      }
      request_.mutable_start_at()->set_seconds(start = at);
    }
    if (!arguments_.not_after.empty()) {
      request_.mutable_not_after()->set_seconds(
          MailingMomentOf("--not-after", arguments_.not_after, start));
    }
    for (const std::string& header : arguments_.headers) {
      const size_t colon = header.find(':');
      if (colon == std::string::npos) {
        throw CLI::ValidationError("--header", "expected \"Name: value\"");
      }
      admin::MailingHeader& added = *request_.mutable_content()->add_headers();
      added.set_name(header.substr(0, colon));
      added.set_value(std::string(Trimmed(std::string_view(header).substr(colon + 1))));
    }
    request_.mutable_tags()->Assign(arguments_.tags.begin(), arguments_.tags.end());
    request_.mutable_content()->set_allow_raw_html(arguments_.allow_raw_html);
    request_.set_track_opens(arguments_.track_opens);
    request_.set_track_clicks(arguments_.track_clicks);
    request_.set_skip_invalid(arguments_.skip_invalid);
    request_.set_no_summary(arguments_.no_summary);
    request_.set_allow_dead_link(arguments_.allow_dead_link);
  }

  bool ReadPart(const std::string& path, std::string* text) {
    if (path.empty()) return true;
    // In UTF-16, a text has twice its size. The node has the exact limit.
    const std::optional<std::string> bytes =
        ReadListFile(session_, path, kContentMebibytesMax, "a text or HTML part can have 2 MiB");
    if (!bytes) return false;
    content_files_.emplace_back(path, *bytes);
    SavedText saved = DecodeSavedText(*bytes, SavedFormat::kPlain);
    *text = std::move(saved.text);
    lists::ListProblems problems;
    if (text->empty())
      problems.Add(saved.line, saved.problem.empty() ? "the file is empty" : saved.problem);
    return Report(path, problems, problems.count());
  }

  bool ReadContent() {
    admin::MailingContent& content = *request_.mutable_content();
    if (!ReadPart(arguments_.html, content.mutable_html())) return false;
    if (!ReadPart(arguments_.text, content.mutable_text())) return false;
    for (const std::string& path : arguments_.attachments) {
      if (content.ByteSizeLong() > kContentMebibytesMax << 20) break;
      std::optional<std::string> bytes =
          ReadListFile(session_, path, kContentMebibytesMax, "link to large files");
      if (!bytes) return false;
      content_files_.emplace_back(path, *bytes);
      admin::MailingAttachment& attachment = *content.add_attachments();
      attachment.set_filename(std::filesystem::path(path).filename());
      attachment.set_content(*std::move(bytes));
    }
    if (content.ByteSizeLong() <= kContentMebibytesMax << 20) return true;
    session_.Fail("the template and its attachments are larger than 10 MiB; link to large files");
    return false;
  }

  // `problems` has the first of `count`. Whether there are none.
  bool Report(const std::string& path, const lists::ListProblems& problems, size_t count) {
    for (const lists::ListProblem& problem : problems.first()) {
      session_.Fail(format("{}: {}", ListLocation(path, problem.line), problem.text));
    }
    if (count > problems.first().size()) {
      session_.Fail(
          format("{} of {} problems are shown", problems.first().size(), CountText(count)));
    }
    return problems.empty();
  }

  // `count` rows are invalid, and `listed` has the first of them. Whether to go on.
  bool AcceptInvalid(const lists::ListProblems& listed, size_t count) {
    if (count == 0) return true;
    if (!arguments_.skip_invalid) {
      Report(arguments_.list, listed, count);
      session_.Fail("nothing was sent; correct these rows, or omit them with --skip-invalid");
      return false;
    }
    for (const lists::ListProblem& problem : listed.first()) {
      if (++skips_shown_ > lists::ListProblems::kKeptMax) break;
      Warn(format("{}: skipped: {}", ListLocation(arguments_.list, problem.line), problem.text));
    }
    result_.set_invalid(result_.invalid() + static_cast<uint32_t>(count));
    return true;
  }

  bool ReadRecipients() {
    std::optional<std::string> bytes = ReadListFile(session_, arguments_.list);
    if (!bytes) return false;
    for (const auto& [path, content] : content_files_) {
      if (content.empty() || content != *bytes) continue;
      Warn(format("{} is the recipient list, which every recipient gets", ListLocation(path, 0)));
      const bool asks = arguments_.may_ask && !arguments_.dry_run && arguments_.test_to.empty();
      if (asks && !Confirm(session_, "Send the list to all its recipients")) return false;
      break;
    }
    admin::ParseListRequest request;
    request.set_list(*std::move(bytes));
    request.set_column(arguments_.column);
    request.set_include_unsubscribed(arguments_.include_unsubscribed);
    *request.mutable_content() = request_.content();
    list_ = lists::ReadMailingRecipients(request);
    if (!arguments_.again && !arguments_.dry_run && !list_.refused()) {
      earlier_hash_.emplace().Add(request_.content().SerializeAsString());
      lists::VisitRecipientsAsWritten(request, [this](const admin::MailingRecipient& one) {
        earlier_hash_->Add(one.SerializeAsString());
      });
    }
    for (const std::string& note : list_.notes()) {
      Warn(format("{}: {}", ListLocation(arguments_.list, 0), note));
    }
    lists::ListProblems problems;
    for (const auto& problem : list_.problems()) problems.Add(problem.line(), problem.text());
    if (list_.refused()) return Report(arguments_.list, problems, list_.invalid());
    if (!AcceptInvalid(problems, list_.invalid())) return false;
    result_.set_duplicates(list_.duplicates());
    if (list_.valid() > 0) return true;
    session_.Fail(format("{} has no recipients", ListLocation(arguments_.list, 0)));
    return false;
  }

  int batches() const { return list_.batches_size(); }

  // Adds the node's verdict on a batch to the result. Whether to go on.
  bool TakeVerdict(int batch, const admin::MailingResponse& response) {
    lists::ListProblems problems;
    for (const admin::MailingProblem& problem : response.problems()) {
      problems.Add(list_.batches(batch).lines().at(static_cast<int>(problem.index())),
                   problem.text());
    }
    if (batch == 0 && response.refused() && response.valid() == 0) {
      std::vector<std::string> names(list_.columns().begin(), list_.columns().end());
      std::erase(names, "");
      session_.Fail(format("{}: {}", ListLocation(arguments_.list, problems.first().at(0).line),
                           problems.first()[0].text));
      session_.Fail(format("nothing was sent; the columns are: {}", fmt::join(names, ", ")));
      return false;
    }
    result_.set_valid(result_.valid() + response.valid());
    result_.set_duplicates(result_.duplicates() + response.duplicates());
    return AcceptInvalid(problems, response.invalid());
  }

  bool CheckBatch(int batch) {
    admin::CreateMailingRequest request = request_;
    request.set_dry_run(true);
    request.set_no_warnings(batch > 0);
    request.set_expected_recipients(list_.largest_domain());
    if (arguments_.dry_run) request.set_total_recipients(list_.valid());
    *request.mutable_recipients() = list_.batches(batch).recipients();
    admin::MailingResponse response;
    if (!Call(&MailingStub::CreateMailing, request, &response)) return false;
    for (const std::string& warning : response.warnings()) Warn(warning);
    // The upload counts the batch.
    if (!arguments_.dry_run && !response.refused()) return true;
    return TakeVerdict(batch, response);
  }

  void CheckOtherBatches() {
    for (int batch = 1; batch < batches(); ++batch) {
      if (!CheckBatch(batch)) return;
    }
    if (session_.json()) session_.PrintJson(result_);
    Say(format("dry run: {}; nothing was sent", RowsText()));
  }

  void SendSample() {
    request_.clear_start_at();
    request_.clear_not_after();
    request_.set_no_summary(true);
    request_.set_skip_invalid(false);
    request_.set_name(request_.name().empty() ? "test" : format("test of {}", request_.name()));
    admin::MailingRecipient& recipient = *request_.add_recipients() =
        list_.batches(0).recipients(0);
    recipient.set_address(arguments_.test_to);
    admin::MailingResponse response;
    if (!Call(&MailingStub::CreateMailing, request_, &response)) return;
    for (const std::string& warning : response.warnings()) Warn(warning);
    if (response.refused()) {
      return session_.Fail(format("the sample was not sent: {}", response.problems(0).text()));
    }
    if (const std::string& why = response.suppressions().reason(); !why.empty()) {
      return session_.Fail(format("the sample was not sent: {}", why));
    }
    result_.set_valid(1);
    *result_.mutable_mailing() = response.mailing();
    Say(format("mailing {}: one sample for {}, with the values of line {}", response.mailing().id(),
               Shown(arguments_.test_to), list_.batches(0).lines(0)));
    Follow();
    if (result_.mailing().state() == "finished" && result_.mailing().counts().delivered() == 0) {
      session_.Fail("the sample was not delivered");
    }
  }

  // Sets the result's mailing if an earlier release started one for this input. Whether to go on.
  bool FindEarlierMailing() {
    admin::GetMailingRequest request;
    request.set_idempotency_key(earlier_hash_->Key(1));
    request.set_user(request_.user());
    admin::MailingResponse response;
    session_.AllowSeconds(session_.options().timeout_seconds);
    const grpc::Status status = session_.Ask(&MailingStub::GetMailing, request, &response);
    if (status.ok() && response.mailing().state() != "draft") {
      result_.set_repeated(true);
      *result_.mutable_mailing() = response.mailing();
    }
    if (status.ok() || status.error_code() == grpc::StatusCode::NOT_FOUND) return true;
    session_.Fail(format("{}; nothing was sent", status.error_message()));
    return false;
  }

  // Each user has its own keys, so a repetition with another --user would not be recognized.
  bool ConfirmOtherUser(const std::string& key) {
    admin::ListMailingsResponse recent;
    session_.AllowSeconds(session_.options().timeout_seconds);
    // If this fails, so does the next call, with its own message.
    (void)session_.Ask(&MailingStub::ListMailings, admin::ListMailingsRequest(), &recent);
    std::set<std::string> users{request_.user()};
    for (const admin::Mailing& one : recent.mailings()) users.insert(one.user());
    std::string earlier;
    for (const std::string& user : users) {
      admin::GetMailingRequest request;
      request.set_idempotency_key(key);
      request.set_user(user);
      admin::MailingResponse found;
      if (!session_.Ask(&MailingStub::GetMailing, request, &found).ok()) continue;
      if (user == request_.user()) return true;
      if (found.mailing().state() != "draft") earlier = found.mailing().id();
    }
    if (earlier.empty()) return true;
    Warn(format("mailing {} has the same list and content, with another --user", earlier));
    return !arguments_.may_ask || Confirm(session_, "Send them once more");
  }

  // Creates the draft for this input, or finds the mailing that an earlier run created. With
  // --again, the input's mailings are numbered, so that an interrupted repetition resumes too.
  bool FindDraft() {
    MailingInputHash hash;
    hash.Add(request_.content().SerializeAsString());
    for (const auto& batch : list_.batches()) {
      for (const auto& one : batch.recipients()) hash.Add(one.SerializeAsString());
    }
    if (earlier_hash_ && earlier_hash_->Key(1) != hash.Key(1)) {
      if (!FindEarlierMailing()) return false;
      if (result_.repeated()) return true;
    }
    if (!arguments_.again && !ConfirmOtherUser(hash.Key(1))) return false;
    admin::CreateMailingRequest request = request_;
    request.set_draft(true);
    request.set_no_warnings(true);
    // A time such as "in two hours" differs in each run, so the times are given with the start.
    request.clear_start_at();
    request.clear_not_after();
    for (int number = 1;; ++number) {
      request.set_idempotency_key(hash.Key(number));
      admin::MailingResponse response;
      session_.AllowSeconds(session_.options().timeout_seconds);
      const grpc::Status status = session_.Ask(&MailingStub::CreateMailing, request, &response);
      const bool has_other_options = status.error_code() == grpc::StatusCode::ALREADY_EXISTS;
      if (!status.ok() && !has_other_options) {
        session_.Fail(format("{}; nothing was sent", status.error_message()));
        return false;
      }
      if (arguments_.again && response.mailing().state() != "draft") continue;
      if (has_other_options) {
        session_.Fail(
            "this list and content were already submitted with other options; see `holdfast "
            "mailing list`. To send them once more, use --again");
        return false;
      }
      result_.set_repeated(response.repeated());
      *result_.mutable_mailing() = response.mailing();
      return true;
    }
  }

  bool Upload() {
    bool ok = true;
    uint32_t remaining = list_.valid();
    for (int batch = 0; ok && batch < batches(); ++batch) {
      admin::AddMailingBatchRequest request;
      request.set_id(result_.mailing().id());
      request.set_batch(stored_batches_);
      request.set_remaining_recipients(remaining);
      remaining -= static_cast<uint32_t>(list_.batches(batch).recipients_size());
      request.set_skip_invalid(arguments_.skip_invalid);
      *request.mutable_recipients() = list_.batches(batch).recipients();
      const bool shows = session_.to_terminal() && !session_.json();
      // The cursor returns to the start, so that the next text replaces this.
      if (shows) session_.err() << format("{:>3}% stored\r", 100 * batch / batches()) << std::flush;
      admin::MailingResponse response;
      if (!Call(&MailingStub::AddMailingBatch, request, &response)) {
        session_.Fail("nothing was sent yet; repeat the command to continue the upload");
        return false;
      }
      ok = TakeVerdict(batch, response);
      // A batch whose rows are all skipped is not stored.
      if (!response.refused()) ++stored_batches_;
    }
    return ok;
  }

  bool Start() {
    admin::StartMailingRequest request;
    request.set_id(result_.mailing().id());
    request.set_batches(stored_batches_);
    if (request_.has_start_at()) *request.mutable_start_at() = request_.start_at();
    if (request_.has_not_after()) *request.mutable_not_after() = request_.not_after();
    admin::MailingResponse response;
    if (!Call(&MailingStub::StartMailing, request, &response)) {
      session_.Fail("repeat the command to start the mailing; it is not sent twice");
      return false;
    }
    *result_.mutable_mailing() = response.mailing();
    return true;
  }

  std::string RowsText() const {
    std::string text = CountOf(result_.valid(), "recipient");
    if (result_.duplicates() > 0) {
      text += format(", {} removed", CountOf(result_.duplicates(), "duplicate"));
    }
    if (list_.unsubscribed() > 0) {
      text += format(", {} skipped", CountOf(list_.unsubscribed(), "unsubscribed row"));
    }
    if (result_.invalid() > 0) {
      text += format(", {} skipped", CountOf(result_.invalid(), "invalid row"));
    }
    return text;
  }

  void Follow() {
    const std::string state = result_.mailing().state();
    if (state == "scheduled") {
      Say(format("sending begins at {}", TimeText(result_.mailing().start_at())));
    } else if (!arguments_.no_wait) {
      if (session_.to_terminal() && state != "finished") {
        Say("Ctrl-C stops watching; the mailing continues.");
      }
      if (!WatchMailing(session_, &result_)) return;
      const admin::Mailing& ended = result_.mailing();
      Say(format("{}: {}", ended.state(), MailingCountsText(ended.counts())));
      if (!ended.failure_reasons().empty()) {
        Say(format("For the failures, run: holdfast mailing failures {}", ended.id()));
      }
    }
    if (session_.json()) session_.PrintJson(result_);
    if (result_.mailing().state() == "cancelled") session_.Fail("the mailing was cancelled");
  }

  Session& session_;
  const MailingSendArguments arguments_;
  admin::CreateMailingRequest request_;                             // Without recipients.
  std::vector<std::pair<std::string, std::string>> content_files_;  // Paths and bytes.
  admin::ParseListResponse list_;
  std::optional<MailingInputHash> earlier_hash_;  // As releases up to 0.3.0 computed it.
  uint32_t stored_batches_ = 0;
  size_t skips_shown_ = 0;
  admin::MailingResponse result_;
};

void AddMailingContentOptions(CLI::App& verb, MailingSendArguments& arguments) {
  admin::MailingContent& content = *arguments.request.mutable_content();
  verb.add_option("--list", arguments.list, "CSV file with an `email` column; - is standard input")
      ->required();
  verb.add_option("--column", arguments.column,
                  "the address column (a name, or a number from 1); default: detected");
  verb.add_flag("--include-unsubscribed", arguments.include_unsubscribed,
                "also send to rows that the file marks as unsubscribed; suppressions still apply");
  verb.add_option("--sender,--from", *content.mutable_from(),
                  "sender: ADDRESS or \"NAME <ADDRESS>\"")
      ->required();
  verb.add_option("--subject", *content.mutable_subject(), "subject (a template)")->required();
  verb.add_option("--html", arguments.html, "file with the HTML part (a template)");
  verb.add_option("--text", arguments.text, "file with the plain text part (a template)");
  verb.add_option("--reply-to", *content.mutable_reply_to(), "address for replies");
  verb.add_option("--header", arguments.headers,
                  "further header field, \"Name: value\"; repeatable");
  verb.add_option("--attach", arguments.attachments, "file to attach; repeatable");
  verb.add_flag("--allow-raw-html", arguments.allow_raw_html,
                "permit {{{column}}}, which inserts HTML without escaping");
  verb.add_flag("--track-opens", arguments.track_opens,
                "count who loads the HTML part's images, if the stream allows tracking");
  verb.add_flag("--track-clicks", arguments.track_clicks,
                "count who follows a link in the HTML part, if the stream allows tracking");
}

}  // namespace

void AddMailingSend(CLI::App& mailing, Session& session) {
  CLI::App* const verb =
      mailing.add_subcommand("send", "Send a template to the recipients in a CSV file");
  const auto arguments = std::make_shared<MailingSendArguments>();
  admin::CreateMailingRequest& request = arguments->request;
  AddMailingContentOptions(*verb, *arguments);
  verb->add_option("--name", *request.mutable_name(), "label for `holdfast mailing list`");
  verb->add_option("--tag", arguments->tags, "label for events and webhooks; repeatable");
  verb->add_option("--user", *request.mutable_user(),
                   "send as this user, whose senders, limits and suppressions apply");
  verb->add_option("--stream", *request.mutable_stream(), "default: bulk");
  verb->add_option("--at", arguments->at,
                   "start later: \"2026-12-17 09:00\" in local time, or a delay such as 2h");
  verb->add_option("--not-after", arguments->not_after,
                   "give up at this time, or this long after the start");
  verb->add_flag("--skip-invalid", arguments->skip_invalid,
                 "omit rows with an invalid address or value instead of refusing the list");
  verb->add_flag("--allow-dead-link", arguments->allow_dead_link,
                 "send although no node serves the unsubscribe link");
  verb->add_flag("--no-summary", arguments->no_summary,
                 "send no summary to the From address at the end");
  CLI::Option* const dry_run = verb->add_flag(
      "--dry-run", arguments->dry_run, "check all rows and the sending domain, and send nothing");
  verb->add_option("--test-to", arguments->test_to,
                   "send only one sample, with the values of the first row, to this address")
      ->excludes(dry_run);
  verb->add_flag("--again", arguments->again, "send the same list and content once more");
  verb->add_flag("--no-wait", arguments->no_wait, "return when the mailing has started");
  AddYesFlag(verb);
  verb->footer(
      "A template inserts a column as {{First Name}} or {{first_name}}.\n"
      "Repeating the command continues an interrupted upload, and sends nothing twice.\n"
      "--timeout applies to each request to the node.\n"
      "Examples:\n"
      "  holdfast mailing send --list people.csv --from news@shop.example "
      "--subject \"Hello {{name}}\" --html news.html\n"
      "  holdfast mailing send --list people.csv --from news@shop.example --subject News "
      "--text news.txt --dry-run");
  session.OnRun(verb, [&session, verb, arguments] {
    arguments->may_ask = ShouldAsk(session, *verb);
    MailingSender(session, *arguments).Run();
  });
}

}  // namespace holdfast::cli
