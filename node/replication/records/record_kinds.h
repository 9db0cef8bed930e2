// node/replication/records/record_kinds.h
// All kinds of records, and how backups and the audit log treat them. ops/lint/tidy.py fails for a
// kind that has no row.
// Threads: pure.
#pragma once

#include <string_view>

namespace holdfast::node {

struct RecordKind {
  enum Backup { kLeftOut, kInBackup };

  std::string_view kind;
  Backup backup;
  // What a restore calls a record that it replaces. Empty: it is replaced without a conflict.
  std::string_view noun = {};
  // The message in its plaintext part, whose changes the audit log shows. Empty: none are shown.
  std::string_view type = {};
  std::string_view name_prefix = {};  // The row is only for such names.
  // The audit log's name for the sealed part from its fourth line on. Empty: part of the secret.
  std::string_view sealed_rest = {};
};

inline constexpr RecordKind kRecordKinds[] = {
    {"account", RecordKind::kInBackup, "account", "holdfast.record.Account"},
    {"account-code", RecordKind::kLeftOut},
    {"acme", RecordKind::kInBackup, "ACME", "holdfast.record.AcmeAccount"},
    {"acme-order", RecordKind::kLeftOut},
    {"apikey", RecordKind::kInBackup, "API key", "holdfast.record.ApiKey"},
    {"certificate", RecordKind::kInBackup, "certificate", "holdfast.record.Certificate"},
    {"dkim", RecordKind::kInBackup, "DKIM key", "holdfast.record.DkimKey"},
    {"domain-check", RecordKind::kLeftOut},
    {"lock", RecordKind::kLeftOut},
    {"login", RecordKind::kInBackup},
    {"member", RecordKind::kLeftOut, "", "holdfast.admin.MemberSetRequest", "services"},
    {"member", RecordKind::kLeftOut, "", "holdfast.admin.MemberSettings", "settings-"},
    {"mta-sts", RecordKind::kLeftOut},
    {"pause", RecordKind::kInBackup, "", "holdfast.record.Pause"},
    {"policy", RecordKind::kLeftOut},
    {"previous-secret", RecordKind::kInBackup},
    {"readiness", RecordKind::kLeftOut},
    {"revoked", RecordKind::kInBackup},
    {"revoked-links", RecordKind::kInBackup},
    {"secret", RecordKind::kInBackup, "secret", "holdfast.record.Secret"},
    {"tokenkey", RecordKind::kInBackup},
    {"user", RecordKind::kInBackup, "user", "holdfast.record.User"},
    {"webhook", RecordKind::kInBackup, "webhook", "holdfast.admin.WebhookRecord", "", "url"},
    {"webhook-set-aside", RecordKind::kLeftOut},
};

// A record without a row is left out of backups.
constexpr RecordKind RecordKindOf(std::string_view kind, std::string_view name) {
  for (const RecordKind& row : kRecordKinds) {
    if (row.kind == kind && name.starts_with(row.name_prefix)) return row;
  }
  return {kind, RecordKind::kLeftOut};
}

}  // namespace holdfast::node
