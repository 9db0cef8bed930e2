#include "ops/sendmail/options.h"

#include "smtp/protocol/esmtp_params.h"

namespace holdfast::sendmail {
namespace {

// The options of Sendmail, Postfix and Exim that take a value, attached or as the next argument.
constexpr std::string_view kWithValue = "ABCFLNORVXbefhopr";
// Options with an optional, attached value.
constexpr std::string_view kWithOwnWord = "dDM";
constexpr std::string_view kFlags = "GIUcimnstvx";

void TakeMode(std::string_view mode, Options& options) {
  if (mode == "s") {
    options.task = Task::kSpeakSmtp;
  } else if (mode == "p") {
    options.task = Task::kListWaiting;
  } else if (mode == "i") {
    options.task = Task::kNothing;
  } else if (mode == "d" || mode == "D" || mode == "l") {
    options.problem = "the relay runs as a separate service; see: systemctl status holdfastd";
  } else if (mode != "m") {
    options.problem = "-b" + std::string(mode) + " is not supported";
  }
}

void TakeErrorMode(std::string_view mode, Options& options) {
  options.mail_back = mode == "m" || mode == "e";
}

// Like Postfix, we warn of an invalid value and send the message without it.
void WarnOfValue(std::string_view option, const std::string& value, std::string_view expected,
                 Options& options) {
  options.warnings.push_back(std::string(option) + " " + value + " is ignored: expected " +
                             std::string(expected));
}

void TakeNotify(const std::string& value, Options& options) {
  std::string list = value;
  std::erase(list, ' ');
  smtp::RcptParameters parsed;
  const auto result = smtp::ParseRcptParameters(" NOTIFY=" + list, /*smtputf8=*/false, parsed);
  if (result.error != smtp::ParameterError::kNone || !parsed.notify) {
    return WarnOfValue("-N", value, "never, or a list of success, delay and failure", options);
  }
  options.recipient_parameters = " NOTIFY=" + parsed.notify->ToString();
}

// The last option for a keyword counts. False: the value is invalid.
bool SetMailParameter(const std::string& keyword, const std::string& value, Options& options) {
  const std::string word = " " + keyword + "=" + smtp::EncodeXtext(value);
  smtp::MailParameters parsed;
  if (smtp::ParseMailParameters(word, parsed).error != smtp::ParameterError::kNone) return false;
  std::string& all = options.mail_parameters;
  if (const size_t old = all.find(" " + keyword + "="); old != std::string::npos) {
    all.erase(old, all.find(' ', old + 1) - old);
  }
  all += word;
  return true;
}

// -XV and -XVxy are Postfix's. Any other -X names a log file of Sendmail.
void TakeVerp(const std::string& value, Options& options) {
  if (!value.starts_with('V')) return;
  const std::string delimiters = value == "V" ? "+=" : value.substr(1);
  if (delimiters.size() != 2 || delimiters.find_first_not_of("-=+") != std::string::npos) {
    return WarnOfValue("-X", value, "V, or V and two of the characters -=+", options);
  }
  options.verp_delimiters = delimiters;
}

void TakeValue(char option, const std::string& value, Options& options) {
  switch (option) {
    case 'b':
      return TakeMode(value, options);
    case 'e':
      return TakeErrorMode(value, options);
    case 'f':
    case 'r':
      options.sender = value;
      return;
    case 'F':
      options.full_name = value;
      return;
    case 'N':
      return TakeNotify(value, options);
    case 'R':
      if (!SetMailParameter("RET", value, options)) {
        WarnOfValue("-R", value, "full or hdrs", options);
      }
      return;
    case 'V':
      if (!SetMailParameter("ENVID", value, options)) {
        WarnOfValue("-V", value, "at most 100 printable ASCII characters", options);
      }
      return;
    case 'X':
      return TakeVerp(value, options);
    case 'o':
      if (value.starts_with('i')) options.dot_ends = false;
      if (value.starts_with('e')) TakeErrorMode(std::string_view(value).substr(1), options);
      return;
    default:
      return;
  }
}

// One word that begins with a dash. Returns whether the next word was its value.
bool TakeWord(const std::string& word, const std::string* next, Options& options) {
  for (size_t at = 1; at < word.size(); ++at) {
    const char option = word[at];
    if (kWithOwnWord.contains(option)) return false;
    if (option == 'q') {  // Flushing the queue is automatic.
      options.task = Task::kNothing;
      return false;
    }
    if (kWithValue.contains(option)) {
      if (at + 1 < word.size()) {
        TakeValue(option, word.substr(at + 1), options);
        return false;
      }
      if (next == nullptr) {
        options.problem = std::string("-") + option + " needs a value";
        return false;
      }
      TakeValue(option, *next, options);
      return true;
    }
    if (!kFlags.contains(option)) {
      options.problem = "unknown option -" + std::string(1, option);
      return false;
    }
    if (option == 'i') options.dot_ends = false;
    if (option == 't') options.recipients_from_header = true;
  }
  return false;
}

}  // namespace

Options ReadOptions(std::string_view name, const std::vector<std::string>& arguments) {
  Options options;
  name = name.substr(name.rfind('/') + 1);
  if (name == "mailq") options.task = Task::kListWaiting;
  if (name == "newaliases") options.task = Task::kNothing;
  for (size_t i = 0; i < arguments.size() && options.problem.empty(); ++i) {
    const std::string& word = arguments[i];
    if (word == "--") {
      options.recipients.insert(options.recipients.end(), arguments.begin() + i + 1,
                                arguments.end());
      break;
    }
    if (word.size() < 2 || word[0] != '-') {
      options.recipients.push_back(word);
      continue;
    }
    const std::string* next = i + 1 < arguments.size() ? &arguments[i + 1] : nullptr;
    if (TakeWord(word, next, options)) ++i;
  }
  return options;
}

}  // namespace holdfast::sendmail
