import { Code, ConnectError } from "@connectrpc/connect";

/** Codes that prove that a change was not made. A lost connection or a proxy gives others. */
const REFUSALS = new Set([
  Code.InvalidArgument,
  Code.NotFound,
  Code.AlreadyExists,
  Code.PermissionDenied,
  Code.ResourceExhausted,
  Code.FailedPrecondition,
  Code.Aborted,
  Code.OutOfRange,
  Code.Unimplemented,
  Code.Unauthenticated,
]);

export function isRefusal(error: unknown): boolean {
  return error instanceof ConnectError && REFUSALS.has(error.code);
}

export function hasCode(error: unknown, code: Code): boolean {
  return error instanceof ConnectError && error.code === code;
}

/** The node, or the proxy before it, could not be reached. */
export function isUnreachable(error: unknown): boolean {
  if (!(error instanceof ConnectError)) return false;
  return error.cause instanceof TypeError || /^HTTP 50[234]$/.test(error.rawMessage);
}

/** A change that may or may not have been made. */
export class OutcomeUnknown extends Error {}

export function errorText(error: unknown): string {
  if (isUnreachable(error)) return "The node does not answer.";
  if (error instanceof ConnectError) return error.rawMessage || Code[error.code];
  return error instanceof Error ? error.message : String(error);
}
