#include "node/admin/overview/public_view.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/protocol/reply_summary.h"

namespace holdfast::node {
namespace {

// These may begin with a reply. In any other field, a number at the beginning is a count.
constexpr std::string_view kReplyFields[] = {"example", "last_answer", "last_deferral", "reason"};

// NOLINTNEXTLINE(misc-no-recursion): none of these messages contains itself.
void MakeTextsPublic(smtp::ReplyRules rules, google::protobuf::Message* message) {
  using Field = google::protobuf::FieldDescriptor;
  const google::protobuf::Reflection& values = *message->GetReflection();
  std::vector<const Field*> fields;
  values.ListFields(*message, &fields);
  for (const Field* const field : fields) {
    const bool is_text = field->type() == Field::TYPE_STRING;
    if (!is_text && field->type() != Field::TYPE_MESSAGE) continue;
    const auto reduce = std::ranges::contains(kReplyFields, std::string_view(field->name()))
                            ? smtp::PublicReason
                            : smtp::PublicSentence;
    if (field->is_repeated()) {
      for (int i = 0; i < values.FieldSize(*message, field); ++i) {
        if (is_text) {
          values.SetRepeatedString(message, field, i,
                                   reduce(values.GetRepeatedString(*message, field, i), rules));
        } else {
          MakeTextsPublic(rules, values.MutableRepeatedMessage(message, field, i));
        }
      }
    } else if (is_text) {
      values.SetString(message, field, reduce(values.GetString(*message, field), rules));
    } else {
      MakeTextsPublic(rules, values.MutableMessage(message, field));
    }
  }
}

}  // namespace

void MakePublic(smtp::ReplyRules rules, admin::OverviewResponse* overview) {
  for (admin::Mailing& mailing : *overview->mutable_mailings()) mailing.clear_subject();
  MakeTextsPublic(rules, overview);
}

void MakePublic(smtp::ReplyRules rules, admin::StatusResponse* status) {
  MakeTextsPublic(rules, status);
}

}  // namespace holdfast::node
