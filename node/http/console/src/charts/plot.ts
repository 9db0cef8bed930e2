import type { SeriesPoint } from "@proto/overview_pb";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { fullTime } from "@/lib";
import { type Measure, stacked, startOf } from "./series";

/** What changes while a plot exists. Times are in seconds since 1970. */
export interface Scene {
  points: SeriesPoint[];
  step: number;
  marks: { at: number; text: string }[];
  onCursor: (index: number | undefined) => void;
  onSelect: (from: number, to: number) => void;
}

export interface Look {
  measures: Measure[];
  /** Otherwise stacked bars. */
  lines?: boolean;
  zone: string;
}

const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });
const dayName = new Intl.DateTimeFormat("en-US", {
  month: "short",
  day: "numeric",
  timeZone: "UTC",
});
const WHOLE_STEPS = Array.from({ length: 11 }, (_, power) =>
  [1, 2, 5].map((digit) => digit * 10 ** power),
).flat();
const DELAY_TICKS = [0.001, 0.01, 0.1, 1, 10, 60, 600, 3600, 21_600, 86_400, 604_800, 5_184_000];

const style = () => getComputedStyle(document.body);
const token = (name: string) => style().getPropertyValue(`--${name}`);
const colourOf = ({ tone }: Measure) => token(`${tone === "info" ? "accent" : tone}-fill`);
const font = (scale = 1) => `${11 * scale}px ${style().fontFamily}`;

/** The tallest series comes first, because later ones are painted over it. */
export function plotData({ measures, lines }: Look, { points, step }: Scene): uPlot.AlignedData {
  const values = lines ? measures.map(({ of }) => points.map(of)) : stacked(measures, points);
  return [points.map((point) => startOf(point) + step / 2), ...values.reverse()];
}

function shadeIncomplete(plot: uPlot, { points, step }: Scene) {
  const { ctx, bbox } = plot;
  const x = (seconds: number) => Math.round(plot.valToPos(seconds, "x", true));
  ctx.save();
  ctx.fillStyle = token("missing");
  ctx.globalAlpha = 0.25;
  for (const start of points.filter(({ incomplete }) => incomplete).map(startOf)) {
    ctx.fillRect(x(start), bbox.top, x(start + step) - x(start), bbox.height);
  }
  ctx.restore();
}

function drawMarks(plot: uPlot, { marks }: Scene) {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.fillStyle = ctx.strokeStyle = token("soft");
  ctx.font = font(uPlot.pxRatio);
  ctx.textAlign = "right";
  ctx.textBaseline = "bottom";
  ctx.lineWidth = uPlot.pxRatio;
  ctx.setLineDash([3 * uPlot.pxRatio]);
  let freeUntil = Infinity;
  for (const { at, text } of marks) {
    const x = Math.round(plot.valToPos(at, "x", true)) + 0.5;
    if (x < bbox.left || x > bbox.left + bbox.width + 1) continue;
    ctx.stroke(new Path2D(`M${x} ${bbox.top}v${bbox.height}`));
    // At the left edge, a label would cover the axis.
    const width = ctx.measureText(`${text} `).width;
    const right = Math.max(x, bbox.left + width);
    if (right > freeUntil) continue;
    ctx.fillText(text, right, bbox.top - 2);
    freeUntil = right - width;
  }
  ctx.restore();
}

function seriesOf(measure: Measure, { lines, measures }: Look): uPlot.Series {
  const colour = () => colourOf(measure);
  if (!lines)
    return {
      fill: colour,
      width: 0,
      points: { show: false },
      paths: uPlot.paths.bars?.({ size: [0.72, 32] }),
    };
  // A value between two gaps has no line.
  const lonely = (plot: uPlot, series: number) =>
    Array.from(plot.data[series] ?? []).flatMap((value, i, all) =>
      value != null && all[i - 1] == null && all[i + 1] == null ? i : [],
    );
  return {
    stroke: colour,
    width: 1.5,
    fill: measures.length === 1 ? () => `${colour()}22` : undefined,
    points: { show: false, filter: lonely, fill: colour },
  };
}

/** Counts start at zero. Delays span from milliseconds to days, so their scale is logarithmic. */
function valueAxis(text: Measure["text"]): [uPlot.Scale, uPlot.Axis] {
  if (!text) {
    return [
      { range: (_, __, max) => [0, Math.max(max * 1.08, 4)] },
      { incrs: WHOLE_STEPS, values: (_, ticks) => ticks.map((tick) => compact.format(tick)) },
    ];
  }
  const below = (min: number) => DELAY_TICKS.filter((tick) => tick <= min).at(-1) ?? 0.1;
  return [
    {
      distr: 3,
      range: (_, min, max) => [below(min), DELAY_TICKS.find((tick) => tick > (max || 1)) ?? max],
    },
    {
      splits: (_, __, min, max) => DELAY_TICKS.filter((tick) => tick >= min && tick <= max),
      filter: (_, ticks) => ticks,
      values: (_, ticks) => ticks.map(text),
    },
  ];
}

function tickText(seconds: number): string {
  if (seconds % 60) return "";
  const text = fullTime(seconds * 1000);
  return text.endsWith("00:00:00")
    ? dayName.format(new Date(text.slice(0, 10)))
    : text.slice(11, seconds % 60 ? 19 : 16);
}

export function createPlot(parent: HTMLElement, look: Look, scene: () => Scene): uPlot {
  const axis = { stroke: () => token("soft"), font: font(), ticks: { show: false } };
  const [y, yAxis] = valueAxis(look.measures[0]?.text);
  const select = (plot: uPlot) => {
    const { left, width } = plot.select;
    if (width > 0) scene().onSelect(plot.posToVal(left, "x"), plot.posToVal(left + width, "x"));
  };
  const options: uPlot.Options = {
    width: parent.clientWidth,
    height: parent.clientHeight,
    padding: [16, 12, 0, 0],
    legend: { show: false },
    tzDate:
      look.zone === "UTC"
        ? (seconds) => uPlot.tzDate(new Date(seconds * 1000), "Etc/UTC")
        : undefined,
    cursor: {
      y: false,
      points: { show: false },
      drag: { setScale: false, dist: 4 },
      sync: { key: "time", filters: { pub: (type) => type === "mousemove" } },
    },
    scales: {
      x: {
        range: () => [startOf(scene().points[0]), startOf(scene().points.at(-1)) + scene().step],
      },
      y,
    },
    axes: [
      {
        ...axis,
        size: 20,
        space: 64,
        grid: { show: false },
        values: (_, ticks) => ticks.map(tickText),
      },
      {
        ...axis,
        ...yAxis,
        size: 50,
        space: 32,
        grid: { stroke: () => token("faint-line"), width: 1 },
      },
    ],
    series: [{}, ...look.measures.map((measure) => seriesOf(measure, look)).reverse()],
    hooks: {
      drawAxes: [(plot) => shadeIncomplete(plot, scene())],
      draw: [(plot) => drawMarks(plot, scene())],
      setCursor: [(plot) => scene().onCursor(plot.cursor.idx ?? undefined)],
      setSelect: [select],
    },
  };
  return new uPlot(options, plotData(look, scene()), parent);
}
