#include "ops/cli/commands/queue_mailq.h"

#include <string>

#include "base/text.h"
#include "ops/cli/output/table_print.h"
#include "ops/sendmail/mailq_format.h"

namespace holdfast::cli {
namespace {

constexpr uint32_t kMailqPageSize = 1000;

// A node omits the recipients from a page that would be too large.
bool CompletePending(admin::QueueEntry& entry, Session& session) {
  if (!entry.pending().empty()) return true;
  if (entry.recipients_open() > 1 || entry.recipient().empty()) {
    admin::QueueShowRequest request;
    request.set_queue_id(entry.queue_id());
    admin::QueueShowResponse show;
    session.RenewDefaultTimeout();
    const grpc::Status status = session.Ask(&admin::Admin::Stub::QueueShow, request, &show);
    if (!status.ok() && status.error_code() != grpc::StatusCode::NOT_FOUND) {
      session.Fail(format("{}: {}", entry.queue_id(), status.error_message()));
      return false;
    }
    for (const admin::RecipientStatus& one : show.recipients()) {
      if (one.outcome() == "open" || one.outcome() == "in doubt") *entry.add_pending() = one;
    }
    return true;
  }
  admin::RecipientStatus& only = *entry.add_pending();
  only.set_address(entry.recipient());
  only.set_last_status(entry.last_status());
  return true;
}

sendmail::MailqEntry MailqEntryOf(const admin::QueueEntry& entry) {
  sendmail::MailqEntry out{
      entry.queue_id(), entry.bytes(), entry.accepted().seconds(), Shown(entry.sender()), {}};
  if (entry.state() == admin::ACTIVE) out.id += '*';
  if (entry.state() == admin::HELD) out.id += '!';
  for (const admin::RecipientStatus& one : entry.pending()) {
    const std::string& reason =
        one.last_status().empty() ? entry.state_reason() : one.last_status();
    out.recipients.push_back({Shown(one.address()), Shown(reason)});
  }
  return out;
}

}  // namespace

void ListLikePostfix(admin::QueueListRequest request, Session& session) {
  request.set_with_recipients(true);
  request.set_page_size(kMailqPageSize);
  bool is_whole = request.filter().ByteSizeLong() == 0;
  sendmail::MailqListing listing;
  do {
    admin::QueueListResponse page;
    session.RenewDefaultTimeout();
    if (!session.Call(&admin::Admin::Stub::QueueList, request, &page)) return;
    session.NoteLate(page.late_groups());
    is_whole = is_whole && page.late_groups().empty();
    for (admin::QueueEntry& entry : *page.mutable_messages()) {
      if (!CompletePending(entry, session)) return;
      if (entry.pending().empty()) continue;  // It has left the queue.
      session.out() << listing.Add(sendmail::MailqText(MailqEntryOf(entry)));
    }
    if (!request.page_token().empty() && page.next_page_token() == request.page_token()) {
      return session.Fail("the node returned the same page twice; the list is incomplete");
    }
    request.set_page_token(page.next_page_token());
  } while (!request.page_token().empty());
  if (is_whole) session.out() << listing.Total();
}

}  // namespace holdfast::cli
