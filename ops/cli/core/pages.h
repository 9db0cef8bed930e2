// ops/cli/core/pages.h
// Calls a method that answers in pages, until its last page.
// Threads: that of the session.
#pragma once

#include "ops/cli/core/session.h"

namespace holdfast::cli {

// What --timeout limits.
enum class TimeLimit { kAllPages, kEachPage };

// A request continues either `after` a response's `next`, or with its `next_page_token` as the
// `page_token`. `take` gets each page, and may end the list by clearing that field. False when a
// call failed, as with Session::Call().
template <typename Stub, typename Request, typename Response, typename Take>
bool ForEachPage(Session& session, Session::Method<Stub, Request, Response> method, Request request,
                 TimeLimit limit, const Take& take) {
  while (true) {
    if (limit == TimeLimit::kEachPage) session.AllowSeconds(session.options().timeout_seconds);
    Response page;
    if (!session.Call(method, request, &page)) return false;
    take(page);
    if constexpr (requires { page.next(); }) {
      if (page.next().empty()) return true;
      request.set_after(page.next());
    } else {
      if (page.next_page_token().empty()) return true;
      request.set_page_token(page.next_page_token());
    }
  }
}

}  // namespace holdfast::cli
