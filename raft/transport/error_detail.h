// raft/transport/error_detail.h
// An error of PeerHandler::OnHello() or OnCall() may carry bytes for the caller, so that the caller
// need not read the error's text. Transport::Call() passes them on if the peer's identity is
// verified.
// Threads: pure. Limits: as for the host's part of a hello.
#pragma once

#include <absl/strings/cord.h>

#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::raft {

inline constexpr char kCallErrorDetail[] = "holdfast/call_error_detail";

inline absl::Status WithCallErrorDetail(absl::Status error, std::string_view detail) {
  if (!detail.empty()) error.SetPayload(kCallErrorDetail, absl::Cord(ToAbsl(detail)));
  return error;
}

// Empty: there is none.
inline std::string CallErrorDetailOf(const absl::Status& error) {
  return std::string(error.GetPayload(kCallErrorDetail).value_or(absl::Cord()));
}

}  // namespace holdfast::raft
