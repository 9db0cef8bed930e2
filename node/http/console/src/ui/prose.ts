/** Typography for the node's texts. Nothing here depends on what they say. */

/** A pair of backticks that are not inside a word, where they may be part of an address. */
const QUOTED = /(?<![\p{L}\p{N}`])`(.*?)`(?![\p{L}\p{N}`@])/u;

export function quotedParts(text: string) {
  return text
    .split(QUOTED)
    .map((part, at) => ({ at, text: part, quoted: at % 2 === 1 }))
    .filter((part) => part.text);
}

/** With a capital and a full stop. A domain or an address at the start keeps its spelling. */
export function asSentence(text: string): string {
  const capital = text.replace(/^[a-z](?=[a-z]*[,:;]? )/, (letter) => letter.toUpperCase());
  return /[.!?]\s*$/.test(capital) ? capital : `${capital}.`;
}
