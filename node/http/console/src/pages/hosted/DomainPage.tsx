import { Hosted, type HostedDomainState, type HostedProfile } from "@proto/hosted_pb";
import { useRead } from "@/api";
import { QueueButton } from "@/features/queue/QueueButton";
import { bytes, count, href, label, plural, to, useParams } from "@/lib";
import { Advised, Age, Card, Facts, Loaded, Notice, Page, Tabs, Text, TextLink, Time } from "@/ui";
import { EditDomain, RemoveDomain } from "./domainActions";
import { KeptCopies } from "./KeptCopies";
import { ListTab } from "./ListTab";
import { ReadinessCard } from "./Readiness";
import { Recipients } from "./Recipients";
import { StateBadge } from "./StateBadge";

function Delivery({ domain, state }: { domain: string; state: HostedDomainState }) {
  const { primary = "" } = state.settings ?? {};
  return (
    <Card
      title="Delivery"
      actions={
        <QueueButton
          verb="retry"
          mail={{ destination: domain }}
          disabled={!state.waitingMessages}
        />
      }
    >
      <Facts
        items={{
          Primary: <TextLink href={href("hosted", { primary })}>{primary}</TextLink>,
          "Down since": state.downSince && (
            <>
              <Time at={state.downSince} /> (<Age at={state.downSince} bare />)
            </>
          ),
          Paused: state.pausedReason && (
            <a href={to.destination(domain)}>
              <Text>{state.pausedReason}</Text>
            </a>
          ),
          Queued: (
            <a href={to.queue({ destination: domain })}>
              {plural(state.waitingMessages, "message")} ({bytes(state.waitingBytes)})
            </a>
          ),
          "First expiry": state.firstExpiry && <Age at={state.firstExpiry} />,
        }}
      />
      <div className="row">
        <a className="button small" href={to.search({ to: `@${domain}` })}>
          Messages
        </a>
        <a className="button small" href={href("dead-letters", { domain })}>
          Dead letters
        </a>
        <a className="button small" href={href("statistics", { by: "destination", name: domain })}>
          Statistics
        </a>
      </div>
    </Card>
  );
}

function Note({ note, state }: { note: string; state: HostedDomainState }) {
  const { text = note, remedy } = state.noteDetails[note] ?? {};
  return <Advised text={text} remedy={remedy} />;
}

interface SettingsProps {
  profile: HostedProfile;
  state: HostedDomainState;
  notes: string[];
}

function Settings({ profile, state, notes }: SettingsProps) {
  return (
    <Card title="Settings">
      <Facts
        items={{
          Profile: profile.builtIn ? (
            `${profile.name} (built in)`
          ) : (
            <TextLink href={href("settings", { field: "domain_profiles" })}>
              {profile.name}
            </TextLink>
          ),
          Contact: state.settings?.contact || "None",
          "Recipient verification": label(profile.verify),
          "Bounces to senders": label(profile.dsn),
          "Queue lifetime": profile.expiry,
          Quota: bytes(profile.queueBytesMax),
        }}
      />
      {notes
        .filter((note) => note !== state.problem)
        .map((note) => (
          <div className="soft" key={note}>
            <Note note={note} state={state} />
          </div>
        ))}
    </Card>
  );
}

export function DomainPage({ name }: { name: string }) {
  const query = useRead(Hosted.method.hostedShow, { domain: name });
  const { tab } = useParams();
  const state = query.data?.state;
  const domain = state?.settings?.domain ?? name;
  return (
    <Page
      title={domain}
      parent={{ title: "Hosted domains", href: href("hosted") }}
      status={state && <StateBadge of={state} />}
      actions={
        state && (
          <>
            <a className="button" href={to.audit(domain)}>
              Changes
            </a>

            <EditDomain settings={state.settings} />
            <RemoveDomain domain={domain} state={state} />
          </>
        )
      }
    >
      <Loaded query={query}>
        {({ profile, notes }) =>
          state &&
          profile && (
            <>
              {state.problem && (
                <Notice tone="attention">
                  <Note note={state.problem} state={state} />
                </Notice>
              )}
              <Tabs
                tabs={{
                  "": "Overview",
                  recipients: `Recipients (${count(state.recipients)})`,
                  aliases: `Aliases (${count(state.aliases)})`,
                }}
                keep={{ domain: name }}
              />
              {tab ? (
                <>
                  {notes
                    .filter((note) => state.noteDetails[note]?.remedy?.verb === "recipients import")
                    .map((note) => (
                      <Notice key={note}>
                        <Note note={note} state={state} />
                      </Notice>
                    ))}
                  <ListTab key={tab} domain={domain} aliases={tab === "aliases"} />
                </>
              ) : (
                <>
                  <div className="columns">
                    <Delivery domain={domain} state={state} />
                    <Settings profile={profile} state={state} notes={notes} />
                    <Recipients domain={domain} state={state} />
                    <KeptCopies domain={domain} keptFor={profile.keepDelivered} />
                  </div>
                  <ReadinessCard domain={domain} />
                </>
              )}
            </>
          )
        }
      </Loaded>
    </Page>
  );
}
