// Dashboard components. Text comes from untrusted mail and servers, so it only enters text nodes.

const SVG = "http://www.w3.org/2000/svg";

export const at = (id) => document.getElementById(id);

export function element(tag, className, ...children) {
  const made = document.createElement(tag);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

export function drawn(tag, attributes, ...children) {
  const made = document.createElementNS(SVG, tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

// These would reorder the rest of the line.
const BIDI_CONTROLS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

// Touches the page only if something changed: a selection stays, and a screen reader stays silent.
export function say(part, raw) {
  const text = (raw || "").replace(BIDI_CONTROLS, "?");
  if (part.textContent !== text) part.textContent = text;
  part.hidden = !text;
}

// One child for each item. A child stays the same one as long as its key does, with its focus.
export function each(parent, items, keyOf, make, show) {
  const keyed = new Map();
  for (const item of items) {
    let key = keyOf(item);
    while (keyed.has(key)) key += "'";
    keyed.set(key, item);
  }
  const known = new Map();
  for (const child of [...parent.children]) {
    if (keyed.has(child.dataset.key)) known.set(child.dataset.key, child);
    else child.remove();
  }
  let place = parent.firstElementChild;
  for (const [key, item] of keyed) {
    const child = known.get(key) || make(item);
    child.dataset.key = key;
    show(child, item);
    if (child === place) place = place.nextElementSibling;
    else parent.insertBefore(child, place);
  }
}

const MOODS = {
  WELL: { name: "well", word: "OK" },
  ATTENTION: { name: "attention", word: "Warning" },
  TROUBLE: { name: "trouble", word: "Critical" },
};
export const moodOf = (mood) => MOODS[mood] || { name: "unset", word: "" };

// An icon, and a word for screen readers, so that nothing depends on colour.
export function moodMark() {
  const shape = drawn("svg", { class: "shape", "aria-hidden": "true" }, drawn("use", {}));
  return element("span", "mark", shape, element("span", "unseen"));
}
export function showMood(mark, mood) {
  const { name, word } = moodOf(mood);
  mark.dataset.mood = name;
  mark.querySelector("use").setAttribute("href", `#shape-${name}`);
  say(mark.querySelector(".unseen"), word && `${word}: `);
}

// Invisible characters could make a command do something else than what it looks like.
const UNSEEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

// A command and a button that copies it.
export function commandLine() {
  const code = element("code", "");
  const copy = element("button", "", "Copy");
  copy.type = "button";
  copy.addEventListener("click", () => copyText(code));
  return element("div", "command", code, copy);
}
export function showCommand(line, command) {
  const text = (command || "").replace(UNSEEN, "");
  say(line.querySelector("code"), text);
  line.querySelector("button").setAttribute("aria-label", `Copy: ${text}`);
  line.hidden = !text;
}

async function copyText(code) {
  let copied = false;
  try {
    await navigator.clipboard.writeText(code.textContent);
    copied = true;
  } catch {
    // Browsers have no clipboard for pages over plain HTTP from another machine.
    getSelection().selectAllChildren(code);
    copied = document.execCommand("copy");
  }
  const said = at("said");
  said.textContent = "";
  said.textContent = copied ? "Copied." : "Selected: copy it with your keyboard.";
  said.classList.add("shown");
  clearTimeout(said.ending);
  said.ending = setTimeout(() => said.classList.remove("shown"), 2500);
}

// Shows a node's error text. Lines that begin with two spaces are commands.
export function showLines(parent, text) {
  if (parent.said === text) return;
  parent.said = text;
  const parts = text.split("\n").filter((line) => line.trim()).map((line) => {
    if (!line.startsWith("  ")) return element("p", "", line);
    const command = commandLine();
    showCommand(command, line.trim());
    return command;
  });
  parent.replaceChildren(...parts);
  parent.hidden = parts.length === 0;
}
