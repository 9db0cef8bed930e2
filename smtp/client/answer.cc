#include "smtp/client/answer.h"

#include <string>

namespace holdfast::smtp {
namespace {

constexpr size_t kTextBytesMax = 400;

}  // namespace

Answer RemoteAnswer(const ReceivedReply& reply) {
  const int class_digit = reply.code / 100;
  return {.code = reply.code,
          .enhanced = reply.enhanced.value_or(EnhancedCode{class_digit, 0, 0}),
          .lines = reply.lines,
          .from_remote = true};
}

Answer OwnAnswer(int code, EnhancedCode enhanced, std::string_view text) {
  return {.code = code,
          .enhanced = enhanced,
          .lines = {Printable(text, kTextBytesMax)},
          .from_remote = false};
}

ReplyStage StageOf(Phase phase) {
  if (phase == Phase::kAuth) return ReplyStage::kAuth;
  if (phase == Phase::kMail) return ReplyStage::kMail;
  if (phase == Phase::kRcpt) return ReplyStage::kRcpt;
  if (phase == Phase::kData) return ReplyStage::kData;
  return phase < Phase::kMail ? ReplyStage::kConnect : ReplyStage::kContent;
}

ReplyMeaning ClassifyAnswer(Phase phase, const Answer& answer, ReplyFacts origin,
                            ReplyRules rules) {
  std::string text;
  for (const std::string& line : answer.lines) text.append(text.empty() ? "" : " / ").append(line);
  origin.code = answer.code;
  origin.enhanced = answer.enhanced;
  origin.text = text;
  origin.stage = StageOf(phase);
  return ClassifyReply(origin, rules);
}

Answer RemoteRefusal(Phase phase, const ReceivedReply& reply) {
  Answer answer = RemoteAnswer(reply);
  answer.meaning = ClassifyAnswer(phase, answer);
  return answer;
}

}  // namespace holdfast::smtp
