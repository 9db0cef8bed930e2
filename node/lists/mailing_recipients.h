// node/lists/mailing_recipients.h
// Turns a list into the batches of a mailing, for `holdfast mailing send` and for ParseList.
//
// A column is a variable under its own name, and in the form "first_name". Columns that the
// template does not mention are left out. An address that any row marks as unsubscribed is omitted.
// The result depends only on the request, so that an interrupted upload can be repeated.
// Threads: a pure function.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "node/lists/list_text.h"
#include "proto/mailing.pb.h"

namespace holdfast::lists {

// What rendering may cost for all recipients of one request (smtp::RenderCost). Batches are sized
// to stay within both limits.
inline constexpr size_t kRequestStepsMax = 20'000'000;
inline constexpr size_t kRequestValueBytesMax = size_t{1} << 30;

// The list is refused if its recipients take more than `bytes_max`.
admin::ParseListResponse ReadMailingRecipients(const admin::ParseListRequest& request,
                                               size_t bytes_max = SIZE_MAX,
                                               const ListWording& wording = {});

// The recipients as releases up to 0.3.0 read them: with each address as it is written, and with
// unsubscribed rows. A mailing's idempotency key is a hash of its recipients, so a command that is
// repeated after an upgrade finds its mailing only this way.
void VisitRecipientsAsWritten(const admin::ParseListRequest& request,
                              const std::function<void(const admin::MailingRecipient&)>& visit);

}  // namespace holdfast::lists
