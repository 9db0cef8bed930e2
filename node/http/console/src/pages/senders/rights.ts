import type { UserRights } from "@proto/users_pb";
import { splitList } from "@/lib/text";

const MEBIBYTE = 1 << 20;
export const SIZE_MAX = 9999;

export type RightsText = ReturnType<typeof rightsText>;

export function rightsText(rights?: UserRights) {
  return {
    senders: rights?.senders.join(", ") ?? "",
    networks: rights?.networks.join(", ") ?? "",
    contact: rights?.contact ?? "",
    limit: rights?.limit ?? "",
    size: Number(rights?.messageBytesMax ?? 0) / MEBIBYTE || undefined,
    connections: rights?.connectionsMax || undefined,
  };
}

/** Only what was edited, so that somebody else's change to another field stays. */
export function rightsChange(before: RightsText, after: RightsText) {
  const edited = <K extends keyof RightsText, T>(key: K, parse: (value: RightsText[K]) => T) =>
    before[key] === after[key] ? undefined : parse(after[key]);
  const rights = {
    senders: edited("senders", splitList),
    networks: edited("networks", splitList),
    contact: edited("contact", String),
    limit: edited("limit", (text) => text || "none"),
    messageBytesMax: edited("size", (size = 0) =>
      BigInt(Math.ceil(Math.min(Math.max(size, 0), SIZE_MAX) * MEBIBYTE)),
    ),
    connectionsMax: edited("connections", (connections = 0) => connections),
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
