export const inDomain = (domain: string, text: string) =>
  text.includes("@") ? text : `${text}@${domain}`;

const ENTRY = /(?:"[^"]*"|[^,;])+/g;
const WORD = /(?:"[^"]*"|\S)+/g;

/**
 * The addresses in typed or pasted text. Before an address in angle brackets, words without
 * @ are names of people. Otherwise one that stands alone is a mailbox of `domain`. An entry that is
 * neither stays whole, for the node to refuse.
 */
export function addressesIn(text: string, domain: string): string[] {
  return text.split("\n").flatMap((line) => {
    const entries = (line.match(ENTRY) ?? []).map((one) => one.trim()).filter(Boolean);
    const isAddress = (word: string) => word.includes("@");
    return entries.flatMap((entry, place) => {
      if (entry.includes("<")) return entry;
      const words = entry.match(WORD) ?? [];
      if (words.every(isAddress)) return words;
      // "Doe, Jane <jane@florist.example>"
      if (!isAddress(entry) && entries.slice(place).find(isAddress)?.includes("<")) return [];
      return words.length === 1 ? inDomain(domain, entry) : entry;
    });
  });
}
