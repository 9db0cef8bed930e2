import { Admin } from "@proto/admin_pb";
import type { SeriesPoint, SeriesResponse } from "@proto/overview_pb";
import { memo, useEffect, useMemo, useRef, useState } from "react";
import type uPlot from "uplot";
import { useRead, useSession } from "@/api";
import { duration, fullTime, isoTime, navigate, type Params, to, useZone } from "@/lib";
import { createPlot, type Look, plotData, type Scene } from "./plot";
import { fitted, type Measure, startOf, valueText } from "./series";
import "./charts.css";

function usePlot(look: Look, scene: Scene) {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const latest = useRef(scene);
  useEffect(() => {
    const changed = latest.current.points !== scene.points || latest.current.marks !== scene.marks;
    latest.current = scene;
    if (changed) plot.current?.setData(plotData(look, scene));
  });
  useEffect(() => {
    const parent = element.current;
    if (!parent) return;
    const made = createPlot(parent, look, () => latest.current);
    plot.current = made;
    const observer = new ResizeObserver(() =>
      made.setSize({ width: parent.clientWidth, height: parent.clientHeight }),
    );
    observer.observe(parent);
    const theme = matchMedia("(prefers-color-scheme: dark)");
    theme.onchange = () => made.redraw();
    return () => {
      theme.onchange = null;
      observer.disconnect();
      made.destroy();
    };
  }, [look]);
  return element;
}

function usePolicyMarks() {
  const { data } = useRead(
    Admin.method.policyHistory,
    { versionsMax: 100 },
    { every: 60_000, enabled: Boolean(useSession()) },
  );
  return useMemo(
    () =>
      data?.versions.map(({ version, applied }) => ({
        at: Number(applied?.seconds ?? 0),
        text: `Policy ${version}`,
      })) ?? [],
    [data],
  );
}

const pointText = (point: SeriesPoint) =>
  `${fullTime(startOf(point) * 1000).slice(5, 16)}${point.incomplete ? ", incomplete" : ""}`;

const ValueTable = memo(
  ({ label, look, points }: { label: string; look: Look; points: SeriesPoint[] }) => (
    <div className="chart-values">
      <table aria-label={label}>
        <thead>
          <tr>
            <th>Time</th>
            {look.measures.map((one) => (
              <th key={one.label}>{one.label}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {points.map((point) => (
            <tr key={startOf(point)}>
              <td>{pointText(point)}</td>
              {look.measures.map((one) => (
                <td key={one.label}>{valueText(one, point)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  ),
);

/** For screen readers and keyboards. Its summary appears when it has the focus. */
function Values(props: { label: string; look: Look; points: SeriesPoint[] }) {
  const [open, setOpen] = useState(false);
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>{props.label} as a table</summary>
      {open && <ValueTable {...props} />}
    </details>
  );
}

interface ChartProps {
  label: string;
  series: SeriesResponse;
  /** A constant: another array makes a new plot. */
  measures: Measure[];
  lines?: boolean;
  /** Further criteria for the search that dragging opens. */
  criteria?: Params;
}

/** The legend shows the values under the cursor, which all charts share, or else the totals. */
export function Chart({ label, series, measures, lines, criteria }: ChartProps) {
  const zone = useZone();
  const look = useMemo(() => ({ measures, lines, zone }), [measures, lines, zone]);
  const points = useMemo(() => fitted(series.points), [series.points]);
  const [cursor, onCursor] = useState<number>();
  const step = series.stepSeconds;
  const onSelect = (from: number, until: number) =>
    navigate(
      to.search({
        ...criteria,
        since: isoTime(Math.floor(from / step) * step * 1000),
        until: isoTime(Math.ceil(until / step) * step * 1000),
      }),
    );
  const element = usePlot(look, { points, step, marks: usePolicyMarks(), onCursor, onSelect });
  const pointed = points[cursor ?? -1];
  const hint = points.some(({ incomplete }) => incomplete) ? "Grey: incomplete" : "Drag to search";
  return (
    <div className="chart">
      <div className="chart-legend">
        {measures.map((one) => (
          <span key={one.label} data-tone={one.tone}>
            {one.label} <strong>{valueText(one, pointed ?? series.total)}</strong>
          </span>
        ))}
        <small className="push">
          {pointed ? pointText(pointed) : `Per ${duration(step)} · ${hint}`}
        </small>
      </div>
      <div className="chart-plot" ref={element} role="img" aria-label={`Chart: ${label}`} />
      <Values label={label} look={look} points={points} />
    </div>
  );
}
