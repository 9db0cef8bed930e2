import { useMayOpen, useOverview } from "@/api";
import icon from "@/icon.svg";
import { href } from "@/lib";
import { Text } from "@/ui";
import { GROUPS } from "./pages";
import { ZoneSwitch } from "./ZoneSwitch";

export function Brand() {
  return (
    <a className="brand" href={href("")}>
      <img src={icon} alt="" width={24} height={24} />
      Holdfast
    </a>
  );
}

export function Sidebar({
  current,
  open,
  onLeave,
}: {
  current: string;
  open: boolean;
  onLeave: () => void;
}) {
  const { data } = useOverview();
  const mayOpen = useMayOpen();
  return (
    <nav className={`sidebar ${open ? "open" : ""}`} aria-label="Main">
      <Brand />
      {Object.entries(GROUPS).map(([group, pages]) => (
        <div key={group}>
          <p className="sidebar-group">{group}</p>
          <ul>
            {pages.map(
              ({ path, title, icon: Icon }) =>
                Icon &&
                mayOpen(href(path)) && (
                  <li key={path}>
                    <a
                      href={href(path)}
                      aria-current={path === current ? "page" : undefined}
                      onClick={onLeave}
                    >
                      <Icon aria-hidden />
                      {title}
                    </a>
                  </li>
                ),
            )}
          </ul>
        </div>
      ))}
      <div className="sidebar-foot">
        {data && (
          <small>
            <Text clip>{`Node ${data.nodeId} of ${data.name}`}</Text>
          </small>
        )}
        <ZoneSwitch />
      </div>
    </nav>
  );
}
