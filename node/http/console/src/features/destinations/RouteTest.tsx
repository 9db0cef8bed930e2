import { Routes, type RouteTestResponse } from "@proto/routes_pb";
import { useQuery } from "@tanstack/react-query";
import { read, useNodeName } from "@/api";
import { ErrorNotice, Notice, Status, Text } from "@/ui";
import { asSentence } from "@/ui/prose";

const TIMEOUT_MS = 60_000;

export interface RouteProbe {
  destination: string;
  sender: string;
}

export const testRoute = (request: RouteProbe, signal: AbortSignal) =>
  read(Routes.method.routeTest, request, { signal, timeoutMs: TIMEOUT_MS });

/** Connects along a route once, when it appears, and shows each step. It sends no mail. */
export function RouteTest(request: RouteProbe) {
  const { data, error } = useQuery({
    queryKey: ["route test", request],
    queryFn: ({ signal }) => testRoute(request, signal),
    staleTime: "static",
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  if (error) return <ErrorNotice error={error} />;
  if (!data) return <Notice>Testing the route…</Notice>;
  return (
    <>
      <RouteTestResult {...data} />
      {!data.ok && <p>To correct a host, port, user or password, edit the route.</p>}
    </>
  );
}

export function RouteTestResult({ ok, nodeId, route, steps }: RouteTestResponse) {
  const node = useNodeName()(nodeId);
  return (
    <>
      <Notice
        tone={ok ? "info" : "trouble"}
        title={
          ok ? `Connected from ${node}; no recipient was tried.` : `The route fails from ${node}.`
        }
      >
        <Text>{asSentence(route)}</Text>
      </Notice>
      <div className="stack tight">
        {[...steps.entries()].map(([position, step]) => (
          <Status key={position} tone={step.ok ? "well" : "trouble"}>
            <Text>{step.ok ? step.what : `Failed: ${step.what}`}</Text>
          </Status>
        ))}
      </div>
    </>
  );
}
