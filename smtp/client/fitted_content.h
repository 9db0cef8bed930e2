// smtp/client/fitted_content.h
// FittedContent is a message's content as one next hop can take it: as it is stored wherever that
// is possible, else converted while it is sent (smtp/mime/content_conversion.h). Whether it has
// lines that are too long is written nowhere, so the content is looked at before each transaction:
//
//   FittedContent content(stored);
//   absl::StatusOr<Transaction> fitted = co_await content.Fit(capabilities, transaction);
//   if (fitted.ok()) result = co_await connection.Send(*fitted, content, fence);
//
// Content that can't be made 7-bit is not sent to a host that needs it so: the transaction says
// why, and ClientCore answers for the remote before MAIL. Lines that are too long and must not be
// changed are offered as they are, for most hosts take them.
//
// Threads:  those of the conversation. Lifetime: `stored` outlives it.
// Errors:   only those of `stored`.
// Limits:   memory for one piece of the content, for what 64 KiB of it became, and the converter's.
//           Content that fits is read once more than it is sent, content that is converted three
//           times more; between pieces others have their turn.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "smtp/client/capabilities.h"
#include "smtp/client/client.h"
#include "smtp/client/transaction.h"
#include "smtp/mime/content_conversion.h"
#include "smtp/stream/asio.h"

namespace holdfast::smtp {

// A body that can be read again from its beginning.
class StoredBody : public BodySource {
 public:
  virtual void Rewind() = 0;
};

class FittedContent final : public StoredBody {
 public:
  explicit FittedContent(StoredBody& stored) : stored_(stored) {}

  // What is to be sent to a host that offers this: `transaction` with its size and its need of
  // 8-bit transport as they will be. Before each Send().
  asio::awaitable<absl::StatusOr<Transaction>> Fit(Capabilities offers, Transaction transaction);
  // What was converted, for the log: "7bit", "long lines", or nothing.
  std::string_view converted() const;

  asio::awaitable<absl::StatusOr<std::shared_ptr<const std::string>>> Next() override;
  // What Fit() decided stands.
  void Rewind() override { Restart(); }

 private:
  using Piece = std::shared_ptr<const std::string>;

  asio::awaitable<absl::StatusOr<bool>> MayHaveLongLines();
  asio::awaitable<absl::Status> MakePlan(bool ascii_only);
  asio::awaitable<absl::StatusOr<uint64_t>> CountBytes();
  void Restart();

  StoredBody& stored_;
  std::optional<ContentPlan> plan_;  // Absent: sent as it is stored.
  std::optional<ContentConverter> converter_;
  Piece piece_;  // In the converter's hands, up to used_bytes_.
  size_t used_bytes_ = 0;
};

}  // namespace holdfast::smtp
