import { ConcernTarget_Kind as Kind, type OverviewResponse } from "@proto/overview_pb";

/** A primary is "returning" for as long as its refusals are checked, but has returned once no mail waits. */
export const shownState = (state: string, waiting: bigint) =>
  state === "returning" && !waiting ? "up" : state || "unknown";

/** The most urgent problem, if it is about primaries. */
export function leadingOutage({ concerns: [first] }: OverviewResponse) {
  return first?.target?.kind === Kind.PRIMARY ? first : undefined;
}
