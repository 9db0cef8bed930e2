// node/admin/overview/public_view.h
// Reduces the overview and the status for readers who have not logged in, such as any local
// account. Every text loses its mail addresses and the words of the reply that it quotes
// (smtp/protocol/reply_summary.h), so a new field or problem needs no code here.
// Threads: pure functions.
#pragma once

#include "proto/admin.pb.h"
#include "proto/overview.pb.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

// Mailings also lose their subjects.
void MakePublic(smtp::ReplyRules rules, admin::OverviewResponse* overview);
void MakePublic(smtp::ReplyRules rules, admin::StatusResponse* status);

}  // namespace holdfast::node
