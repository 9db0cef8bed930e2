/** The mail that a pause stops, by the names of the CLI's options. */
export type Scope = Partial<
  Record<"destination" | "next-hop" | "sender" | "user" | "source", string>
>;

function placeText({ destination, "next-hop": nextHop }: Scope): string {
  if (nextHop) return nextHop;
  if (destination?.startsWith(".")) return `all subdomains of ${destination.slice(1)}`;
  return destination === "*" ? "" : (destination ?? "");
}

/** "all mail", "big.example", "next hop mx.example", "mail from ann@shop.example to big.example". */
export function scopeText(scope: Scope): string {
  const { sender, user, source } = scope;
  const place = placeText(scope);
  if (source) return `${source} at ${place || "all destinations"}`;
  const from = sender || (user && `user ${user}`);
  if (from) return `mail from ${from}${place && ` to ${place}`}`;
  return scope["next-hop"] ? `next hop ${place}` : place || "all mail";
}
