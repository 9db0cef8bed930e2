import type { MessageInitShape } from "@bufbuild/protobuf";
import { Kept, type KeptSelectionSchema } from "@proto/kept_pb";
import { Looks } from "@proto/looks_pb";
import PostalMime, { type Email } from "postal-mime";
import { stream } from "@/api";

export const PREVIEW_BYTES_MAX = 10 << 20;
const SOURCE_BYTES_MAX = 256 << 10;

export interface Source {
  id: string;
  /** Absent for a queued message. */
  kept?: MessageInitShape<typeof KeptSelectionSchema>;
}

export interface Content {
  size: number;
  header: string;
  /** The beginning of the message, as text. */
  source: string;
  /** Absent if the message is too large. */
  raw?: ArrayBuffer;
  /** Absent if it is too large or malformed. */
  mail?: Email;
}

/** Of a message that is larger than `limit`, it reads only the beginning. */
export async function fetchRaw({ id, kept }: Source, limit: number, signal?: AbortSignal) {
  const options = { signal, timeoutMs: 300_000 };
  const parts = kept
    ? stream(Kept.method.queueExport, { selection: kept, single: true }, options)
    : stream(Looks.method.queueCat, { queueId: id, body: true }, options);
  const pieces: Uint8Array[] = [];
  let size = 0;
  let received = 0;
  for await (const part of parts) {
    if ("unreadable" in part && part.unreadable) throw new Error(part.unreadable);
    pieces.push(part.content);
    received += part.content.length;
    size = Math.max(size, received, Number(part.messageBytes));
    if (size > limit && received >= SOURCE_BYTES_MAX) break;
  }
  return { size, raw: await new Blob(pieces as BlobPart[]).arrayBuffer() };
}

export async function fetchContent(from: Source, signal: AbortSignal): Promise<Content> {
  const { size, raw } = await fetchRaw(from, PREVIEW_BYTES_MAX, signal);
  return parseContent(raw, size);
}

/** `size` is that of the whole message, if `raw` is only its beginning. */
export async function parseContent(raw: ArrayBuffer, size = raw.byteLength): Promise<Content> {
  const source = new TextDecoder().decode(raw.slice(0, SOURCE_BYTES_MAX));
  const [header = ""] = source.split(/\r?\n\r?\n/, 1);
  if (size > PREVIEW_BYTES_MAX) return { size, header, source };
  const mail = await PostalMime.parse(raw).catch(() => undefined);
  const readable = mail?.text || mail?.html || mail?.attachments.length;
  return { size, header, source, raw, mail: readable ? mail : undefined };
}
