import { Hosted, type HostedDomainState } from "@proto/hosted_pb";
import { change, useMayCall, useRead } from "@/api";
import { count, here, holdfast, navigate, plural, splitList, useParams } from "@/lib";
import { Action, Card, Facts, Loaded, Notice, REASON, SearchBox, Text } from "@/ui";

const { recipientsAdd, recipientsRemove, recipientsCheck } = Hosted.method;

const inDomain = (domain: string, text: string) =>
  text.includes("@") ? text : `${text}@${domain}`;

function EditList({ domain, add, first }: { domain: string; add?: boolean; first?: boolean }) {
  const method = add ? recipientsAdd : recipientsRemove;
  const verb = add ? "Add" : "Remove";
  const listOf = (text: string) => splitList(text).map((one) => inDomain(domain, one));
  return (
    <Action
      label={`${verb} addresses`}
      submit={verb}
      method={method}
      fields={{
        addresses: {
          label: "Addresses",
          type: "textarea",
          required: true,
          hint: (
            <>
              At most 1,000. Load a whole list with <code>holdfast recipients import FILE</code>.
            </>
          ),
        },
        force: {
          type: "checkbox",
          when: () => first || !add,
          label: add
            ? "Start a list, although other addresses may then be refused"
            : "Also if this removes much or all of the list",
        },
        reason: REASON,
      }}
      command={({ addresses, force, reason }) =>
        holdfast(`recipients ${verb.toLowerCase()}`, listOf(addresses), {
          force,
          reason,
        })
      }
      run={async ({ addresses, force, reason }) => {
        const { problems, added, removed, confirmationsEnded } = await change(method, {
          addresses: listOf(addresses),
          force,
          reason,
        });
        if (problems.length > 0) throw new Error(problems.map(({ text }) => text).join("\n"));
        const ended = confirmationsEnded
          ? ` Ended ${plural(confirmationsEnded, "confirmation")} by the primary.`
          : "";
        return `${add ? "Added" : "Removed"} ${plural(add ? added : removed, "address", "addresses")}.${ended}`;
      }}
    />
  );
}

function Decision({ address }: { address: string }) {
  return (
    <Loaded query={useRead(recipientsCheck, { address }, { every: false })}>
      {({ accepted, code, reply, steps }) => (
        <Notice
          tone={accepted ? "well" : "attention"}
          title={accepted ? "Accepted:" : `${code < 500 ? "Deferred" : "Rejected"}:`}
        >
          <Text mono>{reply}</Text>
          <p className="lines">
            <Text>{steps.join("\n")}</Text>
          </p>
        </Notice>
      )}
    </Loaded>
  );
}

export function Recipients({ domain, state }: { domain: string; state: HostedDomainState }) {
  const { check } = useParams();
  const mayCheck = useMayCall(recipientsCheck);
  return (
    <Card
      title="Recipients"
      actions={
        <>
          <EditList domain={domain} add first={!state.hasRecipientList} />
          <EditList domain={domain} />
        </>
      }
    >
      <Facts
        items={{
          Listed: state.hasRecipientList ? count(state.recipients) : "No list",
          Aliases: count(state.aliases),
          "Confirmed by the primary": state.primaryAcceptsAll
            ? "It accepts every address"
            : count(state.verifiedRecipients),
        }}
      />
      {mayCheck && (
        <SearchBox
          label="Check an address"
          value={check}
          onSearch={(text) => navigate(here({ check: text }))}
        />
      )}
      {mayCheck && check && <Decision key={check} address={inDomain(domain, check)} />}
    </Card>
  );
}
