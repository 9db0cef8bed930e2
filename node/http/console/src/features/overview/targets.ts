import { type Concern, ConcernTarget_Kind as Kind } from "@proto/overview_pb";
import { href, to } from "@/lib";

/** The view in which a concern can be resolved. */
export function viewOfConcern({ target, check }: Concern): [label: string, route: string] {
  const { kind = Kind.KIND_UNSET, name = "" } = target ?? {};
  const doctor: [string, string] = ["Diagnose", href("doctor")];
  if (check && kind !== Kind.SENDING_DOMAIN) return doctor;
  const remedies: Record<Kind, [string, string]> = {
    [Kind.KIND_UNSET]: doctor,
    [Kind.CLUSTER]: ["Show cluster", href("cluster")],
    [Kind.NODE]: ["Show node", href("cluster", { node: name })],
    [Kind.DESTINATION]: ["Explain", to.destination(name)],
    [Kind.NEXT_HOP]: ["Show mail", to.queue({ "next-hop": name })],
    [Kind.QUEUE]: ["Show queue", to.queue()],
    [Kind.HELD_MAIL]: ["Review", to.queue({ state: "held" })],
    [Kind.IN_DOUBT_MAIL]: ["Review", to.queue({ state: "in-doubt" })],
    [Kind.DEAD_LETTERS]: ["Recover", href("dead-letters")],
    [Kind.PAUSE]: ["Show pause", href("destinations")],
    [Kind.AUTOMATIC_ACTION]: ["Show action", href("actions")],
    [Kind.PRIMARY]: ["Show domains", href("hosted", name ? { primary: name } : { down: 1 })],
    [Kind.SENDING_DOMAIN]: ["Fix DNS", to.sendingDomain(name)],
    [Kind.USER]: ["Show user", to.sender(name)],
    [Kind.SECRET]: ["Show secrets", href("settings", { tab: "secrets" })],
    [Kind.STREAM]: ["Show streams", href("settings", { tab: "streams" })],
    [Kind.CERTIFICATE]: doctor,
    [Kind.HOSTED_DOMAIN]: name ? ["Show domain", to.hostedDomain(name)] : doctor,
  };
  // A newer node may know more kinds.
  return remedies[kind] ?? doctor;
}
