import type {
  DescMessage,
  DescMethodServerStreaming,
  DescMethodUnary,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { QueryClient } from "@tanstack/react-query";
import { errorText, hasCode, isRefusal, OutcomeUnknown } from "./errors";

const READ_TIMEOUT_MS = 15_000;
const CHANGE_TIMEOUT_MS = 30_000;

export interface CallOptions {
  signal?: AbortSignal;
  timeoutMs?: number;
}

export const SESSION_KEY = ["session"];

export const queryClient = new QueryClient({
  defaultOptions: {
    // "always": a node on loopback answers while the browser is offline.
    queries: { retry: false, networkMode: "always", staleTime: 1000, gcTime: 60_000 },
  },
});

// The URL is relative, so that a path prefix works. The binary encoding tolerates fields that a
// newer node adds to a response.
const transport = createConnectTransport({ baseUrl: "rpc", useBinaryFormat: true });

function checkSession(error: unknown): never {
  if (hasCode(error, Code.Unauthenticated)) {
    void queryClient.refetchQueries({ queryKey: SESSION_KEY }, { cancelRefetch: false });
  }
  throw error;
}

/** Calls a method that changes nothing. */
export async function read<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I>,
  { signal, timeoutMs = READ_TIMEOUT_MS }: CallOptions = {},
): Promise<MessageShape<O>> {
  const response = await transport.unary(method, signal, timeoutMs, {}, input).catch(checkSession);
  return response.message;
}

/** Sends a change exactly once. Throws OutcomeUnknown unless the node confirms or refuses it. */
export async function change<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  input: MessageInitShape<I>,
  { timeoutMs = CHANGE_TIMEOUT_MS } = {},
): Promise<MessageShape<O>> {
  // The node refuses a repeated id, because the browser itself may send the request again.
  const headers = { "Holdfast-Change-Id": `${Date.now()}-${Math.random()}` };
  try {
    const call = transport.unary(method, undefined, timeoutMs, headers, input);
    return (await call.catch(checkSession)).message;
  } catch (error) {
    throw isRefusal(error) ? error : new OutcomeUnknown(errorText(error), { cause: error });
  }
}

/** Reads a server stream. Leaving the loop closes its connection. */
export async function* stream<I extends DescMessage, O extends DescMessage>(
  method: DescMethodServerStreaming<I, O>,
  input: MessageInitShape<I>,
  { signal, timeoutMs }: CallOptions = {},
): AsyncGenerator<MessageShape<O>> {
  async function* once() {
    yield input;
  }
  const done = new AbortController();
  const either = signal ? AbortSignal.any([signal, done.signal]) : done.signal;
  try {
    yield* (await transport.stream(method, either, timeoutMs, {}, once())).message;
  } catch (error) {
    checkSession(error);
  } finally {
    done.abort();
  }
}

/** Reads everything on the screen again. */
export const refresh = (): Promise<void> => queryClient.invalidateQueries();
