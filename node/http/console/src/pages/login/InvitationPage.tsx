import { type InvitationShowResponse, Sessions } from "@proto/accounts_pb";
import { useEffect, useState } from "react";
import { FieldError, read, roleName } from "@/api";
import { CODE, enterConsole, PASSWORD } from "@/features/login/LoginForm";
import { href } from "@/lib";
import { Copyable, ErrorNotice, Form, Loading } from "@/ui";
import { QrCode } from "./QrCode";

function Enrolment({ token, invitation }: { token: string; invitation: InvitationShowResponse }) {
  const { name, role, totpSecret, totpUri, totpRequired, hasTotp } = invitation;
  const mustEnrol = totpRequired && !hasTotp;
  const password = { ...PASSWORD, autoComplete: "new-password", half: true };
  const scan = (
    <div className="login-scan">
      <QrCode text={totpUri} label="The key as a QR image" />
      <div className="stack tight">
        <p>
          {mustEnrol && "A second factor is required. "}Scan the image with an authenticator app, or
          enter this key there:
        </p>
        <Copyable label="Copy the key">{totpSecret}</Copyable>
      </div>
    </div>
  );
  return (
    <Form
      submit="Save and log in"
      fields={{
        // Password managers take the name from this field.
        name: {
          label: "Name",
          initial: name,
          readOnly: true,
          autoComplete: "username",
          hint: `Your role is ${roleName(role)}.`,
        },
        password: { ...password, label: "New password", hint: "At least 12 characters." },
        again: { ...password, label: "Repeat it" },
        enrol: {
          label: hasTotp ? "Replace my authenticator app" : "Use an authenticator app",
          type: "checkbox",
          initial: !hasTotp,
          when: () => !mustEnrol,
        },
        code: {
          ...CODE,
          required: true,
          above: scan,
          hint: "The six digits that the app now shows.",
          when: ({ enrol }) => enrol,
        },
      }}
      run={async ({ password, again, enrol, code }) => {
        if (password !== again) throw new FieldError("again", "The two passwords differ.");
        const totp = mustEnrol || enrol ? { totpSecret, code } : {};
        await read(
          Sessions.method.invitationAccept,
          { token, password, ...totp },
          { timeoutMs: 30_000 },
        );
        await enterConsole();
      }}
    />
  );
}

export default function InvitationPage({ token }: { token: string }) {
  const [invitation, setInvitation] = useState<InvitationShowResponse>();
  const [error, setError] = useState<unknown>();
  // Not a query: each answer has a new secret, and a refresh would replace the one that was scanned.
  useEffect(() => {
    document.title = "Set your password · Holdfast";
    read(Sessions.method.invitationShow, { token }).then(setInvitation, setError);
  }, [token]);
  return (
    <>
      <h1>Set your password</h1>
      <ErrorNotice error={error} />
      {invitation ? <Enrolment token={token} invitation={invitation} /> : !error && <Loading />}
      {Boolean(error) && <a href={href("login")}>Go to the login page</a>}
    </>
  );
}
