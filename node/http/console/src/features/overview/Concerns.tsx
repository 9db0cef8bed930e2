import { type Concern, ConcernTarget_Kind as Kind, Mood } from "@proto/overview_pb";
import { useState } from "react";
import { useMayOpen, useNodeName, useOverview } from "@/api";
import { RemedyButton } from "@/features/actions/RemedyButton";
import { QueueButton } from "@/features/queue/QueueButton";
import { count, shortTime } from "@/lib";
import { Age, Badge, Button, Copyable, Prose, StatusIcon, Text, toneOf } from "@/ui";
import { viewOfConcern } from "./targets";
import "./overview.css";

const SHOWN_AT_FIRST = 10;

/** The remedies that need no further look. `since` is absent for a destination without queued mail. */
function QuickAction({ concern }: { concern: Concern }) {
  const { target, subject, remedy, since, rateLimited } = concern;
  if (!target?.name || rateLimited) return null;
  const { kind, name } = target;
  if (kind === Kind.DESTINATION && since)
    return <QueueButton verb="retry" mail={{ destination: name }} />;
  if (kind === Kind.NEXT_HOP) return <QueueButton verb="retry" mail={{ "next-hop": name }} />;
  return <RemedyButton remedy={remedy} subject={subject} only="dialog" />;
}

/** People know a primary by its domains, and a node by its host name. */
function useSubject({ subject, target }: Concern): string {
  const primaries = useOverview().data?.hosted?.primaries;
  const nameOf = useNodeName();
  if (target?.kind === Kind.NODE && subject === `node ${target.name}`) return nameOf(target.name);
  const found = primaries?.find(({ primary }) => primary === target?.name);
  if (target?.kind !== Kind.PRIMARY || !found?.firstDomain) return subject;
  return found.firstDomain + (found.domains > 1 ? ` and ${count(found.domains - 1)} more` : "");
}

function Item({ concern }: { concern: Concern }) {
  const { mood, text, advice, command, since, until, detail } = concern;
  const subject = useSubject(concern);
  const mayOpen = useMayOpen();
  const [label, route] = viewOfConcern(concern);
  return (
    <li>
      <div className="concern-head">
        <StatusIcon tone={toneOf(mood)} />
        <strong>
          <Text clip>{subject}</Text>
        </strong>
        {mood === Mood.TROUBLE && <Badge tone="trouble">Critical</Badge>}
        {since && (
          <small>
            <Age at={since} bare />
          </small>
        )}
        <span className="concern-buttons push">
          <QuickAction concern={concern} />
          {mayOpen(route) && (
            <a className="button small" href={route}>
              {label}
            </a>
          )}
        </span>
      </div>
      <details>
        <summary>
          <span>
            <Prose>{until ? `paused until ${shortTime(until)}: ${detail}` : text}</Prose>
          </span>
        </summary>
        <div className="stack tight">
          {advice && (
            <p>
              <Prose>{advice}</Prose>
            </p>
          )}
          {command && <Copyable label="Copy the command">{command}</Copyable>}
        </div>
      </details>
    </li>
  );
}

export function Concerns({ concerns }: { concerns: Concern[] }) {
  const [all, setAll] = useState(false);
  const shown = all ? concerns : concerns.slice(0, SHOWN_AT_FIRST);
  // The text changes with each refresh, so it cannot be part of the key.
  const names = concerns.map(({ subject, command }) => `${subject} ${command}`);
  const keyOf = (index: number) =>
    `${names[index]} ${names.slice(0, index).filter((name) => name === names[index]).length}`;
  return (
    <ul className="concerns" aria-label="Problems">
      {shown.map((concern, index) => (
        <Item key={keyOf(index)} concern={concern} />
      ))}
      {shown.length < concerns.length && (
        <li>
          <Button onClick={() => setAll(true)}>Show all {concerns.length}</Button>
        </li>
      )}
    </ul>
  );
}
