import { useEffect, useRef, useState } from "react";
import { errorText, methodOfRoute, useMayCall, useNodeName, useOverview } from "@/api";
import { Headline } from "@/features/overview/Headline";
import { href, useRoute, useZone } from "@/lib";
import { Age, Boundary, Button, Empty, Notice, Page, Restricted } from "@/ui";
import { findPage } from "./pages";
import { Sidebar } from "./Sidebar";
import { TopBar } from "./TopBar";

function NotFound() {
  return (
    <Page title="Page not found">
      <Empty title="The console has no such page">
        <a href={href("")}>Go to the overview</a>
      </Empty>
    </Page>
  );
}

function Content({ path }: { path: string }) {
  const page = findPage(path);
  const method = methodOfRoute(href(path, useRoute().params));
  const allowed = useMayCall(method);
  if (!page) return <NotFound />;
  if (allowed || !method) return <page.view />;
  return (
    <Page title={page.title}>
      <Restricted method={method} />
    </Page>
  );
}

function Disconnected() {
  const { data, error, dataUpdatedAt } = useOverview();
  const { page, params } = useRoute();
  const nameOf = useNodeName();
  if (!error || !data) return null;
  const links = data.nodes
    .filter(({ answers, consoleUrl }) => !answers && /^https?:\/\//.test(consoleUrl))
    .map(({ nodeId, consoleUrl }) => (
      <a key={nodeId} className="button" href={consoleUrl + href(page, params)}>
        Open {nameOf(nodeId)}
      </a>
    ));
  return (
    <Notice tone="attention" title={errorText(error)} actions={links}>
      <span aria-live="off">
        Last updated <Age at={dataUpdatedAt} />.
      </span>
    </Notice>
  );
}

/** These show the headline themselves. */
const PAGES_WITH_HEADLINE = ["", "cluster"];

/** Without a quorum, any page may be outdated, and every change fails. */
function NoQuorum() {
  const { data, error } = useOverview();
  return data?.queueAsOf && !error ? <Headline overview={data} /> : null;
}

export function Frame({ path }: { path: string }) {
  // Pages that format times themselves follow a change of the zone.
  useZone();
  const [menuOpen, setMenuOpen] = useState(false);
  const main = useRef<HTMLElement>(null);
  const shown = useRef(path);
  useEffect(() => {
    if (shown.current === path) return;
    shown.current = path;
    scrollTo(0, 0);
    if (!main.current?.contains(document.activeElement))
      main.current?.focus({ preventScroll: true });
  }, [path]);

  return (
    <div className="frame">
      <TopBar menuOpen={menuOpen} onMenu={setMenuOpen}>
        <Button className="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </Button>
      </TopBar>
      <Sidebar path={path} open={menuOpen} onLeave={() => setMenuOpen(false)} />
      <main ref={main} tabIndex={-1}>
        <Disconnected />
        {!PAGES_WITH_HEADLINE.includes(path) && <NoQuorum />}
        <Boundary key={path}>
          <Content path={path} />
        </Boundary>
      </main>
    </div>
  );
}
