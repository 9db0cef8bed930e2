#include "node/runtime/history/traced_message.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "node/runtime/history/search_terms.h"
#include "queue/dsn/explain.h"
#include "queue/state/dead_letters.h"

namespace holdfast::node {
namespace {

class RecipientStates {
 public:
  void Note(const admin::MailEvent& event) {
    const std::string& type = event.type();
    if (type == "held") hold_ = &event;
    if (type == "released") hold_ = nullptr;
    if (IsArrival(type)) {
      for (int i = 0; i < event.recipients_size(); ++i) {
        admin::TracedRecipient& recipient = Find(event.recipients(i), /*any_case=*/false);
        if (i < event.original_recipients_size())
          recipient.set_original(event.original_recipients(i));
        if (IsRejection(type)) Set(event, recipient);
      }
      for (const std::string& copy : event.archive_copies()) Find(copy, /*any_case=*/false);
      for (const admin::Redirect& one : event.redirects())
        Find(one.to(), /*any_case=*/true).add_redirected_from(one.from());
    } else if (!event.recipients().empty() &&
               (IsFinal(type) || (type == "deferred" && !event.late()))) {
      Set(event, Find(event.recipients(0), event.late()));
    }
  }

  std::vector<admin::TracedRecipient> Take() {
    for (admin::TracedRecipient& recipient : recipients_) {
      if (hold_ == nullptr || IsFinal(recipient.outcome())) continue;
      Set(*hold_, recipient);
      recipient.set_quarantined(queue::IsQuarantineActor(hold_->actor()));
    }
    return std::move(recipients_);
  }

 private:
  static void Set(const admin::MailEvent& event, admin::TracedRecipient& recipient) {
    recipient.set_outcome(event.type());
    recipient.set_reply(ReplyOf(event));
    recipient.set_remote(event.remote());
  }

  // A DSN may spell an address differently than the envelope did.
  admin::TracedRecipient& Find(const std::string& address, bool any_case) {
    if (const auto known = positions_.find(address); known != positions_.end())
      return recipients_[known->second];
    for (size_t i = 0; any_case && i < recipients_.size(); ++i) {
      if (AddressText(recipients_[i].address()) == AddressText(address)) return recipients_[i];
    }
    positions_.emplace(address, recipients_.size());
    admin::TracedRecipient& added = recipients_.emplace_back();
    added.set_address(address);
    added.set_outcome("queued");
    return added;
  }

  std::vector<admin::TracedRecipient> recipients_;
  std::map<std::string_view, size_t> positions_;
  const admin::MailEvent* hold_ = nullptr;
};

}  // namespace

std::string ReplyOf(const admin::MailEvent& event) {
  return queue::RecordedReplyText(event.code(), event.enhanced(), event.text());
}

std::vector<admin::TracedRecipient> RecipientsOf(std::string_view queue_id,
                                                 const std::vector<admin::MailEvent>& events) {
  RecipientStates states;
  for (const admin::MailEvent& event : events) {
    if (event.queue_id() == queue_id) states.Note(event);
  }
  return states.Take();
}

void AddTracedEvents(std::vector<admin::MailEvent> events, size_t events_max,
                     admin::TracedMessage* traced) {
  const size_t all = events.size();
  if (all > events_max) {
    std::set<std::string> listed;
    for (const auto& recipient : traced->recipients())
      listed.insert(AddressText(recipient.address()));
    std::erase_if(events, [&listed](const admin::MailEvent& event) {
      return !IsArrival(event.type()) && !event.recipients().empty() &&
             !listed.contains(AddressText(event.recipients(0)));
    });
  }
  size_t remaining = events.size();
  for (admin::MailEvent& event : events) {
    if (remaining > events_max && event.type() == "deferred") {
      --remaining;
    } else if (std::cmp_less(traced->events_size(), events_max)) {
      event.clear_url();
      *traced->add_events() = std::move(event);
    }
  }
  traced->set_events_left_out(traced->events_left_out() + all -
                              static_cast<size_t>(traced->events_size()));
}

}  // namespace holdfast::node
