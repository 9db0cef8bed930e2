// node/outbound/delivery/stage_probe.h
// Repeats an attempt's dialogue with one host up to the stage where it stalled or broke, so that
// source addresses can be compared. It delivers nothing: its content is filler without a final dot.
// Threads: those of the executor.
#pragma once

#include <absl/time/time.h>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <cstdint>

#include "smtp/client/client.h"

namespace holdfast::node {

struct StageProbe {
  smtp::NextHop hop;
  smtp::Phase phase = smtp::Phase::kConnect;
  smtp::Transaction transaction;  // With one recipient; `content_bytes` is the size of the filler.
  absl::Duration timeout;         // Of each step without progress.
};

enum class StageResult : uint8_t {
  kPassed,
  kUnanswered,
  kInconclusive,  // The host refused, or the probe could not be made.
};

boost::asio::awaitable<StageResult> RunStageProbe(boost::asio::any_io_executor executor,
                                                  smtp::ConnectionOptions options,
                                                  StageProbe probe);

}  // namespace holdfast::node
