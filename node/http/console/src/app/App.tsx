import { lazy, type ReactNode } from "react";
import { type LoginState, SessionContext, useLoginState, useOverview } from "@/api";
import { RemedyButton } from "@/features/actions/RemedyButton";
import { LoginForm } from "@/features/login/LoginForm";
import { useRoute } from "@/lib";
import LoginPage from "@/pages/login/LoginPage";
import { Boundary, Card, Dialog, DialogHost, Loading, RemedyContext, ToastHost } from "@/ui";
import { Frame } from "./Frame";
import { Brand } from "./Sidebar";

const InvitationPage = lazy(() => import("@/pages/login/InvitationPage"));

function Standalone({ children }: { children: ReactNode }) {
  return (
    <main className="standalone stack">
      <Brand />
      <Card>
        <Boundary>{children}</Boundary>
      </Card>
    </main>
  );
}

/** Only this asks for /overview.json, for which `page_login` makes the browser demand a password. */
function Visitor({ problem }: { problem: string }) {
  const { refused, isFetched } = useOverview();
  if (!isFetched) return <Loading />;
  return refused ? (
    <Standalone>
      <LoginPage token="" problem={problem} />
    </Standalone>
  ) : (
    <Frame path="" />
  );
}

function Screen({ session, expired, problem }: LoginState) {
  const [page = "", token = ""] = useRoute().page.split("/");
  if (page === "invitation")
    return (
      <Standalone>
        <InvitationPage key={token} token={token} />
      </Standalone>
    );
  if (page === "login" || (!session && page !== "")) {
    return (
      <Standalone>
        <LoginPage token={page === "login" ? token : ""} problem={problem} />
      </Standalone>
    );
  }
  if (!session) return <Visitor problem={problem} />;
  return (
    <>
      <Frame path={page} />
      {expired && (
        <Dialog title="Your session has ended" mandatory>
          <p>Log in again to continue. What you have typed is kept.</p>
          <LoginForm />
        </Dialog>
      )}
    </>
  );
}

export function App() {
  const login = useLoginState();
  if (!login) return <Loading />;
  return (
    <SessionContext value={login.session}>
      <RemedyContext value={RemedyButton}>
        <Boundary>
          <Screen {...login} />
          <DialogHost />
          <ToastHost />
        </Boundary>
      </RemedyContext>
    </SessionContext>
  );
}
