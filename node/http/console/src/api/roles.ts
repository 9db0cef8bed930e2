import { type DescMethod, getOption } from "@bufbuild/protobuf";
import { AccessRole, role } from "@proto/access_pb";

/** Each includes those before it. The enum's numbers are not in this order. */
const RANKS = [AccessRole.VIEWER, AccessRole.HELPDESK, AccessRole.OPERATOR];

export const requiredRole = (method: DescMethod): AccessRole => getOption(method, role);

export const roleName = (value: AccessRole): string =>
  AccessRole[value]?.toLowerCase() ?? "unknown";

/** Only decides what is offered: the node checks every call. True without a method. */
export function mayCall(held: AccessRole | undefined, method: DescMethod | undefined): boolean {
  if (!method) return true;
  const required = RANKS.indexOf(requiredRole(method));
  return held !== undefined && required >= 0 && RANKS.indexOf(held) >= required;
}
