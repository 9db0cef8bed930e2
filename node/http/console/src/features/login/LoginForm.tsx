import { ConsoleSession_Kind as Kind, Sessions } from "@proto/accounts_pb";
import { read, refresh, useSession } from "@/api";
import { href, navigate } from "@/lib";
import { Form, type TextSpec } from "@/ui";

export const PASSWORD: TextSpec = {
  label: "Password",
  type: "password",
  autoComplete: "current-password",
  required: true,
};

export const CODE: TextSpec = {
  label: "Code",
  inputMode: "numeric",
  autoComplete: "one-time-code",
  hint: "From your authenticator app, if you have set one up.",
};

export const invitationRoute = (token: string) => href(`invitation/${token}`);

/** After a login. The URL of any other page stays, so that it opens now. */
export async function enterConsole(): Promise<void> {
  await refresh();
  // Views learn of the session in a later task. Until then, "#/" is the visitors' overview.
  await new Promise((done) => setTimeout(done));
  if (/^#\/(login|invitation)\b/.test(location.hash)) navigate("#/", { replace: true });
}

export function PasswordForm({ name, overPage }: { name?: string; overPage?: boolean }) {
  return (
    <Form
      submit="Log in"
      fields={{
        name: { label: "Name", autoComplete: "username", required: true, initial: name },
        password: PASSWORD,
        code: CODE,
      }}
      run={async (values) => {
        const { invitationToken } = await read(Sessions.method.sessionLogin, values);
        if (!invitationToken) return void (await enterConsole());
        const route = invitationRoute(invitationToken);
        if (!overPage) return void navigate(route);
        return (
          <p>
            An authenticator app is now required.{" "}
            <a href={route} target="_blank" rel="noreferrer">
              Set it up in another tab
            </a>
            , then return to this one.
          </p>
        );
      }}
    />
  );
}

/** For a session that has ended. It never leaves the page, which may hold a draft. */
export function LoginForm() {
  const session = useSession();
  return (
    <>
      {session?.kind === Kind.SSO && (
        <p>
          For single sign-on,{" "}
          <a href="./" target="_blank" rel="noreferrer">
            open the console in another tab
          </a>
          , then return to this one.
        </p>
      )}
      {session?.kind === Kind.LINK && (
        <p>
          Without an account, open a new link from <code>holdfast console</code> in another tab,
          then return to this one.
        </p>
      )}
      <PasswordForm overPage name={session?.kind === Kind.PASSWORD ? session.name : undefined} />
    </>
  );
}
