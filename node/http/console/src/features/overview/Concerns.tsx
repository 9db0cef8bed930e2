import { type Concern, ConcernTarget_Kind as Kind, Mood } from "@proto/overview_pb";
import { useSession } from "@/api";
import { partsOf } from "@/features/actions/remedy";
import { ResumeButton } from "@/features/destinations/pauses";
import { QueueButton } from "@/features/queue/QueueButton";
import { shortTime } from "@/lib";
import { Age, Badge, Copyable, StatusIcon, Text, toneOf } from "@/ui";
import { remedyOf } from "./targets";
import "./overview.css";

/** The remedies that need no further look. `since` is absent for a destination without queued mail. */
function QuickAction({ concern: { target, subject, remedy, since } }: { concern: Concern }) {
  if (!useSession() || !target?.name) return null;
  const { kind, name } = target;
  if (kind === Kind.DESTINATION && since)
    return <QueueButton verb="retry" mail={{ destination: name }} />;
  if (kind === Kind.NEXT_HOP) return <QueueButton verb="retry" mail={{ "next-hop": name }} />;
  const { verb, operand, options } = partsOf(remedy);
  const resumes = (kind === Kind.PAUSE || kind === Kind.PRIMARY) && verb === "destination resume";
  return resumes && <ResumeButton subject={subject} scope={{ destination: operand, ...options }} />;
}

function Item({ concern }: { concern: Concern }) {
  const { mood, subject, text, advice, command, since, until, detail } = concern;
  const [label, route] = remedyOf(concern);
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
        <span className="push" />
        <QuickAction concern={concern} />
        <a className="button small" href={route}>
          {label}
        </a>
      </div>
      <details>
        <summary>
          <Text>{until ? `paused until ${shortTime(until)}: ${detail}` : text}</Text>
        </summary>
        <div className="stack tight">
          {advice && <Text>{advice}</Text>}
          {command && <Copyable label="Copy the command">{command}</Copyable>}
        </div>
      </details>
    </li>
  );
}

export function Concerns({ concerns }: { concerns: Concern[] }) {
  // The text changes with each refresh, so it cannot be part of the key.
  const names = concerns.map(({ subject, command }) => `${subject} ${command}`);
  const keyOf = (index: number) =>
    `${names[index]} ${names.slice(0, index).filter((name) => name === names[index]).length}`;
  return (
    <ul className="concerns" aria-label="Problems">
      {concerns.map((concern, index) => (
        <Item key={keyOf(index)} concern={concern} />
      ))}
    </ul>
  );
}
