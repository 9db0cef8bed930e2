// Traffic of the last 24 hours: a chart for each outcome, and a table.

import { at, drawn, each, element, say } from "./parts.js";
import { count, duration, numberOf, time, timeOf } from "./words.js";

const KINDS = [
  { name: "accepted", title: "Accepted", unit: "messages" },
  { name: "delivered", title: "Delivered", unit: "recipients" },
  { name: "deferred", title: "Deferred", unit: "recipients" },
  { name: "bounced", title: "Bounced", unit: "recipients" },
];
const HEIGHT = 40;

const sum = (values) => values.reduce((total, value) => total + value, 0);

// [[first, last], ...] of consecutive steps.
function spansOf(steps) {
  const spans = [];
  for (const step of steps) {
    const last = spans[spans.length - 1];
    if (last && last[1] === step - 1) last[1] = step;
    else spans.push([step, step]);
  }
  return spans;
}

export function showDay(day) {
  const lists = KINDS.map(({ name }) => (day?.[name] || []).map(Number));
  const length = Math.max(...lists.map((list) => list.length));
  const known = length > (day?.missing || []).length || lists.some((list) => sum(list) > 0);
  const steps = known ? length : 0;
  at("no-day").hidden = steps > 0;
  at("charts").hidden = steps === 0;
  at("day-details").hidden = steps === 0;
  if (steps === 0) return;
  const begins = timeOf(day.begins);
  const seconds = numberOf(day.step_seconds);
  const timeAt = (step) => new Date(begins.getTime() + step * seconds * 1000);
  const missing = spansOf((day.missing || []).map(Number));
  const span = { steps, seconds, timeAt, missing };
  each(at("charts"), KINDS, ({ name }) => name, makeChart, (chart, kind) => {
    showChart(chart, kind, lists[KINDS.indexOf(kind)], span);
  });
  showHours(day, span);
}

function makeChart({ title }) {
  const picture = drawn("svg", { role: "img", class: "chart", preserveAspectRatio: "none" },
    drawn("g", { class: "missing" }), drawn("path", { class: "bars" }));
  return element("li", "card",
    element("h3", "", title),
    element("p", "big"),
    picture,
    element("p", "axis", element("span", ""), element("span", "")),
    element("p", "soft most"),
    element("p", "soft gaps"));
}

function showChart(chart, { title, unit }, values, { steps, seconds, timeAt, missing }) {
  const total = count(sum(values));
  const most = Math.max(0, ...values);
  const peak = most === 0 ? "" :
    `Peak: ${count(most)} in ${duration(seconds)}, at ${time(timeAt(values.indexOf(most)))}.`;
  const gaps = missing.length === 0 ? "" :
    `No data (grey): ${missing.map(([first, last]) =>
      `${time(timeAt(first))} to ${time(timeAt(last + 1))}`).join(", ")}.`;
  say(chart.querySelector(".big"), total);
  say(chart.querySelector(".most"), peak || `No ${unit}.`);
  say(chart.querySelector(".gaps"), gaps);
  const [from, to] = chart.querySelectorAll(".axis span");
  say(from, `${count(Math.round((steps * seconds) / 3600))} h ago`);
  say(to, "now");
  const picture = chart.querySelector(".chart");
  picture.setAttribute("viewBox", `0 0 ${steps} ${HEIGHT}`);
  picture.setAttribute("aria-label", `${title}: ${total} ${unit} since ${time(timeAt(0))}`);
  picture.querySelector(".bars").setAttribute("d", values.map((value, step) => {
    if (value === 0) return "";
    // Keep the smallest bars visible.
    const top = HEIGHT - Math.max(1.5, (value / most) * HEIGHT);
    return `M${step} ${HEIGHT}V${top.toFixed(1)}h1V${HEIGHT}z`;
  }).join(""));
  each(picture.querySelector(".missing"), missing, String, () => drawn("rect", {}),
    (rect, [first, last]) => {
      const place = { x: first, y: 0, width: last - first + 1, height: HEIGHT };
      for (const [name, value] of Object.entries(place)) rect.setAttribute(name, value);
    });
}

function showHours(day, { steps, timeAt, missing }) {
  const hours = new Map();
  for (let step = 0; step < steps; ++step) {
    const hour = Math.floor(timeAt(step).getTime() / 3600000);
    if (!hours.has(hour)) hours.set(hour, { first: step, counts: KINDS.map(() => 0), whole: true });
    const row = hours.get(hour);
    KINDS.forEach(({ name }, i) => { row.counts[i] += numberOf(day[name]?.[step]); });
    if (missing.some(([from, to]) => from <= step && step <= to)) row.whole = false;
  }
  const make = () => {
    const from = element("th", "");
    from.scope = "row";
    return element("tr", "", from, ...KINDS.map(() => element("td", "number")));
  };
  // The latest hour first.
  each(at("hours").tBodies[0], [...hours].reverse(), ([hour]) => String(hour), make,
    (row, [, { first, counts, whole }]) => {
      say(row.cells[0], time(timeAt(first)) + (whole ? "" : ", incomplete"));
      counts.forEach((value, i) => say(row.cells[i + 1], count(value)));
    });
}
