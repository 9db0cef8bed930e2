import { ConsoleSession_Kind as Kind, Sessions } from "@proto/accounts_pb";
import { CircleUser, KeyRound, LogOut } from "lucide-react";
import { useId } from "react";
import { read, roleName, useSession } from "@/api";
import { CODE, invitationRoute, PASSWORD } from "@/features/login/LoginForm";
import { href, navigate } from "@/lib";
import {
  Action,
  Badge,
  Button,
  closeDialog,
  Dialog,
  ErrorNotice,
  openDialog,
  Text,
  Time,
} from "@/ui";
import "./login.css";

/** The reload discards everything that was read. */
function leave() {
  history.replaceState(null, "", href("login"));
  location.reload();
}

function tell(title: string, problem: unknown, onClose: () => void) {
  openDialog(
    <Dialog title={title} onClose={onClose}>
      <ErrorNotice error={problem} />
    </Dialog>,
  );
}

function logOut() {
  read(Sessions.method.sessionLogout, {}).then(
    ({ warning }) => (warning ? tell("Logged out of this browser only", warning, leave) : leave()),
    (error) => tell("You may still be logged in", error, closeDialog),
  );
}

function ChangeCredentials({ name }: { name: string }) {
  return (
    <Action
      label="Change password or app"
      submit="Continue"
      kind="quiet"
      icon={KeyRound}
      fields={{ password: { ...PASSWORD, label: "Current password" }, code: CODE }}
      run={async (values) => {
        const answer = await read(Sessions.method.sessionLogin, {
          ...values,
          name,
          changeCredentials: true,
        });
        navigate(invitationRoute(answer.invitationToken));
      }}
    >
      First confirm that it is you. The change ends your other sessions.
    </Action>
  );
}

export function AccountMenu() {
  const id = useId();
  const session = useSession();
  if (!session) return null;
  const { name, role, kind, expires } = session;
  return (
    <>
      <Button kind="quiet" icon={CircleUser} popoverTarget={id} aria-label={`Account: ${name}`}>
        <span className="account-name clip wide-only">{name}</span>
      </Button>
      <div id={id} popover="auto" className="account-menu">
        <div className="stack tight">
          <div className="row">
            <strong>
              <Text>{name}</Text>
            </strong>
            <Badge>{roleName(role)}</Badge>
          </div>
          {kind === Kind.SSO ? (
            <small>Single sign-on. Log out at your identity provider.</small>
          ) : (
            <small>
              Logged in {kind === Kind.LINK && "on this node "}until <Time at={expires} />
            </small>
          )}
        </div>
        {kind === Kind.PASSWORD && <ChangeCredentials name={name} />}
        {kind !== Kind.SSO && (
          <Button kind="quiet" icon={LogOut} onClick={logOut}>
            Log out
          </Button>
        )}
      </div>
    </>
  );
}
