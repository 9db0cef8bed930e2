import { Menu } from "lucide-react";
import { type ReactNode, useEffect, useRef } from "react";
import { useOverview, useSession } from "@/api";
import { href, navigate, useRoute } from "@/lib";
import { AccountMenu } from "@/pages/login/AccountMenu";
import { Button, SearchBox, StatusIcon, type Tone, toneOf } from "@/ui";

const STATES: Partial<Record<Tone, string>> = {
  well: "Healthy",
  attention: "Needs attention",
  trouble: "Critical",
};

function ClusterState() {
  const { data, error } = useOverview();
  const tone = data && !error ? toneOf(data.mood) : "neutral";
  return (
    <a className="button quiet push" href={href("")} title={error ? undefined : data?.headline}>
      <StatusIcon tone={tone} />
      <span className="wide-only">{STATES[tone] ?? "State unknown"}</span>
    </a>
  );
}

function MailSearch({ onSearch }: { onSearch: () => void }) {
  const { page, params } = useRoute();
  const box = useRef<HTMLElement>(null);
  useEffect(() => {
    const focus = (event: KeyboardEvent) => {
      const typing = (event.target as Element).closest(
        "input, textarea, select, [contenteditable]",
      );
      if (event.key !== "/" || event.ctrlKey || event.metaKey || typing) return;
      event.preventDefault();
      const input = box.current?.querySelector("input");
      input?.focus();
      input?.select();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);
  return (
    <search ref={box}>
      <SearchBox
        label="Search mail"
        placeholder="Search mail by address, domain, subject or ID"
        value={page === "messages" ? params.q : ""}
        onSearch={(q) => {
          navigate(href("messages", { q }));
          onSearch();
        }}
      />
      <kbd>/</kbd>
    </search>
  );
}

export function TopBar({
  menuOpen,
  onMenu,
  children,
}: {
  menuOpen: boolean;
  onMenu: (open: boolean) => void;
  children: ReactNode;
}) {
  const session = useSession();
  return (
    <header className="top-bar">
      {children}
      <Button
        kind="quiet"
        className="menu-button"
        icon={Menu}
        aria-label="Menu"
        aria-expanded={menuOpen}
        onClick={() => onMenu(!menuOpen)}
      />
      <MailSearch onSearch={() => onMenu(false)} />
      <ClusterState />
      {session ? (
        <AccountMenu />
      ) : (
        <a className="button primary" href={href("login")}>
          Log in
        </a>
      )}
    </header>
  );
}
