import { Code, ConnectError } from "@connectrpc/connect";
import { type ErrorDetail, ErrorDetailSchema } from "@proto/errors_pb";
import { camelCase } from "@/lib/text";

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

/** Wrong input that the console itself has found. `field` is the key of a form's field. */
export class FieldError extends Error {
  readonly field: string;
  constructor(field: string, text: string) {
    super(text);
    this.field = field;
  }
}

/** Absent for errors without a field or remedy. */
function detailOf(error: unknown): ErrorDetail | undefined {
  return error instanceof ConnectError ? error.findDetails(ErrorDetailSchema)[0] : undefined;
}

const nameOf = (field?: string) => (field ? camelCase(field) : undefined);

/** The request's field that is wrong, without its parents: "nextHop". */
export const fieldOf = (error: unknown) =>
  error instanceof FieldError ? error.field : nameOf(detailOf(error)?.field);

/** The boolean field with which the request would pass the check that it failed. */
export const overrideOf = (error: unknown) => nameOf(detailOf(error)?.overrideField);

export const remedyOf = (error: unknown) => detailOf(error)?.remedy;

/** Values may be in backticks: show it with `Prose`. */
export function errorText(error: unknown): string {
  if (isUnreachable(error)) return "The node does not answer.";
  if (error instanceof ConnectError) {
    return detailOf(error)?.text || error.rawMessage || Code[error.code];
  }
  return error instanceof Error ? error.message : String(error);
}
