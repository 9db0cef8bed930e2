// tests/e2e/bulk/templates.py compares the renderer with the specification and with other programs.
#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "base/crc32c.h"
#include "smtp/compose/message_template.h"
#include "smtp/compose/mustache.h"
#include "smtp/compose/variables.h"
#include "smtp/mime/decoded_parts.h"

namespace holdfast::smtp {
namespace {

using Texts = std::vector<std::pair<std::string, std::string>>;

std::string VariablesOf(const Texts& texts) {
  VariablesWriter writer;
  writer.BeginObject();
  for (const auto& [name, value] : texts) writer.Key(name).Text(value);
  writer.End();
  return writer.Finish();
}

std::string ListOf(size_t items) {
  VariablesWriter writer;
  writer.BeginObject();
  writer.Key("l").BeginList();
  for (size_t i = 0; i < items; ++i) writer.Null();
  writer.End();
  writer.End();
  return writer.Finish();
}

std::string Repeated(std::string_view text, size_t count) {
  std::string all;
  for (size_t i = 0; i < count; ++i) all += text;
  return all;
}

Draft DraftWithText(std::string text) {
  Draft draft;
  draft.from.address = "news@shop.example";
  draft.text = std::move(text);
  return draft;
}

// The message, or the error, on which Check() and Render() must agree.
std::string Outcome(const Draft& draft, const std::string& variables,
                    const TemplateOptions& options = {}) {
  const absl::StatusOr<MessageTemplate> compiled = MessageTemplate::Compile(draft, options);
  if (!compiled.ok()) return std::string(Message(compiled.status()));
  const absl::StatusOr<MessageTemplate> parsed = MessageTemplate::Parse(compiled->Serialize());
  const TemplateRecipient recipient{"anna@people.example", variables, "https://u.example/?a&b"};
  const absl::Status checked = parsed.value().Check(recipient).status();
  if (!checked.ok()) return std::string(Message(checked));
  return parsed->Render(recipient, {absl::UnixEpoch(), "<1@shop.example>", "S"}).value().Joined();
}

bool Contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

TEST(TemplateTest, EscapesByContextAndNeverScansValues) {
  Draft draft = DraftWithText("{{v}} {{#url}}?q={{v}}{{/url}} {{email}} {{unsubscribe_url}}");
  draft.html = draft.text;
  EXPECT_EQ(DecodedParts(Outcome(draft, VariablesOf({{"v", "<{{v}}&'\">"}}))),
            (std::vector<std::string>{
                "text/plain: <{{v}}&'\"> ?q=%3C%7B%7Bv%7D%7D%26%27%22%3E anna@people.example "
                "https://u.example/?a&b",
                "text/html: &lt;{{v}}&amp;&#39;&quot;&gt; ?q=%3C%7B%7Bv%7D%7D%26%27%22%3E "
                "anna@people.example https://u.example/?a&amp;b"}));
}

TEST(TemplateTest, RefusesBadTextsWithTheirLine) {
  const Texts cases = {
      {"a\n{{> footer}}", "html: line 2: partials"},
      {"{{=<% %>=}}", "html: line 1: delimiters"},
      {"{{! a\nb }}\n{{name", "html: line 3: a tag is not closed"},
      {"\n{{#a}}\n", "html: line 2: the section \"a\" is not closed; add {{/a}}"},
      {"{{#a}}\n{{/b}}", "html: line 2: \"b\" is closed here"},
      {"{{/a}}", "html: line 1: the section \"a\" was never opened"},
      {"{{#if a}}\n{{else if b}}", "html: line 1: the section \"if\" is not closed; add {{/if}}"},
      {"{{#if a}}{{else}}\n{{else}}{{/if}}", "html: line 2: {{else}} does not follow"},
      {"{{#if (eq a 1)}}{{/if}}", "html: line 1: if takes one variable"},
      {"{{#each l as |i|}}{{/each}}", "html: line 1: each takes one variable"},
      {"{{#equals a 1}}\n{{else}}{{/equals}}", "html: line 1: the helper \"equals\" is not"},
      {"{{#if a}}{{else and a b}}{{/if}}", "html: line 1: the helper \"and\" is not"},
      {"{{#each l}}{{email}}{{/each}}", "html: line 1: the variable \"email\" is missing in this"},
      {Repeated("{{#if a}}", 1) + Repeated("{{else if a}}", 64), "html: line 1: more than 64"},
      {Repeated("{{#each @root.l}}", 8) + Repeated("{{/each}}", 8),
       "html: line 1: the message takes"},
      {"{{}}", "html: line 1: \"\" is not a variable name"},
      {"{{{l}}}", "html: line 1: \"l\" would be inserted without escaping"},
      {Repeated("{{#a}}", 9), "html: line 1: sections are nested more than 8 deep"},
      {Repeated("{{!}}", kTagsMax + 1), "html: line 1: the text has more than 20000 tags"},
      {"\xff", "html: the text is not UTF-8"},
      {"\n\n{{first}}", "html: line 3: the variable \"first\" is missing"},
      {"{{l}}", "html: line 1: \"l\" is a list"},
      {format("{{{{#l}}}}{}{{{{/l}}}}", std::string(3000, 'x')),
       "html: line 1: the text expands to more than 2048 KiB"},
      {Repeated("{{#l}}", 8) + Repeated("{{/l}}", 8), "html: line 1: the message takes more than"},
  };
  for (const auto& [html, error] : cases) {
    Draft draft = DraftWithText("");
    draft.html = html;
    EXPECT_EQ(Outcome(draft, ListOf(1000)).substr(0, error.size()), error);
  }
}

TEST(TemplateTest, ARecipientCannotHaveAnOptionField) {
  std::string variables;
  AddRecipientField(variables, "X-Holdfast-Stream", "resets");
  EXPECT_TRUE(Contains(Outcome(DraftWithText("t"), variables), "cannot be set for one recipient"));
}

TEST(TemplateTest, ValuesCannotAddFieldsOrAddresses) {
  const std::vector<std::pair<std::function<void(Draft&)>, std::string>> cases = {
      {[](Draft& d) { d.subject = "{{break}}"; }, "subject: a header value cannot contain a line"},
      {[](Draft& d) { d.headers = {{"X-A", "{{break}}"}}; }, "headers/X-A: a header value cannot"},
      {[](Draft& d) { d.from.name = "{{break}}"; }, "from: a header value cannot"},
      {[](Draft& d) { d.from.address = "{{two}}@a.example"; }, "from: the address cannot contain"},
      {[](Draft& d) { d.reply_to = {{"", "{{two}}"}}; }, "is not an email address"},
      {[](Draft& d) { d.headers = {{"Sender", "{{two}} <s@shop.example>"}}; },
       "Sender: \"a@a.example, b@b.example\" <s@shop.example>\r\n"},
      {[](Draft& d) { d.subject = "{{word}}"; }, "Subject: =?utf-8?B?PT91dGYtOD9RP3g/PQ==?=\r\n"},
      {[](Draft& d) { d.headers = {{"FROM", "x@bank.example"}}; }, "FROM cannot be set"},
      {[](Draft& d) { d.headers = {{"X: y", "z"}}; }, "is not a header field name"},
      {[](Draft& d) { d.attachments = {{"a\r\nb", "", "", ""}}; }, "attachments/0/filename: "},
  };
  const std::string variables = VariablesOf({{"break", "a\r\nBcc: b@b.example"},
                                             {"two", "a@a.example, b@b.example"},
                                             {"word", "=?utf-8?Q?x?="}});
  for (const auto& [change, expected] : cases) {
    Draft draft = DraftWithText("x");
    change(draft);
    EXPECT_PRED2(Contains, Outcome(draft, variables), expected);
  }
}

TEST(TemplateTest, LimitsVariablesAndAttachments) {
  Draft draft = DraftWithText("x");
  EXPECT_PRED2(Contains, Outcome(draft, ListOf(9000)), "variables are larger than 16 KiB");
  draft.attachments = {{"a.zip", "", std::string(8 << 20, 'x'), ""}};
  EXPECT_PRED2(Contains, Outcome(draft, ""), "larger than 10 MiB");
}

TEST(TemplateTest, RecipientsOverrideDefaultsAndFields) {
  Draft draft = DraftWithText("{{a}} {{b}} {{name}}\n");
  draft.subject = "common";
  TemplateOptions options;
  options.defaults = VariablesOf({{"a", "default"}, {"b", "default"}});
  std::string variables = VariablesOf({{"a", "own"}});
  AddRecipientName(variables, "Berg, Anna");
  AddRecipientField(variables, "subject", "own");
  const std::string message = Outcome(draft, variables, options);
  EXPECT_PRED2(Contains, message,
               "\r\nTo: \"Berg, Anna\" <anna@people.example>\r\nsubject: own\r\n");
  EXPECT_FALSE(Contains(message, "common"));
  EXPECT_TRUE(message.ends_with("\r\n\r\nown default Berg, Anna\r\n"));
}

TEST(TemplateTest, PlaceholdersTakeTheLongestMatchAndAreNotEscaped) {
  Draft draft = DraftWithText("");
  draft.html = "50% off :ab :abc :abd :z {{x}} %u%\n";
  TemplateOptions options;
  options.mustache = false;
  options.placeholders = {":ab", ":abc", ":z"};
  options.unsubscribe_placeholders = {"%u%"};
  EXPECT_EQ(DecodedParts(Outcome(draft, VariablesOf({{":ab", "<b>"}, {":abc", ":ab"}}), options)),
            std::vector<std::string>{
                "text/html: 50% off <b> :ab <b>d :z {{x}} https://u.example/?a&amp;b\r\n"});
}

TEST(TemplateTest, RefusesANewerVersionAndEveryTruncation) {
  std::string stored = MessageTemplate::Compile(DraftWithText("{{#a}}b{{/a}}"), {})->Serialize();
  for (size_t size = 0; size < stored.size(); ++size) {
    EXPECT_FALSE(MessageTemplate::Parse(stored.substr(0, size)).ok()) << size;
  }
  stored[3] = 5;
  EXPECT_TRUE(absl::IsUnimplemented(MessageTemplate::Parse(stored).status()));
}

// Queued mail depends on these values. Never update them: add a renderer version instead.
TEST(TemplateTest, Version1HasFixedDigests) {
  Draft draft = DraftWithText(Repeated("Grüße = {{name}} \t\r\n.{{^none}}long {{/none}}", 9));
  draft.text += Repeated("wörd ", 40);
  draft.from.name = "Café {{name}}";
  draft.reply_to = {{"Help, Desk", "help@bücher.example"}};
  draft.subject = Repeated("Für {{name}} ", 8);
  draft.headers = {{"List-Unsubscribe", "<{{unsubscribe_url}}>"}, {"X-Long", Repeated("a b", 50)}};
  draft.html = "{{! c }}\n<a href=\"{{#url}}?e={{email}}{{/url}}\">{{#name}}{{.}}{{/name}}</a>";
  draft.attachments = {{"Übersicht.pdf", "", std::string(100, '\xfe'), ""},
                       {"l.png", "", "p", "l"}};
  std::string variables = VariablesOf({{"name", "Zoë <&>"}});
  AddRecipientName(variables, "Zoë");
  const std::string stored = MessageTemplate::Compile(draft, {})->Serialize();
  const std::string message = Outcome(draft, variables);
  EXPECT_EQ(absl::BytesToHexString(variables), "060f046e616d6503085a6fc3ab203c263e0003045a6fc3ab");
  EXPECT_EQ(format("{} {:08x}", stored.size(), Crc32c(stored)), "1743 5078cc7c");
  EXPECT_EQ(format("{} {:08x}", message.size(), Crc32c(message)), "2409 796bc9b7") << message;
}

TEST(TemplateTest, MustacheThatResemblesHandlebarsKeepsItsMeaningAndVersion) {
  const Draft draft = DraftWithText(
      "{{#with guest}}\\{{this}}{{/with guest}}{{else}}{{^this.length}}3{{/this.length}}\n");
  EXPECT_EQ(MessageTemplate::Compile(draft, {})->Serialize()[3], 1);
  EXPECT_PRED2(Contains,
               Outcome(draft, VariablesOf({{"with guest", "y"}, {"this", "1"}, {"else", "2"}})),
               "\r\n\\123\r\n");
}

TEST(TemplateTest, ABackslashInAWordBeforeATagIsText) {
  for (const char* const text : {"CORP\\{{user}}", "C:\\{{user}}", "\\\\{{user}}\\{{user}}"}) {
    EXPECT_FALSE(IsHandlebars(CompileMustache(text, {}).value())) << text;
  }
}

// As for version 1.
TEST(TemplateTest, Version2HasFixedInstructions) {
  const Draft draft = DraftWithText(
      "{{#each l}}{{#if @last}}{{@root.unsubscribe_url}}{{else with "
      "../l}}{{length}}{{/if}}{{/each}}");
  const MessageTemplate compiled = MessageTemplate::Compile(draft, {}).value();
  EXPECT_TRUE(compiled.uses_unsubscribe_url());
  EXPECT_EQ(compiled.Serialize()[3], 2);
  const Program program = CompileMustache(draft.text, {}).value();
  std::string listing;
  for (const Instruction& one : program)
    listing += format("{},{},{} ", int{one.op}, one.end, one.text);
  EXPECT_EQ(listing,
            "7,0, 9,7,l 8,4,@last 1,0,@root.unsubscribe_url 11,7,else 10,7,../l 1,0,length ");
  EXPECT_PRED2(Contains, Outcome(draft, ListOf(3)), "\r\n33https://u.example/?a&b=\r\n");
}

TEST(ComposeTest, ASingleMessageIsNotATemplate) {
  Draft draft = DraftWithText("{{name}}");
  draft.to = {{"", "a..b@people.example"}, {"Bo", "bo@bücher.example"}};
  EXPECT_EQ(Compose(draft, {}).value(),
            "From: news@shop.example\r\n"
            "To: \"a..b\"@people.example, Bo <bo@xn--bcher-kva.example>\r\n"
            "MIME-Version: 1.0\r\n"
            "Content-Type: text/plain; charset=utf-8\r\n"
            "Content-Transfer-Encoding: quoted-printable\r\n"
            "\r\n"
            "{{name}}=\r\n");
  draft.to[1].address = "bo";
  EXPECT_EQ(DraftErrorPointer(Compose(draft, {}).status()), "/to/1");
}

TEST(ComposeTest, ReadsAddressLists) {
  const std::vector<NamedAddress> expected = {
      {"", "a@a.example"}, {"Berg, \"Bo\"", "b@b.example"}, {"Zoë", "c@c.example"}};
  EXPECT_EQ(ParseNamedAddresses(
                R"(a@a.example,"Berg, \"Bo\"" <b@b.example> , =?utf-8?Q?Zo=C3=AB?= <c@c.example>,)")
                .value(),
            expected);
  EXPECT_EQ(ParseNamedAddresses(NamedAddressesText(expected)).value(), expected);
  EXPECT_EQ(ParseNamedAddress("Shop, Inc. <a@a.example>")->name, "Shop, Inc.");
  EXPECT_EQ(SplitAfterAddresses(R"(a@a.example; Berg, Bo <b@b.example>, "c@c, d" <c@c.example>)"),
            (std::vector<std::string_view>{"a@a.example", "Berg, Bo <b@b.example>",
                                           R"("c@c, d" <c@c.example>)"}));
  EXPECT_EQ(ParseNamedAddress("A <\u200ba@a.example.>")->address, "a@a.example");
  EXPECT_EQ(ParseStoredAddresses("\u200ba@a.example")->front().address, "\u200ba@a.example");
  EXPECT_FALSE(ParseNamedAddresses("a@a.example b@b.example").ok());
}

}  // namespace
}  // namespace holdfast::smtp
