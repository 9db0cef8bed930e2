import { Debug } from "@proto/debug_pb";
import { Explain } from "@proto/explain_pb";
import type { DestinationLook } from "@proto/overview_pb";
import { Routes, type RouteTestResponse } from "@proto/routes_pb";
import { Plug, Radio } from "lucide-react";
import { read, useRead } from "@/api";
import { lastHour, useDestinations } from "@/features/destinations/Domains";
import { Advice, Explanation } from "@/features/destinations/Explanation";
import { PauseButton, ResumeButton } from "@/features/destinations/pauses";
import { QueueButton } from "@/features/queue/QueueButton";
import { count, here, holdfast, href, to } from "@/lib";
import {
  Action,
  Button,
  Facts,
  Figure,
  Loaded,
  NodeLink,
  Notice,
  openDialog,
  Panel,
  Status,
  Text,
  toneOf,
} from "@/ui";
import { FollowDialog } from "./FollowDialog";

const ROUTE_TEST_TIMEOUT_MS = 60_000;
/** An explanation asks the DNS. */
const EXPLAIN_EVERY_MS = 30_000;

function RouteTestResult({ ok, nodeId, route, steps }: RouteTestResponse) {
  return (
    <>
      <Notice
        tone={ok ? "info" : "trouble"}
        title={
          ok
            ? `Node ${nodeId} connected; no recipient was tried.`
            : `The route fails from node ${nodeId}.`
        }
      >
        <Text>{route}</Text>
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

function RouteFacts({ destination }: { destination: string }) {
  const query = useRead(
    Explain.method.explainRecipient,
    { recipient: `postmaster@${destination}` },
    { every: EXPLAIN_EVERY_MS },
  );
  return (
    <Loaded query={query}>
      {({ nodeId, lines }) => {
        const about = (topic: string) =>
          lines
            .filter((line) => line.topic === topic)
            .map((line) => (
              <div key={line.text}>
                <Explanation line={line} />
                {line.advice && (
                  <p className="soft">
                    <Advice>{line.advice}</Advice>
                  </p>
                )}
              </div>
            ));
        const items = lines.map(({ topic }) => [
          topic.charAt(0).toUpperCase() + topic.slice(1),
          about(topic),
        ]);
        return (
          <>
            <h3>
              Route from <NodeLink id={nodeId} />
            </h3>
            <Facts items={Object.fromEntries(items)} />
          </>
        );
      }}
    </Loaded>
  );
}

function Summary(look: DestinationLook) {
  const { destination, mood, meaning, lastAnswer, pauseReason, pausedUntil } = look;
  const tone = toneOf(mood);
  return (
    <>
      {(pauseReason || lastAnswer) && (
        <Notice
          tone={tone === "well" ? "info" : tone}
          title={pausedUntil ? "Delivery is paused." : meaning && <Text>{meaning}</Text>}
        >
          <p>
            <Text mono={!pauseReason}>{pauseReason || lastAnswer}</Text>
          </p>
        </Notice>
      )}
      <div className="figures">
        <Figure
          label="Queued"
          value={count(look.waiting)}
          note="now"
          href={to.queue({ destination })}
        />
        <Figure
          label="Delivered"
          value={count(look.delivered)}
          note="last hour"
          href={lastHour(destination, "delivered")}
        />
        <Figure
          label="Bounced"
          value={count(look.bounced)}
          note="last hour"
          href={lastHour(destination, "bounced")}
        />
      </div>
    </>
  );
}

export function DestinationPanel({ destination }: { destination: string }) {
  const look = useDestinations().data?.destinations.find((one) => one.destination === destination);
  const { routeTest } = Routes.method;
  return (
    <Panel title={<Text>{destination}</Text>} close={here({ name: undefined })}>
      {look && <Summary {...look} />}
      <div className="row">
        <QueueButton verb="retry" mail={{ destination }}>
          Retry now
        </QueueButton>
        {look?.pausedUntil ? (
          <ResumeButton subject={destination} scope={{ destination }} />
        ) : (
          <PauseButton destination={destination} />
        )}
        <Action
          label="Test route"
          title={`Test the route to ${destination}`}
          submit="Test"
          icon={Plug}
          method={routeTest}
          fields={{
            sender: { label: "Sender", hint: "Only needed if routes depend on the sender." },
          }}
          command={({ sender }) => holdfast("route test", [destination], { sender })}
          run={async ({ sender }, { progress, signal }) => {
            progress("Connecting…");
            const result = await read(
              routeTest,
              { destination, sender },
              { signal, timeoutMs: ROUTE_TEST_TIMEOUT_MS },
            );
            return <RouteTestResult {...result} />;
          }}
        >
          The node that serves this page connects, and logs in if the route requires it. No mail is
          sent.
        </Action>
        <Button
          icon={Radio}
          method={Debug.method.dialogues}
          onClick={() => openDialog(<FollowDialog destination={destination} />)}
        >
          Follow SMTP
        </Button>
      </div>
      <RouteFacts destination={destination} />
      <p className="row">
        <a href={to.search({ to: `@${destination}` })}>Messages</a>
        <a href={href("statistics", { by: "destination", name: destination })}>Statistics</a>
        <a href={href("dead-letters", { domain: destination })}>Dead letters</a>
        <a href={to.suppressions(destination)}>Suppressions</a>
      </p>
    </Panel>
  );
}
