import { type DestinationUse, PlaceKind } from "@proto/admin_pb";
import type { ExplainResponse } from "@proto/explain_pb";
import { RemedyButton } from "@/features/actions/RemedyButton";
import { duration, plural, to } from "@/lib";
import { Facts, NodeLink, Prose, Text } from "@/ui";

function limitOf(use?: DestinationUse) {
  if (!use) return undefined;
  const rate = use.rateLimit
    ? `${plural(use.rateLimit, "message")} in ${duration(use.ratePeriodSeconds)}`
    : "no rate limit";
  return `${plural(use.limit, "connection")}${use.limitPerAddress ? " per address" : ""}, ${rate}`;
}

const lineList = (texts: string[]) =>
  texts.length > 0 &&
  texts.map((text) => (
    <div key={text}>
      <Prose>{text}</Prose>
    </div>
  ));

export function RouteFacts(route: ExplainResponse) {
  const { nodeId, destination, nextHop, hosted, hosts, fallback, endFallback, limits } = route;
  const about = (topic: string) =>
    lineList(route.lines.filter((line) => line.topic === topic).map(({ text }) => text));
  const limitAt = (place: PlaceKind) => limitOf(limits.find(({ kind }) => kind === place));
  return (
    <>
      <h3>
        Route from <NodeLink id={nodeId} />
      </h3>
      <Facts
        items={{
          Rules: about("rule"),
          "Delivered to": destination && (nextHop || "The domain's MX hosts"),
          "Hosted domain": hosted && (
            <a href={to.hostedDomain(destination)}>
              <Text>{destination}</Text>
            </a>
          ),
          Fallback: endFallback ? (
            <>
              <p>
                <Text>{`In use, because ${route.fallbackReason}`}</Text>
              </p>
              <RemedyButton remedy={endFallback} />
            </>
          ) : (
            fallback && `${fallback}, not in use`
          ),
          Servers: lineList(hosts) || about("hosts"),
          Encryption: about("TLS"),
          "MTA-STS": about("MTA-STS"),
          Login: about("login"),
          "Sent from": about("from"),
          Limits: limitAt(PlaceKind.DESTINATION),
          "Next hop's limits": limitAt(PlaceKind.NEXT_HOP),
        }}
      />
    </>
  );
}
