/** Characters that are invisible or reorder their neighbours. Tabs, line ends and joiners are not. */
const HIDDEN = /(?![\t\n\r])[\p{Cc}\p{Bidi_Control}\u200b\u2060\ufeff]/gu;

/** Replaces hidden characters by their code, as in "<U+202E>". */
export function visible(text: string): string {
  return text.replace(
    HIDDEN,
    (character) => `<U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}>`,
  );
}

/** "unknown_recipient" becomes "Unknown recipient". */
export function label(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1).toLowerCase().replaceAll("_", " ");
}

/** "next_hop" and "next-hop" become "nextHop". */
export const camelCase = (name: string) =>
  name.replace(/[_-](.)/g, (_, letter: string) => letter.toUpperCase());

/** Splits a typed or pasted list at commas and white space. */
export function splitList(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}
