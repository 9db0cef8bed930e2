// Current and recent mailings: a card for each, with its counters and a progress chart.

import { at, commandLine, drawn, each, element, say, showCommand } from "./parts.js";
import { count, numberOf, time, timeOf } from "./words.js";

const WIDTH = 1000;
const HEIGHT = 100;
const OUTCOMES = [
  ["waiting", "Waiting"], ["delivered", "Delivered"], ["bounced", "Bounced"], ["expired", "Expired"],
  ["suppressed", "Suppressed"], ["cancelled", "Cancelled"], ["late_bounces", "Late bounces"],
  ["complaints", "Complaints"], ["unsubscribes", "Unsubscribes"],
];
const RECEIVER_COLUMNS = ["Receiver", "Waiting", "Delivered", "Failed", "Last deferral"];
const FAILURE_COLUMNS = ["Failure", "Recipients", "Example"];

export function showMailings(mailings, now) {
  at("mailings-section").hidden = mailings.length === 0;
  each(at("mailings"), mailings, ({ id }) => id, makeCard, (card, one) => showCard(card, one, now));
}

// The first column names a row, the last one holds a remote's text, and those between are figures.
const kindOf = (columns, i) => (i === 0 ? "subject" : i < columns.length - 1 ? "number" : "answer");

function makeTable(className, columns) {
  const heads = columns.map((column, i) => {
    const head = element("th", kindOf(columns, i), column);
    head.scope = "col";
    return head;
  });
  const table = element("table", "", element("thead", "", element("tr", "", ...heads)), element("tbody", ""));
  const region = element("div", `scroll ${className}`, table);
  region.tabIndex = 0;
  return region;
}

function showTable(region, columns, rows) {
  region.hidden = rows.length === 0;
  const make = () => element("tr", "", ...columns.map((_, i) => element("td", kindOf(columns, i))));
  each(region.querySelector("tbody"), rows, ([name]) => name, make,
    (row, values) => values.forEach((value, i) => say(row.cells[i], value || "\u2013")));
}

function makeCard() {
  const picture = drawn("svg",
    { role: "img", class: "chart", preserveAspectRatio: "none", viewBox: `0 0 ${WIDTH} ${HEIGHT}` },
    drawn("path", { class: "failed" }), drawn("path", { class: "bars" }));
  const key = (className, name) => element("span", `key ${className}`, name);
  return element("li", "card mailing",
    element("h3", "", element("span", "subject"), element("span", "soft phase")),
    element("p", "soft origin answer"),
    element("div", "columns",
      element("div", "", element("p", "big"), element("dl", "facts")),
      element("div", "progress", picture,
        element("p", "axis", element("span", "from"),
          element("span", "", key("delivered", "delivered"), key("failed", "not delivered")),
          element("span", "to")))),
    element("ul", "reasons"),
    element("details", "", element("summary", "", "Receivers and failures"),
      makeTable("receivers", RECEIVER_COLUMNS), makeTable("failures", FAILURE_COLUMNS), commandLine()));
}

function showCard(card, mailing, now) {
  const part = (selector) => card.querySelector(selector);
  const counts = mailing.counts || {};
  const accepted = numberOf(counts.accepted);
  const start = timeOf(mailing.start_at);
  say(part("h3 .subject"), mailing.name || mailing.subject || mailing.id);
  say(part(".phase"), mailing.state === "scheduled" && start ? `scheduled for ${time(start)}` : mailing.state);
  say(part(".origin"), [mailing.from && `from ${mailing.from}`, mailing.user && `user ${mailing.user}`,
    `stream ${mailing.stream}`].filter(Boolean).join(", "));
  say(part(".big"), `${count(accepted - numberOf(counts.waiting))} of ${count(accepted)}`);
  each(part(".facts"), OUTCOMES.filter(([name]) => numberOf(counts[name]) > 0), ([name]) => name,
    ([, title]) => element("div", "", element("dt", "", title), element("dd", "")),
    (fact, [name]) => say(fact.lastChild, count(counts[name])));
  showProgress(part(".progress"), mailing, now);
  each(part(".reasons"), mailing.waiting_reasons || [], (text) => text, () => element("li", "answer"),
    (item, text) => say(item, `Waiting: ${text}`));
  showTable(part(".receivers"), RECEIVER_COLUMNS, (mailing.receivers || []).map((one) => [
    one.destination || "others", count(one.waiting), count(one.delivered), count(one.failed), one.last_deferral]));
  showTable(part(".failures"), FAILURE_COLUMNS,
    (mailing.failure_reasons || []).map((one) => [one.reason, count(one.recipients), one.example]));
  showCommand(part(".command"), `holdfast mailing status ${mailing.id}`);
}

// Recipients that have ended, over time. The top of the chart is all accepted recipients.
function showProgress(parent, { progress = [], counts = {} }, now) {
  parent.hidden = progress.length === 0;
  if (parent.hidden) return;
  const points = progress.map((point) =>
    ({ at: timeOf(point.at), delivered: numberOf(point.delivered), failed: numberOf(point.failed) }));
  const open = numberOf(counts.waiting) > 0;
  if (open && now > points.at(-1).at) points.push({ ...points.at(-1), at: now });
  const [first, last] = [points[0], points.at(-1)];
  const x = (point) => ((WIDTH * (point.at - first.at)) / Math.max(1, last.at - first.at)).toFixed(1);
  const y = (value) => (HEIGHT - (HEIGHT * value) / Math.max(1, numberOf(counts.accepted))).toFixed(1);
  const area = (valueOf) =>
    `M0 ${HEIGHT}${points.map((point) => `L${x(point)} ${y(valueOf(point))}`).join("")}V${HEIGHT}z`;
  parent.querySelector("path.failed").setAttribute("d", area((point) => point.delivered + point.failed));
  parent.querySelector("path.bars").setAttribute("d", area((point) => point.delivered));
  parent.querySelector(".chart").setAttribute("aria-label",
    `Since ${time(first.at)}: ${count(last.delivered)} delivered and ${count(last.failed)} not delivered, ` +
    `of ${count(counts.accepted)} recipients`);
  say(parent.querySelector(".from"), time(first.at));
  say(parent.querySelector(".to"), open ? "now" : time(last.at));
}
