#include "node/security/outbound_auth/tokens.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/redaction.h"
#include "base/text.h"
#include "node/security/outbound_auth/basic_auth.h"

namespace holdfast::node {
namespace {

constexpr size_t kStoresMax = 1000;
constexpr size_t kPredecessorsMax = 32;
constexpr int kPausesBetweenStores = 20;
constexpr std::chrono::milliseconds kPause(50);

std::string KeyOf(const LoginSettings& login) {
  const OAuthSettings& oauth = *login.oauth;
  return format("{}\n{}\n{}\n{}\n{}\n{}\n{}", oauth.token_url, oauth.scope, oauth.client_id,
                oauth.client_secret, oauth.refresh_token, oauth.service_account,
                oauth.service_account.empty() ? "" : login.user);
}

}  // namespace

absl::StatusOr<Tokens::Secrets> Tokens::Read(const OAuthSettings& oauth) const {
  Secrets secrets;
  const auto read = [&](const std::string& name, std::string* value) -> absl::Status {
    if (name.empty()) return absl::OkStatus();
    HOLDFAST_ASSIGN_OR_RETURN(LoginSecret found, parts_.read(name));
    *value = std::move(found.value);
    secrets.versions += format("{} ", found.version);
    return absl::OkStatus();
  };
  HOLDFAST_RETURN_IF_ERROR(read(oauth.client_secret, &secrets.values.client_secret));
  HOLDFAST_RETURN_IF_ERROR(read(oauth.service_account, &secrets.values.service_account));
  HOLDFAST_RETURN_IF_ERROR(read(oauth.refresh_token, &secrets.values.refresh_token));
  return secrets;
}

void Tokens::Ask(const LoginSettings& login, const Want& want, Done done) {
  absl::StatusOr<Secrets> secrets = Read(*login.oauth);
  if (!secrets.ok()) return done(secrets.status());
  TokenLife::Step step;
  absl::StatusOr<LoginSecret> answer = absl::CancelledError("the node is stopping");
  {
    MutexLock lock(mutex_);
    if (!stopping_) {
      Token& token = tokens_[KeyOf(login)];
      step = token.life.OnWanted(parts_.clock.SinceBoot(),
                                 {secrets->versions, want.refused, want.by_person});
      token.stored = secrets->values.refresh_token;
      if (std::ranges::contains(token.predecessors, token.stored)) {
        secrets->values.refresh_token = token.refresh;
      } else if (step.fetch) {
        token.predecessors.clear();
      }
      if (step.answer == TokenLife::Step::Answer::kWait) {
        token.waiting.push_back(std::exchange(done, nullptr));
      } else if (step.answer == TokenLife::Step::Answer::kUse) {
        answer = LoginSecret{token.value, token.life.Number(parts_.clock.SinceBoot())};
      } else {
        answer = absl::UnavailableError(ToAbsl(token.why));
      }
    }
  }
  if (step.fetch) Fetch(login, *secrets);
  if (done) done(std::move(answer));
}

void Tokens::Fetch(const LoginSettings& login, const Secrets& secrets) {
  const OAuthSettings& oauth = *login.oauth;
  absl::StatusOr<std::string> form =
      MakeTokenForm(oauth, login.user, secrets.values, parts_.clock.Now());
  if (!form.ok()) return OnAnswer(login, secrets, form.status());
  HttpsRequest request{.url = oauth.token_url, .body = *std::move(form)};
  request.headers = {"Accept: application/json"};
  request.plain_on_loopback = true;  // If the policy has such a URL.
  const auto finish = [this, login, secrets, asked = parts_.clock.SinceBoot()](
                          const absl::StatusOr<HttpsAnswer>& answer) {
    if (!answer.ok())
      return OnAnswer(login, secrets, Annotate(answer.status(), "token request failed"));
    absl::StatusOr<TokenAnswer> token =
        ReadTokenAnswer(*login.oauth, secrets.values, answer->code, answer->body);
    if (!token.ok()) {
      const std::string why = WithoutCredential(Message(token.status()), login.user);
      return OnAnswer(login, secrets, absl::Status(token.status().code(), why));
    }
    // The lifetime may have begun with the request. Otherwise the rejection of an expired token
    // would look like that of a valid one, which pauses the login.
    token->lifetime -= parts_.clock.SinceBoot() - asked;
    OnAnswer(login, secrets, token);
  };
  const std::optional<HttpsRequest> basic = WithBasicAuth(request);
  parts_.fetch(std::move(request), [this, finish, basic](absl::StatusOr<HttpsAnswer> first) {
    if (!basic || !first.ok() || !RejectsClient(*first)) return finish(first);
    parts_.fetch(*basic, [finish, first](absl::StatusOr<HttpsAnswer> second) {
      // If both are rejected, the secret is wrong, and the first answer is likelier to say so.
      finish(second.ok() && RejectsClient(*second) ? first : second);
    });
  });
}

void Tokens::OnAnswer(const LoginSettings& login, const Secrets& secrets,
                      const absl::StatusOr<TokenAnswer>& answer) {
  const absl::Duration now = parts_.clock.SinceBoot();
  std::vector<Done> waiting;
  absl::StatusOr<LoginSecret> told = absl::UnavailableError("");
  {
    MutexLock lock(mutex_);
    Token& token = tokens_[KeyOf(login)];
    waiting.swap(token.waiting);
    if (answer.ok()) {
      token.life.OnFetched(now, answer->lifetime);
      token.value = answer->token;
      token.why.clear();
      told = LoginSecret{token.value, token.life.Number(now)};
      if (!answer->refresh_token.empty() && !stopping_) {
        token.refresh = answer->refresh_token;
        token.predecessors.push_back(secrets.values.refresh_token);
        if (token.predecessors.size() > kPredecessorsMax) {
          const auto unused = std::ranges::find_if(token.predecessors, [&](const std::string& one) {
            return one != token.stored && one != token.proposed;
          });
          token.predecessors.erase(unused == token.predecessors.end() ? unused - 1 : unused);
        }
        if (storing_ == nullptr) {
          storing_ = std::make_unique<ThreadContext>("hf-tokens", kStoresMax);
        }
        token.is_storing =
            token.is_storing ||
            storing_->TryPost([this, key = KeyOf(login), name = login.oauth->refresh_token] {
              Store(key, name);
            });
      }
    } else {
      told = answer.status();
      token.life.OnNotFetched(now, parts_.nodes());
      token.why = Message(answer.status());
    }
  }
  // If a login was waiting, ProviderAuthGate logs the failure.
  if (!answer.ok() && waiting.empty() && !absl::IsCancelled(answer.status())) {
    Log(LogLevel::kWarn, "token_not_renewed",
        {{"user", login.secret_name()}, {"reason", Message(answer.status())}});
  }
  for (Done& done : waiting) done(told);
}

void Tokens::Store(const std::string& key, const std::string& name) {
  std::string said;
  std::string committed;
  while (!stopping_) {
    const absl::StatusOr<LoginSecret> current = parts_.read(name);
    std::string value;
    {
      MutexLock lock(mutex_);
      Token& token = tokens_[key];
      value = token.proposed = token.refresh;
      // What an operator or another node has done to the secret takes precedence.
      token.is_storing = value != committed && current.ok() &&
                         std::ranges::contains(token.predecessors, current->value);
      if (!token.is_storing) return;
    }
    const absl::Status stored = parts_.replace(name, current->version, value);
    if (stored.ok()) {
      committed = value;
      continue;
    }
    if (!absl::IsAborted(stored) && said != Message(stored)) {
      said = Message(stored);
      Log(LogLevel::kWarn, "refresh_token_not_stored", {{"secret", name}, {"reason", said}});
    }
    for (int i = 0; i < kPausesBetweenStores && !stopping_; ++i)
      std::this_thread::sleep_for(kPause);
  }
}

bool Tokens::IsOld(const LoginSettings& login, uint64_t version) {
  MutexLock lock(mutex_);
  return tokens_[KeyOf(login)].life.IsOld(parts_.clock.SinceBoot(), version);
}

bool Tokens::HasUpdates(const LoginSettings& login, uint64_t version) {
  const absl::StatusOr<Secrets> secrets = Read(*login.oauth);
  MutexLock lock(mutex_);
  const TokenLife& life = tokens_[KeyOf(login)].life;
  const uint64_t number = life.Number(parts_.clock.SinceBoot());
  if (version != 0) return number > version;
  return number != 0 || (secrets.ok() && secrets->versions != life.secrets());
}

void Tokens::Stop() {
  std::unique_ptr<ThreadContext> storing;
  std::vector<Done> waiting;
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    storing.swap(storing_);
    for (auto& [key, token] : tokens_) {
      for (Done& done : token.waiting) waiting.push_back(std::move(done));
      token.waiting.clear();
    }
  }
  for (Done& done : waiting) done(absl::CancelledError("the node is stopping"));
}

}  // namespace holdfast::node
