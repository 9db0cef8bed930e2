#include "smtp/client/client_transcript.h"

#include "base/text.h"

namespace holdfast::smtp {

void TranscribeSent(Transcript* transcript, Phase phase, std::string_view sent) {
  if (transcript == nullptr) return;
  if (phase == Phase::kFinalDot) {
    transcript->Add(Transcript::Kind::kNote, "message content");
  } else if (phase == Phase::kAuth) {
    transcript->Add(Transcript::Kind::kCommand,
                    sent.starts_with("AUTH ") ? "AUTH [credentials]" : "[credentials]");
  } else {
    transcript->AddLines(Transcript::Kind::kCommand, sent);
  }
}

void TranscribeReply(Transcript* transcript, Phase phase, const ReceivedReply& reply) {
  if (transcript == nullptr) return;
  // A server may quote what it was sent.
  if (phase == Phase::kAuth || reply.lines.empty()) {
    return transcript->Add(Transcript::Kind::kReply, format("{}", reply.code));
  }
  for (size_t i = 0; i < reply.lines.size(); ++i) {
    const char separator = i + 1 < reply.lines.size() ? '-' : ' ';
    transcript->Add(Transcript::Kind::kReply,
                    format("{}{}{}", reply.code, separator, reply.lines[i]));
  }
}

}  // namespace holdfast::smtp
