import type { SeriesResponse } from "@proto/overview_pb";
import { Download } from "lucide-react";
import { Chart } from "@/charts/Chart";
import { OutcomeFigure } from "@/charts/figures";
import { DELIVERIES, MEASURES } from "@/charts/series";
import { PeriodSwitch, useSeries } from "@/charts/useSeries";
import {
  BYTE_ORDER_MARK,
  type Cell,
  csv,
  download,
  here,
  href,
  isoTime,
  type Params,
  useParams,
} from "@/lib";
import { Button, Card, Loaded, Page, Time } from "@/ui";
import { Breakdown, criteriaOf, DIMENSIONS, type Dimension, outcomesOf, rowsOf } from "./Breakdown";
import { Rejections, rejectionCells } from "./Rejections";

const TABS = {
  "": "All mail",
  destination: "By destination",
  user: "By user",
  stream: "By stream",
  reason: "Rejected",
};

/** `only`: the dimensions for which it is known, besides all mail. */
const CHARTS = [
  { label: "Queued messages", measures: [MEASURES.queued], lines: true, only: [] },
  { label: "Time to delivery", measures: [MEASURES.median, MEASURES.p95], lines: true, only: [] },
  { label: "Accepted messages", measures: [MEASURES.accepted], only: ["user", "stream"] },
  { label: "Complaints", measures: [MEASURES.complained], only: Object.keys(DIMENSIONS) },
];

function Charts({
  series,
  by,
  criteria,
}: {
  series: SeriesResponse;
  by?: Dimension;
  criteria?: Params;
}) {
  return (
    <>
      <Card title="Deliveries">
        <Chart label="Deliveries" series={series} measures={DELIVERIES} criteria={criteria} />
      </Card>
      <div className="columns">
        {CHARTS.filter(({ only }) => !by || only.some((one) => one === by)).map(
          ({ label, measures, lines }) => (
            <Card key={label} title={label}>
              <Chart
                label={label}
                measures={measures}
                lines={lines}
                series={series}
                criteria={criteria}
              />
            </Card>
          ),
        )}
      </div>
    </>
  );
}

function cellsOf(series: SeriesResponse, by?: Dimension, name?: string): Cell[][] {
  const outcomes = outcomesOf(by);
  if (by && !name) {
    return [
      [by, ...outcomes],
      ...rowsOf(by, series).map(({ title, counts }) => [
        title,
        ...outcomes.map((one) => counts[one]),
      ]),
    ];
  }
  return [
    ["time", ...outcomes, "queued", "median_seconds", "p95_seconds", "incomplete"],
    ...series.points.map((point) => [
      isoTime(point.begins),
      ...outcomes.map((one) => point.counts?.[one]),
      point.queued,
      point.deliverySecondsMedian,
      point.deliverySecondsP95,
      String(point.incomplete),
    ]),
  ];
}

export default function StatisticsPage() {
  const params = useParams();
  const by = Object.hasOwn(DIMENSIONS, params.by ?? "") ? (params.by as Dimension) : undefined;
  const name = (by && params.name) || undefined;
  const criteria = by && name ? criteriaOf(by, name) : undefined;
  const rejected = params.by === "reason";
  const query = useSeries(
    rejected ? { withRejections: true } : by && { by: DIMENSIONS[by], name, rowsMax: 200 },
  );
  const cells = (series: SeriesResponse) =>
    rejected ? rejectionCells(series) : cellsOf(series, by, name);
  const save = () =>
    query.data && download("statistics.csv", BYTE_ORDER_MARK, csv(cells(query.data)));
  return (
    <Page
      title={name ?? "Statistics"}
      parent={name ? { title: "Statistics", href: here({ name: undefined }) } : undefined}
      actions={
        <>
          <PeriodSwitch />
          <Button icon={Download} disabled={!query.data} onClick={save}>
            Export CSV
          </Button>
        </>
      }
    >
      <nav className="tabs" aria-label="Views">
        {Object.entries(TABS).map(([key, title]) => (
          <a
            key={key}
            href={href("statistics", { by: key, period: params.period })}
            aria-current={key === (rejected ? "reason" : (by ?? "")) ? "page" : undefined}
          >
            {title}
          </a>
        ))}
      </nav>
      <Loaded query={query}>
        {(series) => (
          <>
            {!rejected && (
              <div className="figures">
                {outcomesOf(name ? by : undefined).map((one) => (
                  <OutcomeFigure key={one} outcome={one} series={series} criteria={criteria} />
                ))}
              </div>
            )}
            {rejected ? (
              <Rejections series={series} />
            ) : by && !name ? (
              <Breakdown by={by} series={series} />
            ) : (
              <Charts series={series} by={by} criteria={criteria} />
            )}
            <small>
              Since <Time at={series.total?.begins} />.{" "}
              {by && `Each hour keeps its 50 largest ${by}s. `}
              {series.notes.join(" ")}
            </small>
          </>
        )}
      </Loaded>
    </Page>
  );
}
