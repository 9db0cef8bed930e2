// Turns a page of docs into HTML. Markup in the page becomes text, and no link leaves the manual
// except to a web address.
import MarkdownIt, { type Token } from "markdown-it";
import { to } from "@/lib/routes";

/** Whether the node serves this path below docs: see //:console_manual. */
export const isManualPage = (path: string) => /^(?!development\/)([\w-]+\/)*[\w-]+\.md$/.test(path);

/** The route for a link in `page`. Nothing if the node does not have its target. */
function routeOf(link: string, page: string): string | undefined {
  const { pathname, hash } = new URL(link, `file:///docs/${page}`);
  const path = pathname.replace(/^\/docs\//, "");
  return isManualPage(path) ? to.manual(path, decodeURIComponent(hash.slice(1))) : undefined;
}

/** Gives each heading the anchor that it has on GitHub, as ops/docs/hooks.py does. */
function anchorMaker() {
  const seen = new Map<string, number>();
  return (heading: string) => {
    const slug = heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_\- ]/gu, "")
      .replaceAll(" ", "-");
    const earlier = seen.get(slug) ?? 0;
    seen.set(slug, earlier + 1);
    return earlier ? `${slug}-${earlier}` : slug;
  };
}

/** The library's rules, except where they would pass on HTML, load an image or widen the page. */
function newParser() {
  // HTML is recognized only so that comments can be dropped. The reference has <br> in tables.
  const parser = new MarkdownIt({ html: true });
  const { escapeHtml } = parser.utils;
  const inert = (html = "") =>
    html === "<br>" ? html : escapeHtml(html.replace(/<!--.*?-->/gs, ""));
  const { rules } = parser.renderer;
  rules.html_block = rules.html_inline = (tokens, at) => inert(tokens[at]?.content);
  rules.image = (tokens, at) => escapeHtml(tokens[at]?.content ?? "");
  // The keyboard must reach what scrolls.
  rules.fence = rules.code_block = (tokens, at) =>
    `<pre tabindex="0">${escapeHtml(tokens[at]?.content ?? "")}</pre>`;
  rules.table_open = () => '<div class="manual-table" tabindex="0"><table>';
  rules.table_close = () => "</table></div>";
  return parser;
}

const parser = newParser();

function resolveLinks(inline: Token[], page: string) {
  let isDropped = false;
  for (const token of inline) {
    if (token.type === "link_close") token.hidden = isDropped;
    if (token.type !== "link_open") continue;
    const link = String(token.attrGet("href") ?? "");
    const isWeb = /^https?:\/\//.test(link);
    const route = isWeb ? link : routeOf(link, page);
    token.hidden = isDropped = !route;
    token.attrSet("href", route ?? "");
    if (isWeb) token.attrs?.push(["target", "_blank"], ["rel", "noreferrer"]);
  }
}

/** `html` lacks the first heading, which is the `title`. Headings have a `data-anchor`. */
export function renderPage(markdown: string, page: string): { title: string; html: string } {
  const tokens = parser.parse(markdown, {});
  const textOf = (token?: Token) => token?.children?.map(({ content }) => content).join("") ?? "";
  const anchorOf = anchorMaker();
  for (const [at, token] of tokens.entries()) {
    if (token.type === "heading_open")
      token.attrSet("data-anchor", anchorOf(textOf(tokens[at + 1])));
    resolveLinks(token.children ?? [], page);
  }
  const title = tokens[0]?.tag === "h1" ? textOf(tokens.splice(0, 3)[1]) : page;
  return { title, html: parser.renderer.render(tokens, parser.options, {}) };
}
