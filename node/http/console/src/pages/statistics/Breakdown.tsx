import { SeriesRequest_By as By, type SeriesCounts, type SeriesResponse } from "@proto/overview_pb";
import { searchFor } from "@/charts/figures";
import { MEASURES, OUTCOMES, type Outcome } from "@/charts/series";
import { count, here, label, percent } from "@/lib";
import { type Column, CountLink, Empty, Meter, Table, TextLink } from "@/ui";

export const DIMENSIONS = { destination: By.DESTINATION, user: By.USER, stream: By.STREAM };
export type Dimension = keyof typeof DIMENSIONS;

export const criteriaOf = (by: Dimension, name: string) =>
  by === "destination" ? { to: `@${name}` } : { [by]: name };

/** A message can have several destinations, so only its recipients are counted there. */
export const outcomesOf = (by?: Dimension) =>
  OUTCOMES.filter((one) => by !== "destination" || one !== "accepted");

interface Row {
  title: string;
  /** Empty for the rows that stand for no single name. */
  name: string;
  counts: SeriesCounts;
}

export function rowsOf(by: Dimension, { rows, other }: SeriesResponse): Row[] {
  const named = rows.flatMap(({ name, counts }) =>
    counts ? { title: name || `(no ${by})`, name, counts } : [],
  );
  return other && OUTCOMES.some((one) => other[one])
    ? [...named, { title: "(other)", name: "", counts: other }]
    : named;
}

const ended = ({ counts }: Row) => Number(counts.delivered + counts.bounced);
const attempts = (row: Row) => ended(row) + Number(row.counts.deferred);

export function Breakdown({ by, series }: { by: Dimension; series: SeriesResponse }) {
  const rows = rowsOf(by, series);
  const most = Math.max(...rows.map(attempts));
  const countColumn = (outcome: Outcome): Column<Row> => ({
    title: MEASURES[outcome].label,
    kind: "number",
    optional: outcome !== "delivered" && outcome !== "bounced",
    sort: ({ counts }) => counts[outcome],
    cell: ({ name, counts }) =>
      name ? (
        <CountLink
          value={counts[outcome]}
          href={searchFor(outcome, series, criteriaOf(by, name))}
        />
      ) : (
        counts[outcome]
      ),
  });
  const volume = (row: Row) => {
    const { delivered, deferred, bounced } = row.counts;
    return (
      <Meter
        label={`${count(attempts(row))} attempts`}
        total={most}
        parts={{ well: Number(delivered), attention: Number(deferred), trouble: Number(bounced) }}
      />
    );
  };
  return (
    <Table
      label={`Mail by ${by}`}
      rows={rows}
      rowKey={(row) => row.title}
      empty={<Empty title="No mail in this period">Choose a longer one.</Empty>}
      columns={[
        {
          title: label(by),
          kind: "grow",
          sort: (row) => row.title,
          cell: ({ name, title }) =>
            name ? (
              <TextLink href={here({ name })}>{name}</TextLink>
            ) : (
              <span className="soft">{title}</span>
            ),
        },
        { title: "Volume", kind: "grow", optional: true, cell: volume },
        ...outcomesOf(by).map(countColumn),
        {
          title: "Bounce rate",
          kind: "number",
          sort: (row) => Number(row.counts.bounced) / (ended(row) || 1),
          cell: (row) => percent(row.counts.bounced, ended(row)),
        },
      ]}
    />
  );
}
