import { ChangeMailingRequest_Action, Mailings } from "@proto/mailing_pb";
import type { Remedy } from "@proto/problems_pb";
import { Users } from "@proto/users_pb";
import { Play } from "lucide-react";
import { change, useMayOpen, useSession } from "@/api";
import { ResumeButton } from "@/features/destinations/pauses";
import { QueueButton } from "@/features/queue/QueueButton";
import { holdfast } from "@/lib";
import { Action, Copyable, closeDialog, REASON } from "@/ui";
import { commandOf, conditionsOf, partsOf, viewOf } from "./remedy";

const { userStart } = Users.method;
const { changeMailing } = Mailings.method;

function ResumeSending({
  of,
  name,
  subject,
}: {
  of: "user" | "mailing";
  name: string;
  subject: string;
}) {
  return (
    <Action
      label="Resume"
      title={`Resume ${subject}`}
      icon={Play}
      method={of === "user" ? userStart : changeMailing}
      fields={{ reason: REASON }}
      command={(values) => holdfast(`${of} resume`, [name], values)}
      run={async ({ reason }) => {
        const action = ChangeMailingRequest_Action.RESUME;
        if (of === "user") await change(userStart, { name, reason });
        else await change(changeMailing, { id: name, action, reason });
        return `Resumed ${subject}.`;
      }}
    >
      {of === "user"
        ? "The user can send again. If its password or key was stolen, replace that first."
        : "The mailing continues. Check its failures first: a bad list harms your reputation."}
    </Action>
  );
}

function dialogButton(remedy: Remedy, named?: string) {
  const { verb, operand, options } = partsOf(remedy);
  const subject = named ?? operand;
  const mail = remedy.operands.length > 0 ? remedy.operands : conditionsOf(remedy);
  switch (verb) {
    case "queue retry":
      return <QueueButton verb="retry" mail={mail} />;
    case "queue release":
      return <QueueButton verb="release" mail={mail} />;
    case "destination resume":
      return <ResumeButton scope={{ destination: operand, ...options }} />;
    case "user resume":
    case "user start":
      return <ResumeSending of="user" name={operand} subject={subject} />;
    case "mailing resume":
      return <ResumeSending of="mailing" name={operand} subject={subject} />;
    default:
      return undefined;
  }
}

interface RemedyButtonProps {
  remedy?: Remedy;
  /** What a dialog's title calls the user or mailing. */
  subject?: string;
  /** Shows nothing for a remedy of another kind. */
  only?: "dialog";
}

/** The dialog or the link that does what `remedy` does; if the console has neither, the command. */
export function RemedyButton({ remedy, subject, only }: RemedyButtonProps) {
  const session = useSession();
  const mayOpen = useMayOpen();
  if (!remedy?.verb) return null;
  const button = dialogButton(remedy, subject);
  if (button) return session && button;
  const view = viewOf(remedy);
  if (!view)
    return only !== "dialog" && <Copyable label="Copy the command">{commandOf(remedy)}</Copyable>;
  const [label, route] = view;
  if (only || !session || !mayOpen(route)) return null;
  // The link may lead to the page that is already behind the dialog.
  return (
    <a className="button small" href={route} onClick={closeDialog}>
      {label}
    </a>
  );
}
