import type { MailingEstimate, MailingRate } from "@proto/mailing_pb";
import { count, href, label, plural } from "@/lib";
import { Age, Card, type Column, Facts, Table, Text, Time } from "@/ui";

function rateOf({ messagesPerSecond: rate }: MailingRate) {
  return rate >= 1 ? `${rate.toFixed(1)}/s` : `${count(rate * 3600)}/h`;
}

/** By MailingRate.setting. */
const SETTINGS: Record<string, string> = {
  connections_max: "Connection limit",
  "destinations.message_rate": "Destination's rate limit",
  "next_hops.message_rate": "Next hop's rate limit",
  "next_hops.address_message_rate": "Source address's rate limit",
  "streams.message_rate": "Stream's rate limit",
};

function limitOf({ receiver, limitedBy, setting }: MailingRate) {
  if (!setting) return label(limitedBy);
  const tab = setting.startsWith("streams.") ? "streams" : "limits";
  const place = setting.startsWith("destinations.") ? { destination: receiver } : { tab };
  return <a href={href("settings", place)}>{SETTINGS[setting] ?? setting}</a>;
}

const COLUMNS: Column<MailingRate>[] = [
  { title: "Receiver", cell: ({ receiver }) => <Text>{receiver}</Text> },
  { title: "Waiting", kind: "number", cell: ({ waiting }) => waiting },
  { title: "Rate", kind: "number", cell: rateOf },
  {
    title: "Limited by",
    kind: "wrap",
    cell: limitOf,
  },
];

export function Estimate({ of: { end, stalled, receivers } }: { of: MailingEstimate }) {
  return (
    <Card title="Delivery rates">
      <Facts
        items={{
          "Estimated end": end ? (
            <>
              <Time at={end} />, <Age at={end} />
            </>
          ) : (
            "Unknown"
          ),
          Stalled:
            stalled > 0 &&
            `${plural(stalled, "recipient")}, waiting for a retry, the end of a pause, or a receiver that accepts nothing`,
        }}
      />
      <Table
        label="Delivery rates"
        columns={COLUMNS}
        rows={receivers}
        rowKey={(row) => `${row.receiver} ${row.limitedBy}`}
        empty="No mail is due"
      />
    </Card>
  );
}
