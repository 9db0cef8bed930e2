import { ChangeMailingRequest_Action, Mailings } from "@proto/mailing_pb";
import type { AutomaticAction } from "@proto/pauses_pb";
import { Users } from "@proto/users_pb";
import { Play } from "lucide-react";
import { change } from "@/api";
import { partsOf } from "@/features/actions/remedy";
import { ResumeButton } from "@/features/destinations/pauses";
import { QueueButton } from "@/features/queue/QueueButton";
import { holdfast } from "@/lib";
import { Action, CopyButton, REASON } from "@/ui";

const { userStart } = Users.method;
const { changeMailing } = Mailings.method;

export function UndoButton({ action: { command, remedy, subject } }: { action: AutomaticAction }) {
  const { verb, operand, options } = partsOf(remedy);
  if (verb === "queue retry") return <QueueButton verb="retry" mail={options} />;
  if (verb === "destination resume") {
    return <ResumeButton subject={subject} scope={{ destination: operand, ...options }} />;
  }
  const isUser = verb === "user resume";
  if (!isUser && verb !== "mailing resume")
    return <CopyButton text={command} label="Copy the command" />;
  return (
    <Action
      label="Resume"
      title={`Resume ${subject}`}
      icon={Play}
      method={isUser ? userStart : changeMailing}
      fields={{ reason: REASON }}
      command={(values) => holdfast(verb, [operand], values)}
      run={async ({ reason }) => {
        if (isUser) await change(userStart, { name: operand, reason });
        else
          await change(changeMailing, {
            id: operand,
            action: ChangeMailingRequest_Action.RESUME,
            reason,
          });
        return `Resumed ${subject}.`;
      }}
    >
      {isUser
        ? "The user can send again. If its password or key was stolen, replace that first."
        : "The mailing continues. Check its failures first: a bad list harms your reputation."}
    </Action>
  );
}
