import type { SeriesResponse } from "@proto/overview_pb";
import { Chart } from "@/charts/Chart";
import type { Measure } from "@/charts/series";
import { type Cell, isoTime, percent, to } from "@/lib";
import { Card, Empty, Table, TextLink } from "@/ui";

const REJECTED: Measure[] = [
  {
    label: "Rejected",
    tone: "trouble",
    of: ({ rejected }) => (rejected === undefined ? null : Number(rejected)),
  },
];
const CRITERIA = { status: "rejected" };

export const rejectionCells = ({ rejections }: SeriesResponse): Cell[][] => [
  ["reason", "description", "rejected", "temporary"],
  ...rejections.map((one) => [one.reason, one.description, one.count, one.temporary]),
];

export function Rejections({ series }: { series: SeriesResponse }) {
  const total = Number(series.total?.rejected ?? 0);
  return (
    <>
      <Card title="Rejected mail">
        <Chart label="Rejected mail" series={series} measures={REJECTED} criteria={CRITERIA} />
      </Card>
      <Table
        label="Rejected mail by reason"
        rows={series.rejections}
        rowKey={(row) => row.reason}
        empty={<Empty title="No rejected mail in this period">Choose a longer one.</Empty>}
        columns={[
          {
            title: "Reason",
            kind: "grow",
            sort: (row) => row.description,
            cell: (row) => row.description,
          },
          { title: "Rejected", kind: "number", sort: (row) => row.count, cell: (row) => row.count },
          {
            title: "Temporary",
            kind: "number",
            optional: true,
            sort: (row) => row.temporary,
            cell: (row) => row.temporary,
          },
          { title: "Share", kind: "number", cell: (row) => percent(row.count, total) },
        ]}
      />
      <small>
        Each refused connection, sender, recipient or message counts once. After a temporary
        rejection, the client may try again.{" "}
        <TextLink href={to.search({ ...CRITERIA, since: isoTime(series.total?.begins) })}>
          Show the rejections
        </TextLink>
      </small>
    </>
  );
}
