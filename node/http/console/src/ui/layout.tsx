import { ChevronRight, Inbox, type LucideIcon, Search, X } from "lucide-react";
import { type ReactNode, useEffect, useId, useRef } from "react";
import { useMayOpen } from "@/api";
import { href, navigate, type Params, useRoute, visible } from "@/lib";
import type { Tone } from "./Status";
import { Text } from "./Text";

interface PageProps {
  title: string;
  /** Beside the title, such as a Badge. */
  status?: ReactNode;
  description?: ReactNode;
  parent?: { title: string; href: string };
  actions?: ReactNode;
  /** A Panel. */
  panel?: ReactNode;
  /** Only screen readers get the heading. */
  bare?: boolean;
  children?: ReactNode;
}

export function Page({
  title,
  status,
  description,
  parent,
  actions,
  panel,
  bare,
  children,
}: PageProps) {
  useEffect(() => {
    document.title = `${visible(title)} · Holdfast`;
  }, [title]);
  return (
    <div className="page">
      <div className="page-body stack">
        <div className={bare ? "unseen" : "page-head"}>
          <div className="row">
            {parent && (
              <>
                <a className="parent" href={parent.href}>
                  {parent.title}
                </a>
                <ChevronRight className="soft" aria-hidden />
              </>
            )}
            <h1>
              <Text>{title}</Text>
            </h1>
            {status}
          </div>
          {description && <p className="soft">{description}</p>}
          {actions && <div className="row">{actions}</div>}
        </div>
        {children}
      </div>
      {panel}
    </div>
  );
}

/** Details beside a list. It takes the focus, and returns it. `close` is the route without it. */
export function Panel({
  title,
  close,
  children,
}: {
  title: ReactNode;
  close: string;
  children: ReactNode;
}) {
  const id = useId();
  const element = useRef<HTMLElement>(null);
  useEffect(() => {
    const opener = document.activeElement;
    element.current?.focus({ preventScroll: true });
    return () => {
      if (opener instanceof HTMLElement && document.activeElement === document.body) opener.focus();
    };
  }, []);
  return (
    <section
      className="panel"
      ref={element}
      tabIndex={-1}
      aria-labelledby={id}
      onKeyDown={({ key }) =>
        key === "Escape" && !document.querySelector("dialog[open]") && navigate(close)
      }
    >
      <div className="panel-head">
        <h2 id={id}>{title}</h2>
        <a className="button quiet" href={close} aria-label="Close">
          <X aria-hidden />
        </a>
      </div>
      <div className="panel-body stack">{children}</div>
    </section>
  );
}

interface CardProps {
  title?: ReactNode;
  note?: ReactNode;
  actions?: ReactNode;
  className?: string;
  children: ReactNode;
}

export function Card({ title, note, actions, className = "", children }: CardProps) {
  return (
    <section className={`card ${className}`}>
      {title && (
        <div className="card-head">
          <h2>{title}</h2>
          {note && <span className="soft">{note}</span>}
          {actions && <div className="row push">{actions}</div>}
        </div>
      )}
      <div className="card-body stack">{children}</div>
    </section>
  );
}

/** Links that set the parameter `tab`. The first tab has the key "". A key may also be a route. */
export function Tabs({ tabs, keep }: { tabs: Record<string, ReactNode>; keep?: Params }) {
  const { page, params } = useRoute();
  const mayOpen = useMayOpen();
  const routeOf = (tab = "") => (tab.startsWith("#") ? tab : href(page, { ...keep, tab }));
  const usable = Object.entries(tabs).filter(([tab]) => mayOpen(routeOf(tab)));
  if (usable.length < 2) return null;
  return (
    <nav className="tabs" aria-label="Views">
      {usable.map(([tab, title]) => (
        <a
          key={tab}
          href={routeOf(tab)}
          aria-current={routeOf(tab) === routeOf(params.tab) ? "page" : undefined}
        >
          {title}
        </a>
      ))}
    </nav>
  );
}

interface ChoiceProps<K extends string> {
  label: string;
  options: Record<K, string>;
  value: string;
  onChange: (value: K) => void;
}

/** A choice among a few, as a row of buttons. */
export function Segments<K extends string>({ label, options, value, onChange }: ChoiceProps<K>) {
  return (
    <fieldset className="segments" aria-label={label}>
      {(Object.keys(options) as K[]).map((key) => (
        <button key={key} type="button" aria-pressed={key === value} onClick={() => onChange(key)}>
          {options[key]}
        </button>
      ))}
    </fieldset>
  );
}

export function Select<K extends string>({ label, options, value, onChange }: ChoiceProps<K>) {
  return (
    <select aria-label={label} value={value} onChange={({ target }) => onChange(target.value as K)}>
      {Object.entries<string>(options).map(([key, title]) => (
        <option key={key} value={key}>
          {title}
        </option>
      ))}
    </select>
  );
}

interface SearchBoxProps {
  label: string;
  placeholder?: string;
  value?: string;
  /** Called on Enter, and when the box is cleared. */
  onSearch: (text: string) => void;
}

export function SearchBox({ label, placeholder = label, value = "", onSearch }: SearchBoxProps) {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (input.current) input.current.value = value;
  }, [value]);
  return (
    <form
      className="search-box"
      onSubmit={(event) => {
        event.preventDefault();
        onSearch(input.current?.value.trim() ?? "");
      }}
    >
      <Search aria-hidden />
      <input
        ref={input}
        type="search"
        aria-label={label}
        placeholder={placeholder}
        spellCheck={false}
        autoCapitalize="off"
        onChange={({ target }) => value && !target.value && onSearch("")}
      />
    </form>
  );
}

/** Names and values. Empty values are left out. */
export function Facts({ items }: { items: Record<string, ReactNode> }) {
  const present = Object.entries(items).filter(([, value]) => value || value === 0 || value === 0n);
  return (
    <dl className="facts">
      {present.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{typeof value === "string" ? <Text>{value}</Text> : value}</dd>
        </div>
      ))}
    </dl>
  );
}

interface FigureProps {
  label: string;
  value: ReactNode;
  note?: ReactNode;
  tone?: Tone;
  href?: string;
  children?: ReactNode;
}

/** A large number. Put several into an element of the class "figures". */
export function Figure({ label, value, note, tone, href, children }: FigureProps) {
  const Element = href ? "a" : "div";
  return (
    <Element className="figure" href={href}>
      <span className="figure-label">{label}</span>
      <span className="figure-value" data-tone={tone}>
        {value}
      </span>
      {note && <small>{note}</small>}
      {children}
    </Element>
  );
}

/** `children` names the first step. */
export function Empty({
  title,
  icon: Icon = Inbox,
  children,
}: {
  title: string;
  icon?: LucideIcon;
  children?: ReactNode;
}) {
  return (
    <div className="empty">
      <Icon aria-hidden />
      <strong>{title}</strong>
      {children && <div className="soft">{children}</div>}
    </div>
  );
}
