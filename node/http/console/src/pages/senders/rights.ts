import type { UserRights } from "@proto/users_pb";
import { splitList } from "@/lib/text";

const MEBIBYTE = 1 << 20;

export type RightsText = Record<
  "senders" | "networks" | "contact" | "limit" | "size" | "connections",
  string
>;

export function rightsText(rights?: UserRights): RightsText {
  return {
    senders: rights?.senders.join(", ") ?? "",
    networks: rights?.networks.join(", ") ?? "",
    contact: rights?.contact ?? "",
    limit: rights?.limit ?? "",
    size: String(Number(rights?.messageBytesMax ?? 0) / MEBIBYTE || ""),
    connections: String(rights?.connectionsMax || ""),
  };
}

/** Only what was edited, so that somebody else's change to another field stays. */
export function rightsChange(before: RightsText, after: RightsText) {
  const edited = <T>(key: keyof RightsText, parse: (text: string) => T) =>
    before[key] === after[key] ? undefined : parse(after[key]);
  const rights = {
    senders: edited("senders", splitList),
    networks: edited("networks", splitList),
    contact: edited("contact", String),
    limit: edited("limit", (text) => text || "none"),
    messageBytesMax: edited("size", (text) =>
      BigInt(/^\d{1,4}(\.\d+)?$/.test(text) ? Math.ceil(Number(text) * MEBIBYTE) : 0),
    ),
    connectionsMax: edited("connections", Number),
  };
  return {
    rights,
    anySender: rights.senders?.length === 0,
    anyNetwork: rights.networks?.length === 0,
  };
}

/** The same as options of `holdfast user add` and `holdfast user change`. */
export function rightsOptions({ rights, anySender, anyNetwork }: ReturnType<typeof rightsChange>) {
  return {
    senders: rights.senders,
    networks: rights.networks,
    contact: rights.contact,
    "rate-limit": rights.limit,
    "message-bytes-max": rights.messageBytesMax,
    "connections-max": rights.connectionsMax,
    "any-sender": anySender,
    "any-network": anyNetwork,
  };
}
