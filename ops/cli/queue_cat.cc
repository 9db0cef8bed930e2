// `holdfast queue cat`: a queued message as it is stored.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <string_view>

#include "base/characters.h"
#include "base/text.h"
#include "base/utf8.h"
#include "ops/cli/commands.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"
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

void RunCat(Session& session, const admin::QueueCatRequest& request) {
  admin::StoredMessage message;
  std::string rest;  // An incomplete line, when writing to a terminal.
  const bool whole = session.json();
  const bool done = session.Stream<LooksStub, admin::QueueCatRequest, admin::QueueCatPart>(
      &LooksStub::QueueCat, request, [&](const admin::QueueCatPart& part) {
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
      });
  PrintContent(rest, session);
  if (!done || !whole) return;
  AddFields(message.content(), &message);
  session.PrintJson(message);
}

}  // namespace

void AddCat(CLI::App& queue, Session& session) {
  CLI::App* const verb =
      queue.add_subcommand("cat", "Print the header of a queued message, or the whole message");
  const auto request = std::make_shared<admin::QueueCatRequest>();
  verb->add_option("ID", *request->mutable_queue_id(), "queue id")->required();
  verb->add_flag_callback(
      "--body", [request] { request->set_body(true); }, "print the whole message, in .eml format");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Each access is recorded in the audit log. A file or pipe gets the exact bytes; on a "
      "terminal,\n"
      "control characters other than tab are shown as `?`.\n"
      "Examples:\n"
      "  holdfast queue cat 01J9ABCDEFGHJKMN\n"
      "  holdfast queue cat 01J9ABCDEFGHJKMN --body --reason \"complaint 4711\" > message.eml");
  session.OnRun(verb, [&session, request] { RunCat(session, *request); });
}

}  // namespace holdfast::cli
