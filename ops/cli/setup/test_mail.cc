#include "ops/cli/setup/test_mail.h"

#include <absl/strings/str_replace.h>
#include <curl/curl.h>

#include <array>
#include <memory>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::cli {
namespace {

size_t ReadUnsent(char* buffer, size_t size, size_t count, void* unsent_view) {
  auto& unsent = *static_cast<std::string_view*>(unsent_view);
  const size_t copied = unsent.copy(buffer, size * count);
  unsent.remove_prefix(copied);
  return copied;
}

// libcurl passes each line of an SMTP reply to the header callback.
size_t KeepLastReply(char* buffer, size_t size, size_t count, void* reply) {
  const std::string_view line(buffer, size * count);
  const bool answers_quit = line.starts_with("221");
  if (!answers_quit) {
    *static_cast<std::string*>(reply) = Trimmed(line.substr(0, line.find_first_of("\r\n")));
  }
  return line.size();
}

}  // namespace

absl::StatusOr<std::string> SubmitTestMail(const std::string& address, const std::string& port,
                                           const TestMail& mail, int seconds) {
  const std::string content = absl::StrReplaceAll(mail.text, {{"\n", "\r\n"}});
  // These outlive the handle, whose cleanup sends QUIT and calls back.
  std::string_view unsent = content;
  std::string reply;
  std::array<char, CURL_ERROR_SIZE> error{};
  const std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> recipients(
      curl_slist_append(nullptr, mail.to.c_str()), &curl_slist_free_all);
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> handle(curl_easy_init(),
                                                                   &curl_easy_cleanup);
  CURL* const curl = handle.get();
  if (curl == nullptr) return absl::UnavailableError("cannot initialize libcurl");
  const std::string host = !address.contains(':') ? address : format("[{}]", address);
  // The path is the name for EHLO.
  curl_easy_setopt(curl, CURLOPT_URL, format("smtp://{}:{}/localhost", host, port).c_str());
  curl_easy_setopt(curl, CURLOPT_PROXY, "");  // Ignores proxies in the environment.
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, static_cast<long>(seconds));
  curl_easy_setopt(curl, CURLOPT_MAIL_FROM, mail.from.c_str());
  curl_easy_setopt(curl, CURLOPT_MAIL_RCPT, recipients.get());
  curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
  curl_easy_setopt(curl, CURLOPT_READFUNCTION, &ReadUnsent);
  curl_easy_setopt(curl, CURLOPT_READDATA, &unsent);
  curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, &KeepLastReply);
  curl_easy_setopt(curl, CURLOPT_HEADERDATA, &reply);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, error.data());
  const CURLcode code = curl_easy_perform(curl);
  if (code == CURLE_OK) return std::string(reply);
  if (reply.starts_with('4') || reply.starts_with('5')) return absl::UnavailableError(reply);
  return absl::UnavailableError(error.front() != '\0' ? error.data() : curl_easy_strerror(code));
}

}  // namespace holdfast::cli
