import { href } from "@/lib";

const TABS = {
  Domains: href("destinations"),
  Connections: href("destinations", { tab: "connections" }),
  "IP pools": href("pools"),
};

export function DestinationTabs({ current }: { current: keyof typeof TABS }) {
  return (
    <nav className="tabs" aria-label="Views">
      {Object.entries(TABS).map(([title, route]) => (
        <a key={title} href={route} aria-current={title === current ? "page" : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}
