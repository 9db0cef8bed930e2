import type { MailingEstimate, MailingRate } from "@proto/mailing_pb";
import { count, label, plural } from "@/lib";
import { Card, type Column, Facts, Table, Text, Time } from "@/ui";

function rateOf({ messagesPerSecond: rate }: MailingRate) {
  return rate >= 1 ? `${rate.toFixed(1)}/s` : `${count(Math.round(rate * 3600))}/h`;
}

const COLUMNS: Column<MailingRate>[] = [
  { title: "Receiver", cell: ({ receiver }) => <Text>{receiver}</Text> },
  { title: "Waiting", kind: "number", cell: ({ waiting }) => waiting },
  { title: "Rate", kind: "number", cell: rateOf },
  {
    title: "Limited by",
    kind: "grow",
    cell: ({ limitedBy, setting }) => (setting ? <Text mono>{setting}</Text> : label(limitedBy)),
  },
];

export function Estimate({ of: { end, stalled, receivers } }: { of: MailingEstimate }) {
  return (
    <Card title="Delivery rates">
      <Facts
        items={{
          "Estimated end": end ? <Time at={end} full /> : "Unknown",
          Stalled: stalled > 0 && plural(stalled, "recipient"),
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
