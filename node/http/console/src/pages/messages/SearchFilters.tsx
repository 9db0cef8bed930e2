import { CircleHelp } from "lucide-react";
import { label } from "@/lib";
import { Button, Dialog, Facts, openDialog, Select } from "@/ui";

const STATUSES = [
  "accepted",
  "delivered",
  "queued",
  "deferred",
  "held",
  "quarantined",
  "bounced",
  "expired",
  "suppressed",
  "removed",
  "opened",
  "clicked",
  "complained",
  "unsubscribed",
  "rejected",
  "login_failed",
];

const CHOICES: [key: string, title: string, options: Record<string, string>][] = [
  [
    "status",
    "Status",
    { "": "Any status", ...Object.fromEntries(STATUSES.map((one) => [one, label(one)])) },
  ],
  [
    "since",
    "Period",
    {
      "": "Any time",
      "1h": "Last hour",
      "24h": "Last 24 hours",
      "3d": "Last 3 days",
      "7d": "Last 7 days",
    },
  ],
];

const EXAMPLES = {
  "To or from": ["jane@big.example", "@big.example"],
  "Any text": ["invoice", '"mailbox full"'],
  Recipient: ["to:jane@big.example", "to:jane"],
  Sender: ["from:@shop.example", "from:<>"],
  Subject: ['subject:"your order"'],
  Status: ["status:bounced", "status:rejected"],
  Time: ["since:3d", "until:2026-12-17T09:00"],
  Origin: ["user:billing", "client:10.1.2.0/24"],
  "Bulk mail": ["stream:news", "mailing:ID", "tag:welcome"],
  IDs: ["01JFK3ZB8T40G8ZV", "message-id:ID", "remote-id:ID"],
};

function SearchHelp() {
  const items = Object.entries(EXAMPLES).map(([name, examples]) => [
    name,
    <span key={name} className="row message-examples">
      {examples.map((one) => (
        <code key={one}>{one}</code>
      ))}
    </span>,
  ]);
  return (
    <Dialog title="Search syntax">
      <p>
        Type into the search box at the top. A message must match everything that you enter. Whole
        addresses, domains with @ and IDs are found fastest.
      </p>
      <Facts items={Object.fromEntries(items)} />
    </Dialog>
  );
}

/** Each choice edits one word of the search box. */
export function SearchFilters({
  query,
  onChange,
}: {
  query: string;
  onChange: (query: string) => void;
}) {
  return (
    <div className="row">
      {CHOICES.map(([key, title, options]) => {
        const word = new RegExp(`(?:^|\\s)${key}:\\s*("[^"]*"|\\S*)`, "i");
        const value = word.exec(query)?.[1] ?? "";
        return (
          <Select
            key={key}
            label={title}
            options={
              Object.hasOwn(options, value) ? options : { ...options, [value]: `${title} as typed` }
            }
            value={value}
            onChange={(next) =>
              onChange(`${query.replace(word, "")} ${next && `${key}:${next}`}`.trim())
            }
          />
        );
      })}
      <Button kind="quiet" icon={CircleHelp} onClick={() => openDialog(<SearchHelp />)}>
        Search syntax
      </Button>
    </div>
  );
}
