// `holdfast queue cat`: a queued message or a dead letter as it is stored.
#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/characters.h"
#include "base/text.h"
#include "base/utf8.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/kept.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/looks.grpc.pb.h"

namespace holdfast::cli {
namespace {

using LooksStub = admin::Looks::Stub;

// Removes the first line from `text` and returns it without its line end.
std::string_view TakeLine(std::string_view* text) {
  const size_t end = text->find('\n');
  std::string_view line = text->substr(0, end);
  text->remove_prefix(end == std::string_view::npos ? text->size() : end + 1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

void AddFields(std::string_view content, admin::StoredMessage* message) {
  while (!content.empty()) {
    const std::string_view line = TakeLine(&content);
    if (line.empty()) return;
    const bool continues = IsBlank(line.front());
    if (continues && message->fields_size() > 0) {
      message->mutable_fields(message->fields_size() - 1)->mutable_value()->append(MendUtf8(line));
      continue;
    }
    const size_t colon = line.find(':');
    if (colon == std::string_view::npos) continue;
    std::string_view value = line.substr(colon + 1);
    value.remove_prefix(std::min(value.find_first_not_of(" \t"), value.size()));
    admin::StoredField& field = *message->add_fields();
    field.set_name(MendUtf8(line.substr(0, colon)));
    field.set_value(MendUtf8(value));
  }
}

// Untrusted text must not control the terminal. A file or pipe gets the exact bytes.
void PrintContent(std::string_view content, Session& session) {
  if (!session.to_terminal()) {
    session.out() << content;
    return;
  }
  while (!content.empty()) {
    std::string_view line = TakeLine(&content);
    for (size_t tab = line.find('\t'); tab != std::string_view::npos; tab = line.find('\t')) {
      session.out() << Shown(MendUtf8(line.substr(0, tab))) << '\t';
      line.remove_prefix(tab + 1);
    }
    session.out() << Shown(MendUtf8(line)) << '\n';
  }
}

using TakeCatPart = std::function<void(const admin::QueueCatPart&)>;

// Like the call QueueCat, for the one undelivered message that `selection` matches.
bool CatCopy(Session& session, const admin::QueueCatRequest& asked,
             const admin::KeptSelection& selection, const TakeCatPart& take) {
  admin::QueueExportRequest request;
  request.set_single(true);
  request.set_reason(asked.reason());
  admin::KeptSelection& copies = *request.mutable_selection() = selection;
  if (!asked.queue_id().empty()) copies.add_queue_ids(asked.queue_id());
  if (!HasLetterConditions(copies)) copies.set_failed(true);
  DefaultToAllDomains(&copies);
  admin::QueueCatPart whole;
  bool readable = true;
  const bool done =
      session.Stream<admin::Kept::Stub, admin::QueueExportRequest, admin::QueueExportPart>(
          &admin::Kept::Stub::QueueExport, request, [&](const admin::QueueExportPart& part) {
            if (!part.queue_id().empty()) whole.set_queue_id(part.queue_id());
            whole.mutable_content()->append(part.content());
            readable = part.unreadable().empty();
            if (!readable) session.Fail(part.unreadable());
          });
  if (!done || !readable) return false;
  whole.set_message_bytes(whole.content().size());
  const size_t header_end = whole.content().find("\r\n\r\n");
  if (!asked.body() && header_end != std::string::npos)
    whole.mutable_content()->resize(header_end + 4);
  take(whole);
  return true;
}

// Selects all copies of a message that has left the queue. Empty if it is queued, or has none.
admin::KeptSelection CopiesOfEnded(Session& session, const std::string& queue_id) {
  admin::QueueShowRequest show;
  show.set_queue_id(queue_id);
  admin::QueueShowResponse queued;
  if (session.Ask(&admin::Admin::Stub::QueueShow, show, &queued).error_code() !=
      grpc::StatusCode::NOT_FOUND)
    return {};
  admin::KeptListRequest request;
  request.set_page_size(1);
  admin::KeptSelection& selection = *request.mutable_selection();
  selection.add_queue_ids(queue_id);
  selection.set_failed(true);
  selection.set_removed(true);
  selection.set_quarantined(true);
  // Dead letters come first, because they have an index.
  for (admin::KeptListResponse page;
       session.Ask(&admin::Kept::Stub::KeptList, request, &page).ok();) {
    if (!page.copies().empty()) return selection;
    request.set_page_token(page.next_page_token());
    if (!page.next_page_token().empty()) continue;
    if (selection.delivered()) break;
    selection.set_delivered(true);
  }
  return {};
}

void RunCat(Session& session, const admin::QueueCatRequest& request,
            const admin::KeptSelection& selection) {
  admin::StoredMessage message;
  std::string rest;  // An incomplete line, when writing to a terminal.
  const bool whole = session.json();
  const TakeCatPart take = [&](const admin::QueueCatPart& part) {
    if (!part.queue_id().empty()) {
      message.set_queue_id(part.queue_id());
      message.set_message_bytes(part.message_bytes());
    }
    if (whole) {
      message.mutable_content()->append(part.content());
      return;
    }
    rest += part.content();
    const size_t end = session.to_terminal() ? rest.rfind('\n') + 1 : rest.size();
    PrintContent(std::string_view(rest).substr(0, end), session);
    rest.erase(0, end);
  };
  const bool done = selection.ByteSizeLong() > 0
                        ? CatCopy(session, request, selection, take)
                        : session.Stream<LooksStub, admin::QueueCatRequest, admin::QueueCatPart>(
                              &LooksStub::QueueCat, request, take);
  PrintContent(rest, session);
  if (!done || !whole) return;
  AddFields(message.content(), &message);
  session.PrintJson(message);
}

}  // namespace

void AddCat(CLI::App& queue, Session& session) {
  CLI::App* const verb = queue.add_subcommand(
      "cat", "Print the header of a queued or kept message, or the whole message");
  const auto request = std::make_shared<admin::QueueCatRequest>();
  verb->add_option("ID", *request->mutable_queue_id(), "queue id")->check(RefuseEmptySelector);
  const auto selection = std::make_shared<admin::KeptSelection>();
  AddCopyOptions(verb, selection);
  verb->add_flag_callback(
      "--body", [request] { request->set_body(true); }, "print the whole message, in .eml format");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Each access is recorded in the audit log. A file or pipe gets the exact bytes; on a "
      "terminal,\n"
      "control characters other than tab are shown as `?`.\n"
      "With --failed or another condition, it prints the one dead letter that matches.\n"
      "Examples:\n"
      "  holdfast queue cat 01J9ABCDEFGHJKMN\n"
      "  holdfast queue cat 01J9ABCDEFGHJKMN --body --reason \"complaint 4711\" > message.eml");
  session.OnRun(verb, [&session, request, selection] {
    if (request->queue_id().empty() && selection->ByteSizeLong() == 0)
      throw CLI::RequiredError("ID");
    if (selection->ByteSizeLong() == 0) *selection = CopiesOfEnded(session, request->queue_id());
    RunCat(session, *request, *selection);
  });
}

}  // namespace holdfast::cli
