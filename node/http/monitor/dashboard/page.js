// Polls this node for the overview and shows it. Failures are reported on the page, with the age of
// the data that is still shown.

import { showDay } from "./day.js";
import { showMailings } from "./mailings.js";
import {
  at, commandLine, each, element, moodMark, moodOf, say, showCommand, showLines, showMood,
} from "./parts.js";
import {
  bytes, count, duration, numberOf, rate, secondsBetween, time, timeOf, timeWithSeconds,
} from "./words.js";

const EVERY_MS = 5000;
const PATIENCE_MS = 10000;
// The browser may be asking for a password meanwhile, and people need time to type it.
const GIVE_UP_MS = 60000;
// After access was denied.
const RARELY_MS = 30000;
// While the node reads its queue, which it does only on request.
const SOON_MS = 1000;

// The last figures, and when they came by the browser's own clock, which may differ from the node's.
let shown = null;
let came = 0;
let next = 0;
let asking = false;

async function ask() {
  const stop = new AbortController();
  const timers = [setTimeout(() => stop.abort(), GIVE_UP_MS), setTimeout(() => {
    if (shown !== null) showSilence({ status: 0, text: "" });
  }, PATIENCE_MS)];
  try {
    const response = await fetch("overview.json", { cache: "no-store", signal: stop.signal });
    if (response.ok) return { overview: await response.json() };
    // A proxy's error pages are not shown.
    const ours = (response.headers.get("Content-Type") || "").startsWith("text/plain");
    const wait = Number(response.headers.get("Retry-After")) * 1000;
    return { status: response.status, text: ours ? await response.text() : "", wait };
  } catch {
    return { status: 0, text: "", wait: 0 };
  } finally {
    timers.forEach(clearTimeout);
  }
}

async function refresh() {
  if (asking) return;
  asking = true;
  clearTimeout(next);
  const answer = await ask();
  asking = false;
  let pause = EVERY_MS;
  if (answer.overview && moodOf(answer.overview.mood).name === "unset") {
    showReading(answer.overview.headline);
    pause = SOON_MS;
  } else if (answer.overview) {
    shown = answer.overview;
    came = performance.now();
    showOverview(shown);
  } else if ([401, 403, 429].includes(answer.status)) {
    showClosed(answer);
    // A browser asks for the password each time, so only the user retries.
    if (answer.status === 401) return;
    pause = Math.max(RARELY_MS, answer.wait);
  } else {
    showSilence(answer);
  }
  next = setTimeout(refresh, pause);
}

function showState(mood, headline, notice) {
  const name = moodOf(mood).name;
  at("state").dataset.mood = name;
  at("state").querySelector("use").setAttribute("href", `#shape-${name}`);
  say(at("headline"), headline);
  showLines(at("notice"), notice);
}

function showTitle(mood) {
  const begin = { ATTENTION: "(!) ", TROUBLE: "(!!) " }[mood] || "";
  const title = `${begin}${shown?.name || "Holdfast"}`;
  if (document.title !== title) document.title = title;
}

function showClosed({ status, text }) {
  shown = null;
  at("figures").hidden = true;
  say(at("taken"), "");
  showState("", status === 401 ? "Login required" : "Access denied", text);
  showTitle("");
  if (status !== 401) return;
  const button = element("button", "", "Log in");
  button.type = "button";
  button.addEventListener("click", refresh);
  at("notice").said = null;
  at("notice").append(button);
  at("notice").hidden = false;
}

const whatIsBelow = () => `The data below is from ${timeWithSeconds(timeOf(shown.at))}.`;

// The previous data stays, unless reading the queue takes long.
function showReading(headline) {
  if (shown !== null && performance.now() - came < RARELY_MS) return;
  showState("", headline, shown === null ? "" : whatIsBelow());
  document.body.classList.toggle("old", shown !== null);
}

function showSilence({ status, text }) {
  const headline = text.trim() || "This node does not answer";
  const because = status > 0 && !text ? `The proxy in front of it returned HTTP ${status}.\n` : "";
  if (shown === null) {
    showState("TROUBLE", headline, `${because}Every node serves this dashboard; try ` +
      "another one. For details, run on this node:\n  systemctl status holdfastd\n");
  } else {
    showState("TROUBLE", headline, `${because}${whatIsBelow()} Last status: ${shown.headline}\n` +
      "Every node serves this dashboard; try another one.\n");
  }
  document.body.classList.add("old");
  showTitle("TROUBLE");
}

// Beside the figures, and not announced each time.
function showAge() {
  if (shown === null) return;
  const age = (performance.now() - came) / 1000;
  const old = age > (2 * EVERY_MS) / 1000 ? `, ${duration(age)} ago` : "";
  say(at("taken"), `reported by node ${shown.node_id} at ${timeWithSeconds(timeOf(shown.at))}${old}`);
}

function showOverview(overview) {
  document.body.classList.remove("old");
  // A removed node has no figures.
  at("figures").hidden = !overview.nodes?.length;
  say(at("name"), overview.name || "Holdfast");
  const asOf = timeOf(overview.queue_as_of);
  showState(overview.mood, overview.headline, asOf === null ? "" :
    `This node has no quorum. The queue figures below are from ${time(asOf)}.`);
  showTitle(overview.mood);
  showAge();
  const now = timeOf(overview.at);
  showNow(overview, now);
  showConcerns(overview.concerns || [], now);
  showNodes(overview.nodes || []);
  showMailings(overview.mailings || [], now);
  showHosted(overview.hosted || {}, now);
  showDestinations(overview.destinations || [], now);
  showDay(overview.day);
}

const listOf = (parts) => parts.filter(Boolean).join(", ");
const some = (value, word) => (numberOf(value) ? `${count(value)} ${word}` : "");

function showNow({ waiting = {}, rate: minute = {} }, now) {
  const oldest = timeOf(waiting.oldest);
  const out = numberOf(minute.delivered);
  const bounced = numberOf(minute.bounced);
  const share = bounced ? (100 * bounced) / (out + bounced) : 0;
  // The nodes' rates cover the same period.
  const seconds = numberOf(minute.window_seconds);
  const period = seconds ? `last ${duration(seconds)}` : "";
  const tiles = [
    {
      name: "Queued messages",
      value: count(waiting.messages),
      more: listOf([some(waiting.recipients, "recipients"), some(waiting.held_messages, "held"),
        some(waiting.in_doubt_recipients, "in doubt")]),
    },
    {
      name: "Oldest",
      value: oldest ? duration(secondsBetween(oldest, now)) : "\u2013",
      more: oldest ? `since ${time(oldest)}` : "none",
    },
    { name: "In per minute", value: rate(minute.accepted), more: listOf(["accepted", period]) },
    {
      name: "Out per minute",
      value: rate(out),
      more: listOf([period, minute.deferred ? `${rate(minute.deferred)} deferred` : "",
        share ? `${rate(share)}\u00a0% bounced` : ""]),
    },
  ];
  const make = ({ name }) =>
    element("div", "card", element("dt", "", name), element("dd", "big"), element("dd", "soft"));
  each(at("now"), tiles, ({ name }) => name, make, (tile, { value, more }) => {
    say(tile.children[1], value);
    say(tile.children[2], more || "\u00a0");
  });
}

function showConcerns(concerns, now) {
  at("no-concerns").hidden = concerns.length > 0;
  const make = () => element("li", "card concern",
    element("h3", "", moodMark(), element("span", "subject"), element("span", "soft since")),
    element("p", "text"), element("p", "advice"), commandLine());
  const keyOf = ({ subject, command }) => `${subject}\n${command}`;
  each(at("concerns"), concerns, keyOf, make, (card, concern) => {
    const since = timeOf(concern.since);
    card.dataset.mood = moodOf(concern.mood).name;
    showMood(card.querySelector(".mark"), concern.mood);
    say(card.querySelector(".subject"), concern.subject);
    say(card.querySelector(".since"),
      since ? `since ${time(since)}, ${duration(secondsBetween(since, now))}` : "");
    say(card.querySelector(".text"), concern.text);
    say(card.querySelector(".advice"), concern.advice);
    showCommand(card.querySelector(".command"), concern.command);
  });
}

function showNodes(nodes) {
  const make = () => element("li", "card",
    element("h3", "", moodMark(), element("span", "subject"), element("span", "soft host")),
    element("p", "text"), element("dl", "facts"));
  each(at("nodes"), nodes, ({ node_id: id }) => String(id), make, (card, node) => {
    showMood(card.querySelector(".mark"), node.mood);
    say(card.querySelector(".subject"), `Node ${node.node_id}`);
    say(card.querySelector(".host"), node.hostname);
    say(card.querySelector(".text"), node.state);
    const known = (value) => (value === undefined || value === null ? "" : `${rate(value)}/min`);
    const load = numberOf(node.load_permille) / 10;
    // Nothing is known about a node that has sent no heartbeat.
    const facts = !node.version ? [] : [
      ["In", known(node.accepted)],
      ["Out", known(node.delivered)],
      ["Leads", `${count(node.groups_led)} group${node.groups_led === 1 ? "" : "s"}`],
      ["Load", `${rate(load)}\u00a0%${load && node.load_part ? ` (${node.load_part})` : ""}`],
      ["Disk free", numberOf(node.disk_free_bytes) ? bytes(node.disk_free_bytes) : ""],
      ["Version", node.version],
    ].filter(([, value]) => value);
    each(card.querySelector(".facts"), facts, ([name]) => name,
      ([name]) => element("div", "", element("dt", "", name), element("dd", "")),
      (fact, [, value]) => say(fact.lastChild, value));
  });
}

// On a phone each row is a card with labelled cells. Roles keep it a table there. The first cell
// names the row, the last one explains it, and those between are figures.
function makeRow(columns) {
  const cells = columns.map((column, i) => {
    const cell = element(i === 0 ? "th" : "td", i > 0 && i < columns.length - 1 ? "number" : "");
    cell.setAttribute("role", i === 0 ? "rowheader" : "cell");
    if (column) cell.dataset.column = column;
    return cell;
  });
  cells[0].scope = "row";
  cells[0].append(moodMark(), element("span", "subject"));
  cells.at(-1).append(element("span", "answer"), element("small", "meaning"));
  const row = element("tr", "", ...cells);
  row.setAttribute("role", "row");
  return row;
}

function makePrimary() {
  const row = makeRow(["", "Domains", "Down for", "Messages", "First expiry", "State"]);
  for (const cell of row.querySelectorAll(".number")) cell.append(element("span", ""), element("small", ""));
  return row;
}

function showHosted({ primaries = [], ...totals }, now) {
  at("hosted").hidden = primaries.length === 0;
  const counted = (value, one, many) => `${count(value)} ${numberOf(value) === 1 ? one : many}`;
  const cut = primaries.length < totals.primaries_total;
  say(at("hosted-totals"), `${counted(totals.domains, "domain", "domains")} at ` +
    `${counted(totals.primaries_total, "primary", "primaries")}, ${count(totals.primaries_down)} down.` +
    `${cut ? ` The first ${primaries.length} are listed.` : ""}`);
  each(at("primaries").tBodies[0], primaries, ({ primary }) => primary, makePrimary, (row, one) => {
    const since = timeOf(one.down_since);
    const expiry = timeOf(one.first_expiry);
    showMood(row.querySelector(".mark"), one.mood);
    say(row.querySelector(".subject"), one.primary);
    const figures = [
      [count(one.domains), listOf([some(one.domains_paused, "paused"), some(one.domains_over_quota, "over quota")])],
      since ? [duration(secondsBetween(since, now)), `since ${time(since)}`] : ["\u2013"],
      [count(one.waiting_messages), numberOf(one.waiting_bytes) ? bytes(one.waiting_bytes) : ""],
      expiry ? [expiry > now ? `in ${duration(secondsBetween(now, expiry))}` : "now", one.first_expiry_domain]
        : ["\u2013"],
    ];
    figures.forEach(([value, more], i) => {
      say(row.cells[i + 1].firstChild, value);
      say(row.cells[i + 1].lastChild, more);
    });
    say(row.querySelector(".answer"), one.state);
    say(row.querySelector(".meaning"), one.reason);
  });
}

function makeDestination() {
  const row = makeRow(["", "Queued", "Oldest", "Delivered", "Deferred", "Bounced", "Reason"]);
  row.cells[0].append(element("small", "paused"));
  return row;
}

function showDestinations(destinations, now) {
  at("no-destinations").hidden = destinations.length > 0;
  at("destinations").hidden = destinations.length === 0;
  const body = at("destinations").tBodies[0];
  each(body, destinations, ({ destination }) => destination, makeDestination, (row, one) => {
    const oldest = timeOf(one.oldest);
    const paused = timeOf(one.paused_until);
    const reason = one.pause_reason ? `: ${one.pause_reason}` : "";
    showMood(row.querySelector(".mark"), one.mood);
    say(row.querySelector(".subject"), one.destination);
    const end = paused && (one.pause_is_tested ? "a trial succeeds" : time(paused));
    say(row.querySelector(".paused"), paused ? `paused until ${end}${reason}` : "");
    const values = [count(one.waiting), oldest ? duration(secondsBetween(oldest, now)) : "\u2013",
      count(one.delivered), count(one.deferred), count(one.bounced)];
    values.forEach((value, i) => say(row.cells[i + 1], value));
    say(row.querySelector(".answer"), one.last_answer || "\u2013");
    say(row.querySelector(".meaning"), one.meaning);
  });
}

setInterval(showAge, 1000);
// Hidden pages are hardly ever woken up.
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && at("notice").querySelector(":scope > button") === null) refresh();
});
refresh();
