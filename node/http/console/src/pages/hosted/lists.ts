import { Hosted, type HostedProblem } from "@proto/hosted_pb";
import { stream } from "@/api";

/** One of the two lists of a domain. */
export interface ListName {
  domain: string;
  aliases: boolean;
}

export interface Entry {
  /** "@domain" for the catch-all. */
  address: string;
  targets: string[];
}

export async function readEntries(
  { domain, aliases }: ListName,
  filter: { contains?: string; entriesMax?: number } = {},
  signal?: AbortSignal,
) {
  const entries: Entry[] = [];
  const request = { domains: [domain], aliases, ...filter };
  for await (const part of stream(Hosted.method.recipientsExport, request, {
    signal,
    timeoutMs: 60_000,
  })) {
    for (const name of part.localParts) entries.push({ address: `${name}@${domain}`, targets: [] });
    for (const { localPart, targets } of part.aliases)
      entries.push({ address: `${localPart}@${domain}`, targets });
  }
  return entries;
}

/** A line of a file that an upload reads. There, "#" and "|" have a meaning outside quotes. */
export function fileLine({ address, targets }: Entry): string {
  const key = address.replace(/^[^"@]*[#|][^"@]*(?=@)/, '"$&"');
  return `${`${key} ${targets.join(", ")}`.trimEnd()}\n`;
}

export const problemText = ({ line, detail, text }: HostedProblem) =>
  `${line ? `Line ${line}: ` : ""}${detail?.text ?? text}`;
