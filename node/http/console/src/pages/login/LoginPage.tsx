import { Sessions } from "@proto/accounts_pb";
import { useEffect, useRef, useState } from "react";
import { read, useSession } from "@/api";
import { enterConsole, PasswordForm } from "@/features/login/LoginForm";
import { Copyable, ErrorNotice, Loading, Notice, Text } from "@/ui";
import "./login.css";

/** Redeems a login link once. Returns its error. */
function useLoginLink(linkToken: string): unknown {
  const tried = useRef("");
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    if (!linkToken || tried.current === linkToken) return;
    tried.current = linkToken;
    setError(undefined);
    read(Sessions.method.sessionLogin, { linkToken }).then(enterConsole, setError);
  }, [linkToken]);
  return error;
}

export default function LoginPage({ token, problem }: { token: string; problem: string }) {
  const error = useLoginLink(token);
  const session = useSession();
  useEffect(() => {
    document.title = "Log in · Holdfast";
  }, []);
  if (token && !error) return <Loading />;
  return (
    <>
      <h1>Log in</h1>
      <ErrorNotice error={error || problem || undefined} />
      {session && (
        <Notice>
          <a href="#/">
            Continue as <Text>{session.name}</Text>
          </a>
        </Notice>
      )}
      <PasswordForm />
      <div className="login-help stack tight">
        <small>
          No account, or locked out? Ask an operator for an invitation, or get a login link on a
          node:
        </small>
        <Copyable label="Copy the command">holdfast console</Copyable>
      </div>
    </>
  );
}
