import DOMPurify from "dompurify";
import type { Attachment } from "postal-mime";

/** The frame's sandbox and this policy hold even if the sanitizer misses something. */
const PROLOGUE = `<!doctype html>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">
<title>Message</title>
<style>body { font: 14px/1.5 system-ui, sans-serif; overflow-wrap: anywhere } img { max-width: 100% } a { text-decoration: underline }</style>`;

const RASTER = /^image\/(png|jpeg|gif|webp|avif|bmp)$/;
const CSS_RESOURCE = /@import[^;]*;?|url\([^)]*\)?/gi;
/** A message can refer to one large image thousands of times. */
const INLINE_BYTES_MAX = 20 << 20;

export interface SafeHtml {
  /** Only for the `srcdoc` of a frame with an empty `sandbox`. */
  document: string;
  text: string;
  links: string[];
  blockedImages: number;
}

function dataUrl({ mimeType, content }: Attachment): string {
  const octets = new Uint8Array(content as ArrayBuffer);
  let binary = "";
  for (let at = 0; at < octets.length; at += 8192)
    binary += String.fromCharCode(...octets.subarray(at, at + 8192));
  return `data:${mimeType};base64,${btoa(binary)}`;
}

/** Embeds the message's own images, and returns the number of others. */
function embedImages(root: Element, attachments: Attachment[]): number {
  const own = new Map(
    attachments
      .filter(({ contentId, mimeType }) => contentId && RASTER.test(mimeType))
      .map((one) => [`cid:${one.contentId?.replace(/^<|>$/g, "")}`.toLowerCase(), dataUrl(one)]),
  );
  let room = INLINE_BYTES_MAX;
  let blocked = 0;
  for (const element of root.querySelectorAll("[src]")) {
    const source = element.getAttribute("src") ?? "";
    const url = source.startsWith("data:image/")
      ? source
      : own.get(source.toLowerCase().replace("%40", "@"));
    room -= url?.length ?? 0;
    if (url && room >= 0) {
      element.setAttribute("src", url);
    } else {
      element.removeAttribute("src");
      blocked++;
    }
  }
  return blocked;
}

export function safeHtml(html: string, attachments: Attachment[]): SafeHtml {
  // The nodes stay in a document that neither loads nor runs anything.
  const root = DOMPurify.sanitize(html, {
    USE_PROFILES: { html: true },
    FORBID_TAGS: [
      "form",
      "input",
      "button",
      "select",
      "textarea",
      "audio",
      "video",
      "source",
      "track",
      "template",
    ],
    FORBID_ATTR: ["srcset", "background", "poster", "action"],
    WHOLE_DOCUMENT: true,
    RETURN_DOM: true,
  }) as Element;
  const links = new Set<string>();
  for (const element of root.querySelectorAll("[href]")) {
    links.add(element.getAttribute("href") ?? "");
    element.removeAttribute("href");
  }
  // The replacement is not empty, so that it cannot join its neighbours to a tag.
  const local = (css: string | null) =>
    (css ?? "").replace(CSS_RESOURCE, (found) => (found.startsWith("@") ? " " : " none "));
  for (const element of root.querySelectorAll("[style]"))
    element.setAttribute("style", local(element.getAttribute("style")));
  for (const sheet of root.querySelectorAll("style")) sheet.textContent = local(sheet.textContent);
  const blockedImages = embedImages(root, attachments);
  const document = PROLOGUE + root.outerHTML;
  for (const hidden of root.querySelectorAll("style, title")) hidden.remove();
  for (const block of root.querySelectorAll("p, div, br, tr, li, h1, h2, h3")) block.after("\n");
  const text = (root.textContent ?? "").replace(/\n\s+/g, "\n\n").trim();
  return { document, text, links: [...links].filter(Boolean), blockedImages };
}
