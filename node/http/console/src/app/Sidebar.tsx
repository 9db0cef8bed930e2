import { useMayOpen, useNodeName, useOverview } from "@/api";
import icon from "@/icon.svg";
import { href } from "@/lib";
import { Text } from "@/ui";
import { findPage, GROUPS, type PageEntry } from "./pages";
import { usePagesInUse } from "./usePagesInUse";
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
  path: shown,
  open,
  onLeave,
}: {
  path: string;
  open: boolean;
  onLeave: () => void;
}) {
  const { data } = useOverview();
  const mayOpen = useMayOpen();
  const nameOf = useNodeName();
  const inUse = usePagesInUse();
  const entryOf = (path: string) => {
    const under = findPage(path)?.under;
    return under && mayOpen(href(under)) ? under : path;
  };
  const current = entryOf(shown);
  const isOffered = ({ path, icon }: PageEntry) =>
    icon && entryOf(path) === path && mayOpen(href(path));
  const isUnused = ({ path, optional }: PageEntry) => optional && !inUse.includes(path);
  const unused = Object.values(GROUPS).flat().filter(isOffered).filter(isUnused);
  const list = (pages: PageEntry[]) => (
    <ul>
      {pages.map(({ path, title, icon: Icon }) => (
        <li key={path}>
          <a
            href={href(path)}
            aria-current={path === current ? "page" : undefined}
            onClick={onLeave}
          >
            {Icon && <Icon aria-hidden />}
            {title}
          </a>
        </li>
      ))}
    </ul>
  );
  return (
    <nav className={`sidebar ${open ? "open" : ""}`} aria-label="Main">
      <Brand />
      {Object.entries(GROUPS).map(([group, all]) => {
        const pages = all.filter((page) => isOffered(page) && !isUnused(page));
        return (
          pages.length > 0 && (
            <div key={group}>
              <p className="sidebar-group">{group}</p>
              {list(pages)}
            </div>
          )
        );
      })}
      {unused.length > 0 && (
        <details open={unused.some(({ path }) => path === current)}>
          <summary className="sidebar-group">More features</summary>
          {list(unused)}
        </details>
      )}
      <div className="sidebar-foot">
        {data && (
          <small>
            <Text clip>{`On ${nameOf(data.nodeId)}`}</Text>
          </small>
        )}
        <ZoneSwitch />
      </div>
    </nav>
  );
}
