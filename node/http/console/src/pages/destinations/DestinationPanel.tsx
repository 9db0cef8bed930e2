import { Delay_Kind } from "@proto/admin_pb";
import { Debug } from "@proto/debug_pb";
import { Explain } from "@proto/explain_pb";
import type { DestinationLook } from "@proto/overview_pb";
import { Routes } from "@proto/routes_pb";
import { Plug, Radio, Settings } from "lucide-react";
import { useRead } from "@/api";
import { DelayNotice } from "@/features/destinations/DelayNotice";
import { lastHour, useDestinations } from "@/features/destinations/Domains";
import { forMail, isPause } from "@/features/destinations/delays";
import { PauseButton, ResumeButton } from "@/features/destinations/pauses";
import { ReplyAdvice } from "@/features/destinations/ReplyAdvice";
import { RouteTestResult, testRoute } from "@/features/destinations/RouteTest";
import { QueueButton } from "@/features/queue/QueueButton";
import { count, here, holdfast, href, to } from "@/lib";
import { Action, Button, Figure, Loaded, Notice, openDialog, Panel, Text, toneOf } from "@/ui";
import { FollowDialog } from "./FollowDialog";
import { RouteFacts } from "./RouteFacts";

/** An explanation asks the DNS. */
const EXPLAIN_EVERY_MS = 30_000;

function Summary({ look, delayed }: { look: DestinationLook; delayed: boolean }) {
  const { destination, mood, limit, pauseReason, pausedUntil } = look;
  const lastAnswer = look.lastAnswer === limit ? "" : look.lastAnswer;
  const tone = toneOf(mood);
  return (
    <>
      {!delayed && limit && (
        <Notice tone="info" title="A limit is slowing delivery.">
          <p>
            <Text>{`Mail waits for ${limit}: ${look.limitAdvice}.`}</Text>
          </p>
        </Notice>
      )}
      {!delayed && (pauseReason || lastAnswer) && (
        <Notice
          tone={tone === "well" ? "info" : tone}
          title={pausedUntil ? "Delivery is paused." : "Last failure"}
        >
          <p>
            <Text mono={!pauseReason}>{pauseReason || lastAnswer}</Text>
          </p>
        </Notice>
      )}
      {lastAnswer && !pauseReason && <ReplyAdvice reply={lastAnswer} cause={look.meaning} />}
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
  const route = useRead(
    Explain.method.explainRecipient,
    { recipient: destination },
    { every: EXPLAIN_EVERY_MS },
  );
  const isDue =
    route.data?.delay?.kind === Delay_Kind.RATE_LIMIT
      ? look?.waiting
      : route.data?.limits.some(({ running }) => running > 0);
  const delay = route.error ? undefined : forMail(route.data?.delay, Boolean(isDue));
  const paused = isPause(delay) || Boolean(look?.pausedUntil);
  const { routeTest } = Routes.method;
  return (
    <Panel title={<Text>{destination}</Text>} close={here({ name: undefined })}>
      {delay && <DelayNotice delay={delay} destination={destination} />}
      {look && <Summary look={look} delayed={Boolean(delay)} />}
      <div className="row">
        {!paused && (
          <QueueButton verb="retry" mail={{ destination }}>
            Retry now
          </QueueButton>
        )}
        {!paused && <PauseButton destination={destination} />}
        {paused && !isPause(delay) && <ResumeButton scope={{ destination }} />}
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
            const result = await testRoute({ destination, sender }, signal);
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
        <a className="button" href={href("settings", { destination })}>
          <Settings aria-hidden />
          Settings
        </a>
      </div>
      <Loaded query={route}>{(facts) => <RouteFacts {...facts} />}</Loaded>
      <p className="row">
        <a href={to.search({ to: `@${destination}` })}>Messages</a>
        <a href={href("statistics", { by: "destination", name: destination })}>Statistics</a>
        <a href={href("dead-letters", { domain: destination })}>Dead letters</a>
        <a href={to.suppressions(destination)}>Suppressions</a>
      </p>
    </Panel>
  );
}
